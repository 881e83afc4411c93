"""The character sets in which text that is not UTF-8 may be written, as chardet ranks them."""

from __future__ import annotations

from typing import Final

import chardet

SAMPLE_BYTES: Final = 1 << 17
_CODECS: Final = (
    "cp1252", "cp1250", "cp1251", "cp1253", "cp1254", "cp1255", "cp1256", "cp1257", "cp874", "cp850", "cp852", "cp866",
    "iso8859_2", "iso8859_5", "iso8859_7", "iso8859_15", "koi8_r", "koi8_u", "mac_roman",
    "gb18030", "big5hkscs", "cp932", "cp949", "euc_jp",
)  # fmt: skip
_WESTERN_WEIGHT: Final = 1.4  # Windows-1252 is by far the most common
_RIVAL_SHARE: Final = 0.85  # of the best score, from which another reading makes the text ambiguous
_SCORE_MIN: Final = 0.03  # below which the text is too short, or too unlike any language
_WESTERN_SCORE_MIN: Final = 0.006
_OFFERED_MAX: Final = 4


def readings(sample: bytes) -> tuple[list[str], bool]:
    """Return the likeliest sets that read the sample differently, best first, and whether the first is clearly right."""
    scored = []
    for guess in chardet.detect_all(sample, True, compat_names=False, include_encodings=_CODECS, no_match_encoding=None):
        if codec := guess["encoding"]:
            # Few texts have the sign ¤, whose byte is the euro sign in Latin-9.
            weight = _WESTERN_WEIGHT if codec == "cp1252" and b"\xa4" not in sample else 1
            scored.append((guess["confidence"] * weight, _variant(sample, codec.replace("-", "_"))))
    by_text: dict[str, tuple[float, str]] = {}
    for score, codec in sorted(scored, key=lambda each: -each[0]):
        by_text.setdefault(sample.decode(codec, "replace"), (score, codec))
    best, first = next(iter(by_text.values()), (0.0, ""))
    is_enough = best >= (_WESTERN_SCORE_MIN if first == "cp1252" else _SCORE_MIN)
    found = [codec for score, codec in by_text.values() if not is_enough or score >= best * _RIVAL_SHARE]
    return found[:_OFFERED_MAX], is_enough and len(found) == 1


def _variant(sample: bytes, codec: str) -> str:
    """Choose Windows' Big5 over Hong Kong's, which chardet does not tell apart, if they differ at most in symbols."""
    if codec != "big5hkscs":
        return codec
    windows, hong_kong = [[*filter(str.isalnum, sample.decode(each, "replace"))] for each in ("cp950", codec)]
    return "cp950" if windows == hong_kong else codec
