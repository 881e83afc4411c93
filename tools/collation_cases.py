"""Record how a real MariaDB compares and matches strings: the oracle for tests/unit/sql/test_collation.py.

    python tools/collation_cases.py --socket /path/to/private/mariadb.sock

writes tests/unit/sql/data/collation_cases.json: collation -> [[a, b, STRCMP(a, b)] …, [text, pattern, text LIKE pattern] …].
"""

from __future__ import annotations

import argparse
import json
import random
from pathlib import Path
from typing import Any

import pymysql

from fauna.catalog.charsets import CHARSETS

OUT = Path(__file__).parent.parent / "tests/unit/sql/data/collation_cases.json"
LETTERS = "aAbBzZ09_-[^ `\téÉèßsSñÑœŒæÆäÄöÖøåÅİıiIÿž你我アガ가😀😁ΑαάσςЖжﬁ²½\u0301\u200b"
COLLATIONS = """
    utf8mb4_general_ci utf8mb4_unicode_ci utf8mb4_unicode_520_ci utf8mb4_bin utf8mb4_nopad_bin utf8mb4_general_nopad_ci
    utf8mb4_unicode_nopad_ci utf8mb4_unicode_520_nopad_ci utf8mb3_general_ci utf8mb3_unicode_ci utf8mb3_bin
    utf8mb4_swedish_ci utf8mb4_german2_ci utf8mb4_turkish_ci utf8mb4_polish_ci
    latin1_swedish_ci latin1_bin ascii_general_ci ascii_bin
""".split()
# Non-Unicode character sets: one collation for each kind of weight table, tested with letters of that set.
OTHERS = """
    armscii8_general_ci big5_bin big5_chinese_ci cp1250_croatian_ci cp1250_general_ci cp1250_polish_ci cp1251_bin
    cp1251_bulgarian_ci cp1251_general_ci cp1251_general_cs cp1251_general_nopad_ci cp1251_ukrainian_ci cp1256_general_ci
    cp1257_general_ci cp1257_lithuanian_ci cp850_general_ci cp852_general_ci cp866_general_ci cp932_japanese_ci
    dec8_swedish_ci eucjpms_japanese_ci euckr_korean_ci gb2312_chinese_ci gbk_bin gbk_chinese_ci gbk_chinese_nopad_ci
    geostd8_general_ci greek_general_ci hebrew_general_ci hp8_english_ci keybcs2_general_ci koi8r_bin koi8r_general_ci
    koi8u_general_ci latin1_danish_ci latin1_general_ci latin1_general_cs latin1_german1_ci latin1_german2_ci
    latin1_spanish_ci latin2_croatian_ci latin2_general_ci latin2_hungarian_ci latin5_turkish_ci latin7_estonian_cs
    latin7_general_ci latin7_general_cs macce_general_ci macroman_general_ci sjis_bin sjis_japanese_ci swe7_swedish_ci
    ujis_japanese_ci
""".split()
OTHER_CASES = 60
# Languages, tested with the letters that they pair or move.
LANGUAGES = {
    "croatian": "dDžŽzlLnNjJčǆ", "croatian_mysql561": "dDžŽzlLnNjJčǆ", "czech": "cChHiIčřs", "danish": "aAåÅæøzüy",
    "hungarian": "csSzöőüűo", "lithuanian": "cChHiIyYčj", "sinhala": "අආඃංකග්ා", "slovak": "cChHiäôao", "spanish2": "cChHlLmñnd",
    "vietnamese": "aăâđdêeơư\u0300",
}  # fmt: skip
WORDS = ["", "a", "straße", "STRASSE", "resume", "Résumé", "a ", "a\t", "Zürich", "zurich"]
CASES = 200


def usable(charset: str) -> str:
    if charset == "utf8mb4":
        return LETTERS
    codec = {"latin1": "cp1252", "ascii": "ascii", "utf8mb3": "utf-16-le"}[charset]
    kept = [letter for letter in LETTERS if letter <= "\uffff" and letter.encode(codec, "ignore")]
    return "".join(kept)


def letters_of(charset: str, chance: random.Random) -> str:
    """Return a sample of a character set's characters, including some ASCII."""
    known = CHARSETS[charset]
    codes = [bytes((byte,)) for byte in range(0xA0, 0x100)]
    if known.maxlen > 1:
        codes += [bytes((chance.randrange(0xA1, 0xFA), chance.randrange(0xA1, 0xFF))) for _ in range(80)]
    found = "".join(sorted({code.decode(known.codec, "ignore") for code in codes}))
    private = range(0xE000, 0xF900)
    return "".join(char for char in "aAbByYzZ09_-[ \t" + found if ord(char) not in private and char.encode(known.codec, "ignore"))


def ask(cursor: Any, collation: str, template: str, pairs: list[tuple[str, str]]) -> list[list[Any]]:
    charset = collation.partition("_")[0]
    operands = [
        [f"CONVERT(_utf8mb4 x'{text.encode().hex()}' USING {charset}) COLLATE {collation}" for text in pair] for pair in pairs
    ]
    cursor.execute("SELECT " + ",".join(template.format(*pair) for pair in operands))
    return [[*pair, answer] for pair, answer in zip(pairs, cursor.fetchone(), strict=True)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--socket", required=True)
    parser.add_argument("--password", default="", help="root's")
    given = parser.parse_args()
    cursor = pymysql.connect(unix_socket=given.socket, user="root", password=given.password, charset="utf8mb4").cursor()
    chance = random.Random(7)
    recorded = {}
    for collation in COLLATIONS:
        letters = usable(collation.partition("_")[0])
        words = [word for word in WORDS if set(word.lower()) <= set("adegmnrsuühictzéß \t") and all(ord(c) < 128 for c in word)]
        words = words if letters.isascii() else WORDS

        def text(extra: str = "", letters: str = letters) -> str:
            return "".join(chance.choice(letters + extra) for _ in range(chance.randrange(5)))

        pairs = [(text(), text()) for _ in range(CASES)] + [(a, b) for a in words for b in words]
        likes = [(text(), text("%%__\\")) for _ in range(CASES)] + [(a, f"%{b[:3]}%") for a in words for b in words]
        recorded[collation] = [ask(cursor, collation, "STRCMP({}, {})", pairs), ask(cursor, collation, "{} LIKE {}", likes)]
    for collation in OTHERS:
        letters = letters_of(collation.partition("_")[0], chance)

        def short(extra: str = "", letters: str = letters) -> str:
            return "".join(chance.choice(letters + extra) for _ in range(chance.randrange(4)))

        pairs = [(short(), short()) for _ in range(OTHER_CASES)] + [(char, char.swapcase()[:1]) for char in letters[-8:]]
        pairs = [(a, b) for a, b in pairs if not set(b) - set(letters)]
        likes = [(short(), short("%%__")) for _ in range(OTHER_CASES)]
        recorded[collation] = [ask(cursor, collation, "STRCMP({}, {})", pairs), ask(cursor, collation, "{} LIKE {}", likes)]
    for language, own in LANGUAGES.items():
        collation = f"utf8mb4_{language}_ci"

        def word(extra: str = " ", letters: str = own) -> str:
            return "".join(chance.choices(letters + extra, k=chance.randrange(4)))

        pairs = [(stem + word(), stem + word()) for stem in [word() for _ in range(CASES)]]
        likes = [(word(), word("%%__")) for _ in range(OTHER_CASES)]
        recorded[collation] = [ask(cursor, collation, "STRCMP({}, {})", pairs), ask(cursor, collation, "{} LIKE {}", likes)]
    lines = [
        json.dumps(name) + ":" + json.dumps(cases, ensure_ascii=False, separators=(",", ":")) for name, cases in recorded.items()
    ]
    OUT.write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")


if __name__ == "__main__":
    main()
