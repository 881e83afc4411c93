"""The character sets in which text that is not UTF-8 may be written, as chardet ranks them."""

from __future__ import annotations

import re
from typing import Final

import chardet

SAMPLE_BYTES: Final = 1 << 17
_CODECS: Final = (
    "cp1252", "cp1250", "cp1251", "cp1253", "cp1254", "cp1255", "cp1256", "cp1257", "cp874", "cp850", "cp852", "cp866",
    "iso8859_2", "iso8859_5", "iso8859_7", "iso8859_15", "koi8_r", "koi8_u", "mac_roman",
    "gb18030", "big5hkscs", "cp932", "cp949", "euc_jp", "iso2022_jp_2", "utf-16-le", "utf-16-be",
)  # fmt: skip
_RIVAL_SHARE: Final = 0.7  # of the best score, from which another reading makes the text ambiguous
_SCORE_MIN: Final = 0.03  # below which the text is too short, or too unlike any language
_WESTERN_SCORE_MIN: Final = 0.015  # such text has few letters beyond ASCII
_CONTROL: Final = re.compile(r"[\x80-\x9f]")
_OFFERED_MAX: Final = 4


def readings(sample: bytes) -> tuple[list[str], bool]:
    """Return the likeliest sets that read the sample differently, best first, and whether the first is clearly right."""
    scores: dict[str, tuple[float, str]] = {}
    western = sample.decode("cp1252", "replace")  # the usual name for this reading
    for guess in chardet.detect_all(sample, True, compat_names=False, include_encodings=_CODECS, no_match_encoding=None):
        if codec := (guess["encoding"] or "").replace("-", "_"):
            for each in ("cp950", codec) if codec == "big5hkscs" else (codec,):  # chardet does not tell these apart
                if not _CONTROL.search(text := sample.decode(each, "replace")):
                    scores.setdefault(text, (guess["confidence"], "cp1252" if text == western else each))
    best, first = next(iter(scores.values()), (0.0, ""))
    is_enough = best >= (_WESTERN_SCORE_MIN if first == "cp1252" else _SCORE_MIN)
    found = [codec for score, codec in scores.values() if not is_enough or score >= best * _RIVAL_SHARE]
    offered = [*found[: _OFFERED_MAX - 1], "cp1252"] if "cp1252" in found[_OFFERED_MAX:] else found[:_OFFERED_MAX]
    return offered, is_enough and len(found) == 1
