"""Generator of the weight tables of MariaDB's collations, read from a running private server.

    python tools/collation_weights.py --socket /path/to/mariadb.sock

Writes src/fauna/sql/collation_weights/<table>.bin, read by fauna.sql.runtime.collation.  The layout, before zlib:

    one page for each 256 code points that deviate from the table's default rule (general: the code point itself, U+FFFD
    past the BMP; unicode, unicode_520 and uca1400: the implicit weights of the Unicode collation algorithm;
    languages: the unicode table; byte tables: none)
        2 bytes    page number, big-endian
        256 bytes  the number of weights of each code point; 255 means the default rule
        2 bytes each, big-endian: the weights, in code point order

language_contractions.bin is zlib of JSON: language -> pair of letters that sorts as one -> its weights.
"""

from __future__ import annotations

import argparse
import json
import zlib
from pathlib import Path
from typing import Any

import pymysql

from fauna.sql.runtime.collation import _LANGUAGES, _RULES

OUT = Path(__file__).parent.parent / "src/fauna/sql/collation_weights"
BY_RULE = 255
PAIRED = [*range(0x20, 0x250), *range(0x300, 0x370), *range(0xD80, 0xE00)]  # the letters and marks that languages pair

# Collations of non-Unicode character sets.  Those that `fauna.sql.runtime.collation` orders by character code need no table.
OWN_TABLES = """
    armscii8_general_ci cp1250_croatian_ci cp1250_general_ci cp1250_polish_ci cp1251_bulgarian_ci cp1251_general_ci
    cp1251_general_cs cp1251_ukrainian_ci cp1256_general_ci cp1257_general_ci cp1257_lithuanian_ci cp850_general_ci
    cp852_general_ci cp866_general_ci dec8_swedish_ci gbk_chinese_ci geostd8_general_ci greek_general_ci hebrew_general_ci
    hp8_english_ci keybcs2_general_ci koi8r_general_ci koi8u_general_ci latin1_bin latin1_danish_ci latin1_general_ci
    latin1_general_cs latin1_german1_ci latin1_german2_ci latin1_spanish_ci latin1_swedish_ci latin2_croatian_ci
    latin2_general_ci latin2_hungarian_ci latin5_turkish_ci latin7_estonian_cs latin7_general_ci latin7_general_cs
    macce_general_ci macroman_general_ci swe7_swedish_ci
""".split()


def unicode_weights(cursor: Any, collation: str) -> list[tuple[int, ...]]:
    cursor.execute(
        "SELECT WEIGHT_STRING(CONVERT(CHAR(seq USING utf32) USING utf8mb4) COLLATE "
        + collation
        + ") FROM mysql.seq_0_to_1114111 ORDER BY seq"
    )
    return [tuple(int.from_bytes(w[i : i + 2], "big") for i in range(0, len(w), 2)) for (w,) in cursor]


def letter_pairs(cursor: Any, collation: str, weights: dict[int, tuple[int, ...]]) -> dict[str, tuple[int, ...]]:
    """Return the pairs of characters that do not weigh what their parts do."""
    letters = f"(SELECT seq FROM mysql.seq_0_to_{PAIRED[-1]} WHERE seq IN ({', '.join(map(str, PAIRED))}) LIMIT {len(PAIRED)})"
    cursor.execute(
        f"SELECT a.seq, b.seq, WEIGHT_STRING(CONVERT(CHAR(a.seq, b.seq USING utf32) USING utf8mb4) COLLATE {collation}) "
        f"FROM {letters} a, {letters} b"
    )
    found = ((a, b, tuple(int.from_bytes(w[i : i + 2], "big") for i in range(0, len(w), 2))) for a, b, w in cursor)
    return {chr(a) + chr(b): together for a, b, together in found if together != weights[a] + weights[b]}


def uca1400_tables(cursor: Any) -> dict[str, dict[int, tuple[int, ...]]]:
    """Return a table for each of the three levels.  A weight string concatenates the levels, whose ranges do not overlap."""
    tables: dict[str, dict[int, tuple[int, ...]]] = {"uca1400": {}, "uca1400_accents": {}, "uca1400_case": {}}
    for point, weights in enumerate(unicode_weights(cursor, "utf8mb4_uca1400_as_cs")):
        tables["uca1400"][point] = tuple(weight for weight in weights if weight >= 0x200)
        tables["uca1400_accents"][point] = tuple(weight for weight in weights if 0x20 <= weight < 0x200)
        tables["uca1400_case"][point] = tuple(weight for weight in weights if weight < 0x20)
    return tables


def byte_weights(cursor: Any, charset: str, collation: str, codes: str) -> dict[int, tuple[int, ...]]:
    """Return the weights of the valid codes by Unicode code point.  If two codes map to one character, the first is used."""
    cursor.execute(
        f"SELECT seq, CONVERT(CHAR(seq USING {charset}) USING utf8mb4), "
        f"WEIGHT_STRING(CHAR(seq USING {charset}) COLLATE {collation}) FROM mysql.{codes} ORDER BY seq DESC"
    )
    return {ord(text): tuple(weight) for code, text, weight in cursor if text and len(text) == 1 and (text != "?" or code == 63)}


def by_rule(table: str, code_point: int) -> tuple[int, ...]:
    if table == "general":
        return (code_point if code_point <= 0xFFFF else 0xFFFD,)
    if table.startswith("uca"):
        return tuple(map(ord, _RULES[table](code_point)))
    if table == "unicode" and code_point > 0xFFFF:
        return (0xFFFD,)
    if 0xD800 <= code_point < 0xE000:
        return ()
    base = 0xFBC0
    if 0x3400 <= code_point <= 0x4DB5:
        base = 0xFB80
    elif 0x4E00 <= code_point <= 0x9FA5 or 0xFA0E <= code_point <= 0xFA29:
        base = 0xFB40
    return (base + (code_point >> 15), (code_point & 0x7FFF) | 0x8000)


def pack(table: str, weights: dict[int, tuple[int, ...]], base: dict[int, tuple[int, ...]] | None = None) -> bytes:
    out = bytearray()
    for page in range(0x1100):
        points = range(page << 8, (page << 8) + 256)
        counts = bytearray()
        data = bytearray()
        for point in points:
            weight = weights.get(point)
            if weight is None or 0xD800 <= point < 0xE000 or weight == (base[point] if base else by_rule(table, point)):
                counts.append(BY_RULE)
                continue
            counts.append(len(weight))
            for value in weight:
                data += value.to_bytes(2, "big")
        if any(count != BY_RULE for count in counts):
            out += page.to_bytes(2, "big") + counts + data
    return zlib.compress(bytes(out), 9)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    server = parser.add_mutually_exclusive_group(required=True)
    server.add_argument("--socket")
    server.add_argument("--port", type=int, help="on 127.0.0.1")
    parser.add_argument("--uca1400", action="store_true", help="write only the tables of the uca1400 collations")
    parser.add_argument("--password", default="", help="root's")
    given = parser.parse_args()
    connection = pymysql.connect(
        unix_socket=given.socket,
        host="127.0.0.1",
        port=given.port,
        user="root",
        password=given.password,
        charset="utf8mb4",
        autocommit=True,
        cursorclass=pymysql.cursors.SSCursor,
    )
    cursor = connection.cursor()
    OUT.mkdir(exist_ok=True)
    for table, weights in uca1400_tables(cursor).items():
        (OUT / f"{table}.bin").write_bytes(pack(table, weights))
    if given.uca1400:
        return
    for table, collation in (("general", "general_ci"), ("unicode", "unicode_ci"), ("unicode_520", "unicode_520_ci")):
        weights = dict(enumerate(unicode_weights(cursor, f"utf8mb4_{collation}")))
        (OUT / f"{table}.bin").write_bytes(pack(table, weights))
        if table == "unicode":
            pairs = {}
            for language in sorted(_LANGUAGES):
                tailored = dict(enumerate(unicode_weights(cursor, f"utf8mb4_{language}_ci")))
                (OUT / f"{language}.bin").write_bytes(pack(language, tailored, weights))
                pairs[language] = letter_pairs(cursor, f"utf8mb4_{language}_ci", tailored)
            found = json.dumps({language: each for language, each in pairs.items() if each}, sort_keys=True)
            (OUT / "language_contractions.bin").write_bytes(zlib.compress(found.encode(), 9))
    for collation in OWN_TABLES:
        charset = collation.partition("_")[0]
        weights = byte_weights(cursor, charset, collation, "seq_0_to_255")
        if charset == "gbk":
            weights |= byte_weights(cursor, charset, collation, "seq_33024_to_65535")
        (OUT / f"{collation}.bin").write_bytes(pack("bytes", weights))


if __name__ == "__main__":
    main()
