"""The 0900 and uca1400 collations against real servers: the weights of all characters, and seeded comparisons and patterns."""

from __future__ import annotations

import json
import random
from collections.abc import Iterator
from typing import Any

import pytest

from fauna.catalog.collation_revisions import current_revision
from fauna.sql.runtime.collation import _table, compare, like, sort_key, weight_string
from fauna.sql.runtime.collation_in_c import collation_in_c
from fauna.sql.runtime.contractions import uca1400_contractions

pytestmark = pytest.mark.long

MYSQL = [f"utf8mb4_0900_{variant}" for variant in ("as_cs", "ai_ci", "as_ci", "bin")]
MARIADB = [
    *(f"utf8mb4_uca1400_{pad}{levels}" for pad in ("", "nopad_") for levels in ("as_cs", "ai_ci", "ai_cs", "as_ci")),
    "utf8mb3_uca1400_ai_ci",
    "utf8mb3_uca1400_as_cs",
]
COLLATIONS = {"mysql84": MYSQL, "mysql9": MYSQL, "mariadb118": MARIADB}
CHARACTERS = [chr(point) for point in range(0x110000) if not 0xD800 <= point < 0xE000]
# Without compatibility jamo: under as_ci, MariaDB's LIKE tells U+3131 from U+1100 although its comparison does not.
GROUPS = (
    "aAáÁ a\t\u0301",
    "sSßẞſ ",
    "lLł·\u0387",
    "иИйЙіїӥ\u0306\u0308",
    "เแกขอา\u0e48",
    "가각\u1100\u1161你",
    "æaeÆ\xad\xa0 ",
    "あアｱぁ😀😁",
)


@pytest.fixture(scope="module", params=COLLATIONS)
def oracle(request: pytest.FixtureRequest) -> Iterator[tuple[Any, list[str]]]:
    """A cursor of a real server, and its collations."""
    other_releases = pytest.importorskip("tests.harness.other_releases")
    with other_releases.start(request.param) as server, server.connect() as connection:
        yield connection.cursor(), COLLATIONS[request.param]


def ask(cursor: Any, collation: str, select: str, rows: list[tuple[str, str]]) -> list[tuple[Any, ...]]:
    """Evaluate `select` for pairs of texts, which it calls {a} and {b}."""
    a, b = (f"(CONVERT(UNHEX({name}) USING {collation[:7]}) COLLATE {collation})" for name in "ab")
    columns = "n FOR ORDINALITY, a VARCHAR(999) PATH '$[0]', b VARCHAR(999) PATH '$[1]'"
    document = json.dumps([[text.encode().hex() for text in row] for row in rows])
    cursor.execute(f"SELECT {select.format(a=a, b=b)} FROM JSON_TABLE(%s, '$[*]' COLUMNS ({columns})) t ORDER BY n", (document,))
    return list(cursor.fetchall())


def test_the_weights_of_all_characters(oracle: tuple[Any, list[str]]) -> None:
    """The first collation has all levels.  Texts of 16 characters keep the number of rows small."""
    cursor, collations = oracle
    units = [*CHARACTERS, *uca1400_contractions(0).weights]
    texts = ["".join(units[at : at + 16]) for at in range(0, len(units), 16)]
    for collation in collations[:2]:
        name = current_revision(collation)
        for at in range(0, len(texts), 10_000):
            batch = texts[at : at + 10_000]
            answers = ask(cursor, collation, "WEIGHT_STRING({a})", [(text, "") for text in batch])
            assert [text for text, (weights,) in zip(batch, answers, strict=True) if weight_string(name, text) != weights] == []
        _table.cache_clear()


def pairs_of(collation: str) -> Iterator[tuple[str, str]]:
    """Yield similar texts; the second may have wildcards."""
    random_ = random.Random(collation)
    for _ in range(8000):
        group = random_.choice(GROUPS) + CHARACTERS[random_.randrange(0x100, 0x3000)]
        group = "".join(char for char in group if char <= "\uffff" or collation.startswith("utf8mb4"))
        text = "".join(random_.choices(group, k=random_.randrange(5)))
        changes = [*group, *group, "", " ", "%", "_"]
        yield text, "".join(random_.choice(changes) if random_.random() < 0.4 else char for char in text + " ").removesuffix(" ")


def test_comparisons_and_patterns(oracle: tuple[Any, list[str]]) -> None:
    cursor, collations = oracle
    wrong = []
    for collation in collations:
        name, pairs = current_revision(collation), list(pairs_of(collation))
        order, key, in_c = compare(name), sort_key(name), collation_in_c(name)
        for (a, b), answer in zip(pairs, ask(cursor, collation, "STRCMP({a}, {b}), {a} LIKE {b}", pairs), strict=True):
            orders = {order(a, b), (key(a) > key(b)) - (key(a) < key(b)), *([in_c.compare(a, b)] if in_c else [])}
            if (*orders, like(name, b)(a)) != answer:
                wrong.append((collation, a, b, answer))
    assert wrong == []
