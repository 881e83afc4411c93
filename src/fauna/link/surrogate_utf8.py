"""UTF-8 that loses nothing: what is no UTF-8 becomes surrogates, and those are bytes again when they are written (PEP 383).

As a codec of its own, because PyMySQL names a codec and never says what is to be done about errors.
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
