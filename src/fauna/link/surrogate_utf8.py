"""A lossless UTF-8 codec: invalid bytes decode to surrogates and encode back to the same bytes (PEP 383).

It is a separate codec because PyMySQL accepts only a codec name, not an error handler.
"""

from __future__ import annotations

import codecs
from typing import Any, Final

ANY_BYTES: Final = "fauna_any_bytes"


def _decode(data: Any, errors: str = "strict") -> tuple[str, int]:
    text = bytes(data)
    return text.decode("utf-8", "surrogateescape"), len(text)


def _encode(text: str, errors: str = "strict") -> tuple[bytes, int]:
    return text.encode("utf-8", "surrogateescape"), len(text)


codecs.register(lambda name: codecs.CodecInfo(_encode, _decode, name=ANY_BYTES) if name == ANY_BYTES else None)
