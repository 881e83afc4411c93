"""Generate the weights of MySQL's 0900 collations and the contractions of MariaDB's uca1400 collations.

    MYSQL_PWD=… python tools/uca_weights.py --mysql PORT --mariadb PORT

Both servers are private ones on 127.0.0.1.  The weights are those of the Default Unicode Collation Element Table (Unicode, Inc.,
versions 9.0.0 and 14.0.0), as the servers report them through WEIGHT_STRING.  Stored indexes depend on the generated files:
different weights need new files and a new revision in fauna.catalog.collation_revisions.

    uca0900.bin, uca0900_accents.bin, uca0900_case.bin    one for each level, in the layout of tools/collation_weights.py
    uca1400_contractions.bin                              zlib of JSON: sequence of characters -> its weights on each level
"""

from __future__ import annotations

import argparse
import json
import os
import zlib
from collections.abc import Iterable, Iterator
from itertools import islice, product
from typing import Any

import pymysql
from collation_weights import OUT, pack

Weights = tuple[int, ...]
SUFFIXES = ("", "_accents", "_case")
BLOCK = 128
TIBETAN = range(0xF00, 0x1000)  # the one script with contractions that is larger than a block
SCRIPTS_END = 0x12000  # no script with contractions lies beyond
MARKS = [chr(point) for point in (0xB7, *range(0x300, 0x370), 0x387)]


def weigh(cursor: Any, collation: str, texts: Iterable[str]) -> Iterator[tuple[str, Weights]]:
    remaining = iter(texts)
    while batch := list(islice(remaining, 20_000)):
        cursor.execute(
            f"SELECT WEIGHT_STRING(CONVERT(UNHEX(h) USING utf8mb4) COLLATE {collation}) "
            "FROM JSON_TABLE(%s, '$[*]' COLUMNS (n FOR ORDINALITY, h VARCHAR(99) PATH '$')) t ORDER BY n",
            (json.dumps([text.encode().hex() for text in batch]),),
        )
        for text, (data,) in zip(batch, cursor.fetchall(), strict=True):
            yield text, tuple(int.from_bytes(data[at : at + 2], "big") for at in range(0, len(data), 2))


def characters(end: int) -> list[str]:
    return [chr(point) for point in range(end) if not 0xD800 <= point < 0xE000]


def write_0900(cursor: Any) -> None:
    """Write the tables of the 0900 collations.  MySQL ends each level but the last with a zero."""
    tables: list[dict[int, Weights]] = [{}, {}, {}]
    for char, weights in weigh(cursor, "utf8mb4_0900_as_cs", characters(0x110000)):
        for table, level in zip(tables, "".join(map(chr, weights)).split("\0"), strict=True):
            table[ord(char)] = tuple(map(ord, level))
    for suffix, table in zip(SUFFIXES, tables, strict=True):
        (OUT / f"uca0900{suffix}.bin").write_bytes(pack(f"uca0900{suffix}", table))


def levels_1400(weights: Weights) -> list[list[int]]:
    """Split weights into the three levels.  MariaDB has no separator, but the levels' ranges do not overlap."""
    return [[each for each in weights if low <= each < high] for low, high in ((0x200, 0x10000), (0x20, 0x200), (0, 0x20))]


def write_1400_contractions(cursor: Any) -> None:
    """Find the sequences that weigh differently from their parts: within a block, and a letter followed by a combining mark."""
    collation = "utf8mb4_uca1400_as_cs"
    known = {char: levels_1400(weights) for char, weights in weigh(cursor, collation, characters(SCRIPTS_END))}
    blocks: dict[int, list[str]] = {}
    for char, (primary, _, _) in known.items():
        if not primary or primary[0] < 0xFB00:  # characters with implicit weights have no contractions
            blocks.setdefault((TIBETAN.start if ord(char) in TIBETAN else ord(char)) // BLOCK, []).append(char)

    def by_parts(text: str) -> list[list[int]]:
        if not text:
            return [[], [], []]
        size = 2 if text[:2] in known else 1
        return [first + rest for first, rest in zip(known[text[:size]], by_parts(text[size:]), strict=True)]

    def contractions(candidates: Iterable[tuple[str, ...]]) -> dict[str, list[list[int]]]:
        weighed = ((text, levels_1400(weights)) for text, weights in weigh(cursor, collation, map("".join, candidates)))
        return {text: levels for text, levels in weighed if levels != by_parts(text)}

    found = contractions(product(characters(0x530), MARKS))
    for block in blocks.values():
        found |= contractions(product(block, block))
    known |= found
    for head in sorted({text[0] for text in found}):
        neighbours = next(block for block in blocks.values() if head in block)
        found |= contractions(product([head], neighbours, {text[1] for text in found if text[0] == head}))
    (OUT / "uca1400_contractions.bin").write_bytes(zlib.compress(json.dumps(found, sort_keys=True).encode(), 9))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mysql", type=int, metavar="PORT")
    parser.add_argument("--mariadb", type=int, metavar="PORT")
    given = parser.parse_args()
    for port, write in ((given.mysql, write_0900), (given.mariadb, write_1400_contractions)):
        if port:
            write(pymysql.connect(host="127.0.0.1", port=port, user="root", password=os.environ.get("MYSQL_PWD", "")).cursor())


if __name__ == "__main__":
    main()
