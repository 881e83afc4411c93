"""A condition on an indexed text column finds the rows that it finds on an unindexed copy, whatever the collations."""

from __future__ import annotations

import random
from collections.abc import Iterator

import pytest

from fauna.catalog.charsets import COLLATIONS, string_codec
from fauna.session.instance.instance import Instance
from fauna.sql.runtime.collation import _must_table, _pads, compare, is_supported, levels_of, like
from fauna.sql.runtime.index_bounds import HIGH, LOW, like_bound
from tests.unit.sql.bound import Bench

UNICODE = [
    f"utf8mb4_{name}"
    for name in """general_ci bin nopad_bin general_nopad_ci unicode_ci unicode_nopad_ci uca1400_ai_ci uca1400_as_cs uca1400_ai_cs
    uca1400_as_ci uca1400_nopad_as_cs 0900_as_cs swedish_ci turkish_ci german2_ci czech_ci danish_ci""".split()
]
OTHERS = "latin1_swedish_ci latin1_german2_ci latin1_bin latin1_general_cs cp1251_general_ci utf8mb3_general_ci utf16_bin".split()
DIFFERENT = list({(_must_table(n), levels_of(n), _pads(n)): n for n in COLLATIONS if is_supported(n) and n != "binary"}.values())
CHARACTERS = "aaAAbBsSzZiI \t0äÄåßæéıİяЯ\xa0\xad\u0301ﬃ你😀"


@pytest.fixture(scope="module")
def bench(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bench]:
    node = Instance.open(tmp_path_factory.mktemp("ranges") / "data")
    made = Bench(node)
    yield made
    made.session.close()
    node.close()


def texts_of(collation: str, random_: random.Random, count: int) -> list[str]:
    codec = string_codec(collation)
    characters = [char for char in CHARACTERS if char.encode(codec, "ignore").decode(codec) == char]
    characters = characters if collation.startswith("utf8mb4") else [char for char in characters if char <= "\uffff"]
    return ["", *("".join(random_.choices(characters, k=random_.randrange(1, 4))) for _ in range(count))]


@pytest.mark.parametrize("collation", UNICODE + OTHERS)
def test_an_index_changes_no_result(bench: Bench, collation: str) -> None:
    random_ = random.Random(collation)
    texts = texts_of(collation, random_, 60)
    column = f"VARCHAR(4) COLLATE {collation}"
    bench.run(f"CREATE TABLE {collation} (id INT PRIMARY KEY, k {column}, copy {column}, KEY (k))")
    bench.run(f"INSERT INTO {collation} VALUES " + ", ".join(f"({i}, '{text}', '{text}')" for i, text in enumerate(texts)))
    explicit = [f"'{{}}' COLLATE {name}" for name in ("utf8mb4_bin", "utf8mb4_nopad_bin", *random_.sample(UNICODE, 2))]
    for form in ("'{}'", "BINARY '{}'", "BINARY ('{}' COLLATE utf8mb4_bin)", *explicit):
        one, other = random_.sample(texts, 2)
        a, b = form.format(one), form.format(other)
        patterns = [form.format(each) for each in (one[:1] + "%", other[:2] + "%", one + "_", other)]
        patterns += [f"CONCAT({form.format('')}, '%')"]
        for test in (*(f"LIKE {each}" for each in patterns), f"= {a}", f"< {a}", f"BETWEEN {a} AND {b}", f"IN ({a}, {b})"):
            found = bench.run(f"SELECT id FROM {collation} WHERE k {test}")
            # In the select list, no rewrite for indexes applies.
            expected = [(id_,) for id_, holds in bench.run(f"SELECT id, copy {test} FROM {collation}") if holds]
            assert sorted(found) == sorted(expected), test


@pytest.mark.parametrize("collation", DIFFERENT)
def test_the_bounds_hold_every_match(collation: str) -> None:
    texts, order = texts_of(collation, random.Random(collation), 40), compare(collation)
    texts += ["ch", "cH", "ci", "aa", "ab", "lla", "nj"]  # pairs of letters that some languages sort as one
    texts += [bytes([byte]).decode(string_codec(collation), "ignore") * 4 for byte in range(256)]
    for pattern in {"%", *(text[:size] + "%" for text in (*texts[:12], "ch", "aa", "ll") for size in (1, 2))}:
        low, high = (like_bound(pattern, "\\", collation, 4, side) for side in (LOW, HIGH))
        assert isinstance(low, str)
        for text in filter(like(collation, pattern), texts):
            assert order(low, text) <= 0 and (not isinstance(high, str) or order(text, high) <= 0), (pattern, text)


@pytest.mark.parametrize(
    ("condition", "ids"),
    [
        ("exact = IF(LOWER(loose) = 'q', 'a', 'z')", [1]),
        ("exact BETWEEN IF(LOWER(loose) = 'q', 'a', 'z') AND 'z'", [1]),
        ("exact IN (IF(LOWER('x') = 'q', 'a', 'z'))", [1]),
        ("exact IN (SELECT IF(LOWER(loose) = 'q', 'a', 'z') FROM nested)", [1]),
        ("loose = IF(loose COLLATE utf8mb4_bin = 'q', 'a', 'z')", [1, 2]),
        ("IF(loose COLLATE utf8mb4_bin = 'q', 'a', loose) = 'z'", [1, 2]),
        ("(loose, 1) = (IF(loose COLLATE utf8mb4_bin = 'q', 'a', 'z'), 1)", [1, 2]),
        ("CASE loose WHEN IF(loose COLLATE utf8mb4_bin = 'q', 'a', 'z') THEN 1 END", [1, 2]),
        ("NULLIF(loose, IF(loose COLLATE utf8mb4_bin = 'q', 'a', 'z')) IS NULL", [1, 2]),
        ("loose = CONVERT('z' COLLATE utf8mb4_bin USING utf8mb4)", [1, 2]),
        ("loose LIKE 'z%' COLLATE utf8mb4_bin", [1]),
    ],
)
def test_a_collation_inside_an_operand_stays_there(bench: Bench, condition: str, ids: list[int]) -> None:
    columns = "exact VARCHAR(4) COLLATE utf8mb4_bin, loose VARCHAR(4) COLLATE utf8mb4_general_ci"
    bench.run(f"CREATE TABLE IF NOT EXISTS nested (id INT PRIMARY KEY, {columns}, KEY (exact), KEY (loose))")
    bench.run("REPLACE INTO nested VALUES (1, 'z', 'z'), (2, 'Z', 'Z')")
    assert sorted(bench.run(f"SELECT id FROM nested WHERE {condition}")) == [(id_,) for id_ in ids]
