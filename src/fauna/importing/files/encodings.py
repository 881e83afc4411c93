"""Character set detection for text that is not UTF-8.

Text decoded with the wrong character set is often valid but implausible: only rare Chinese characters, words full of accents,
or symbols between letters.  This module checks for those signs.  If several candidates remain, charset-normalizer picks those
that read as a language, and Windows-1252 wins a tie because it is by far the most common.  The caller reports the choice to
the user.
"""

from __future__ import annotations

import re
from typing import Final

from charset_normalizer import from_bytes

from fauna.importing.files.alphabets import LATIN, WESTERN, is_one_language, misfits

SAMPLE_BYTES: Final = 1 << 17
_FREQUENT_SHARE: Final = 0.85
_ODD_SHARE: Final = 0.1
_ACCENTS_SHARE: Final = 0.6
_PUNCTUATION: Final = frozenset("、。，：；！？「」『』（）《》“”‘’…—・ー～　【】")
# For each Python codec: a standard that contains its common characters, and their lead bytes in that standard.
_WIDE: Final = {
    "gb18030": ("gb2312", range(0xB0, 0xD8)),
    "big5hkscs": ("big5", range(0xA4, 0xC7)),
    "cp932": ("euc_jp", (0xA4, 0xA5, *range(0xB0, 0xD0))),
    "cp949": ("euc_kr", range(0xB0, 0xC9)),
    "euc_jp": ("euc_jp", (0xA4, 0xA5, *range(0xB0, 0xD0))),
}  # fmt: skip
_WINDOWS_BIG5_SYMBOLS: Final = frozenset("‧﹑¯～⊕⊙∕﹨￥￠￡")
_NARROW: Final = (
    "cp1252", "cp1250", "cp1251", "cp1253", "cp1254", "cp1255", "cp1256", "cp1257", "cp874", "koi8_r", "mac_roman",
    "cp850", "cp866",
)  # fmt: skip
_WORD: Final = re.compile(r"[^\W\d_]+")
_ODD: Final = re.compile(
    r"[^\W\d_][\xa1-\xa9\xab-\xaf\xb1\xb4\xb6-\xb9\xbc-\xbf\xd7\xf7†‡ˆ‰•˜™¬√∂ƒ≈∆Ω∏∑]"
    r"|[\xa2-\xa9\xac-\xaf\xb4\xb6-\xb9\xbc-\xbe][^\W\d_]"
)
# A curly apostrophe followed by a letter also decodes as a Japanese character.
_AMONG_ASCII: Final = re.compile(r"[A-Za-z][\u3040-\U0003ffff]")
_LATIN_ACCENT: Final = re.compile(r"[\xc0-\u024f]")
_RARE: Final = ("iso8859_2", "iso8859_5", "iso8859_7", "koi8_u", "cp852")  # considered only if they fit much better
_CASELESS: Final = ("cp874", "cp1255", "cp1256")  # almost any bytes look like words in these scripts
_LATIN: Final = ("cp1252", "cp1250", "cp1254", "cp1257")
_ENOUGH_WORDS: Final = 12
_LATIN_9: Final = "iso8859_15"
_CURRENCY_SIGN: Final = b"\xa4"  # the euro sign in Latin-9; Windows-1252 has ¤ there, which few texts use
_ADJACENT_BYTES: Final = re.compile(rb"[\x80-\xff]{2}")
_WINDOWS_ONLY: Final = re.compile(rb"[\x80-\x9f]")


def readings(sample: bytes) -> tuple[list[str], bool]:
    """Return the sets in which the sample is plausible, the likeliest first, and whether the evidence suffices to take it."""
    found, certain = _common_readings(sample)
    if found and found[0] not in (*_LATIN, _LATIN_9) and _may_be_western(sample):
        return [*dict.fromkeys(["cp1252", *found])], False
    if found and found[0] == "big5hkscs" and _is_windows_big5(sample):
        return ["cp950", *found], certain
    if found and found[0] in _WIDE:
        return found, certain
    texts = {sample.decode(codec): codec for codec in reversed((*_NARROW, *_RARE)) if _is_plausible(sample, codec)}
    counts = {codec: misfits(text) for text, codec in reversed(texts.items())}
    own = misfits(sample.decode(found[0])) if found else 1
    better = [codec for codec, count in counts.items() if 2 * count < own and count == min(counts.values())]
    if not better and found and found[0] in _CASELESS:
        rivals = [codec for codec, count in counts.items() if count <= own and _reads_as_names(sample, codec)]
        if len(sample.split()) < _ENOUGH_WORDS:
            rivals += [codec for codec in _CASELESS if codec != found[0] and counts.get(codec, own + 1) <= own]
        return [*dict.fromkeys(found + rivals)], certain and not rivals
    if not better:
        rivals = [codec for codec in _LATIN if found and own and counts.get(codec, own + 1) <= own]
        return [*dict.fromkeys(found + [each for each in rivals if sample.decode(each) != sample.decode(found[0])])], certain
    is_clear = len(better) == 1 and own >= _ENOUGH_WORDS and "cp1252" not in found  # which often holds several languages
    return [*dict.fromkeys(better + found)], is_clear


def _is_windows_big5(sample: bytes) -> bool:
    """Tell whether Windows' Big5 reads the sample differently from Hong Kong's, and only in symbols."""
    windows, hong_kong = _decoded(sample, "cp950") or "", sample.decode("big5hkscs")
    differing = {ours for ours, theirs in zip(windows, hong_kong, strict=False) if ours != theirs}
    return bool(differing) and differing <= _WINDOWS_BIG5_SYMBOLS


def _may_be_western(sample: bytes) -> bool:
    """Tell whether the bytes beyond ASCII stand alone and fit Windows-1252. °C and Ås are also common characters in Big5."""
    text = _decoded(sample, "cp1252")
    return text is not None and not _ADJACENT_BYTES.search(sample) and not misfits(text)


def _common_readings(sample: bytes) -> tuple[list[str], bool]:
    best = recognised(sample)
    if best is None or best in _WIDE:
        return [best] if best else _wide_readings(sample), best is not None
    words = {word for word in _WORD.findall(sample.decode(best)) if not word.isascii()}
    few = len(words) < _ENOUGH_WORDS
    if best not in _LATIN:
        signs = any(char > "\x7f" and not char.isalpha() for char in sample.decode(best))
        like_words = not signs and all(word.islower() or word.istitle() for word in words)
        rivals = _wide_readings(sample) + _narrow_rivals(sample, words) if few and not like_words else []
        return [*rivals, best], not rivals
    if _CURRENCY_SIGN in sample and not _WINDOWS_ONLY.search(sample):
        return [*dict.fromkeys([_LATIN_9, "cp1252", best])], False
    texts = {text: codec for codec in reversed(_LATIN) if (text := _decoded(sample, codec)) and is_one_language(text, LATIN)}
    fitting = sorted(texts.values(), key=_LATIN.index)
    if "cp1252" in fitting and is_one_language(sample.decode("cp1252"), WESTERN) and (best == "cp1252" or few):
        return fitting, True
    if not fitting or list(texts) == [sample.decode(best)]:
        return [best], True
    if len(fitting) == 1 and not few:
        return fitting, True
    return fitting + [best] * (sample.decode(best) not in texts), False


def _narrow_rivals(sample: bytes, words: set[str]) -> list[str]:
    """Return the single-byte sets that read better than the one that gives `words`, which do not look like words."""
    if any(re.search("[A-Za-z]", word) for word in words):
        return [codec for codec in ("cp1252", _LATIN_9) if _is_plausible(sample, codec)]
    return [codec for codec in _NARROW if codec not in _LATIN and _reads_as_names(sample, codec)]


def _reads_as_names(sample: bytes, codec: str) -> bool:
    """Tell whether all words are in lower case or capitalised, and some capitalised, which a wrong set rarely gives."""
    text = _decoded(sample, codec)
    if text is None or any(char > "\x7f" and not char.isalpha() for char in text) or not _is_plausible(sample, codec):
        return False
    words = [word for word in _WORD.findall(text) if not word.isascii()]
    return all(word.islower() or word.istitle() for word in words) and any(word.istitle() and word[2:] for word in words)


def _wide_readings(sample: bytes) -> list[str]:
    """Return the East Asian sets in which all characters beyond ASCII are ideographs, even rare ones, or their usual symbols."""
    texts = {codec: _decoded(sample, codec) for codec in _WIDE}
    return [
        codec
        for codec, text in texts.items()
        if text and re.fullmatch(r"[\x00-\x7f\u2160-\u2179\u2460-\u2473\u3000-\u9fff\uff00-\uff20\uff5e]*", text)
    ]


def recognised(sample: bytes) -> str | None:
    """Return the Python codec name for a sample of non-ASCII lines, or None if it is not recognised."""
    wide = {codec: share for codec in _WIDE if (share := _frequent_share(sample, codec)) >= _FREQUENT_SHARE}
    if wide:
        best = max(wide.values())
        return _reads_best(sample, [codec for codec, share in wide.items() if share == best])
    narrow = [codec for codec in _NARROW if _is_plausible(sample, codec)]
    return _reads_best(sample, narrow) if narrow else None


def _decoded(sample: bytes, codec: str) -> str | None:
    try:
        return sample.decode(codec)
    except UnicodeDecodeError:
        return None


def _frequent_share(sample: bytes, codec: str) -> float:
    """Return the share of non-ASCII characters that are common ones; 0 if the text cannot be in `codec`."""
    text = _decoded(sample, codec) or ""
    characters = [char for char in text if char > "\x7f" and char not in _PUNCTUATION]
    if len(_AMONG_ASCII.findall(text)) * 3 > len(characters):
        return 0.0
    standard, first_bytes = _WIDE[codec]
    encoded = (char.encode(standard, "ignore") for char in characters)
    return sum(bool(found) and found[0] in first_bytes for found in encoded) / len(characters) if characters else 0.0


def _is_plausible(sample: bytes, codec: str) -> bool:
    text = _decoded(sample, codec)
    if text is None:
        return False
    words = [word for word in _WORD.findall(text) if not word.isascii()]
    odd = len(_ODD.findall(text)) + sum(word != word.upper() and any(map(str.isupper, word[1:])) for word in words)
    accents = len(_LATIN_ACCENT.findall("".join(words)))
    return odd <= _ODD_SHARE * len(words) and accents <= _ACCENTS_SHARE * sum(map(len, words))


def _reads_best(sample: bytes, codecs: list[str]) -> str:
    """Return the first codec, unless it does not read as a language and another one does."""
    if len(codecs) == 1:
        return codecs[0]
    matches = {match.encoding: match for match in from_bytes(sample, cp_isolation=codecs)}
    found = [codec for codec in codecs if codec in matches]
    return max(found, key=lambda codec: (matches[codec].coherence, -round(matches[codec].chaos, 1)), default=codecs[0])
