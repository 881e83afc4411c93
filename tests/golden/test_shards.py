"""The golden scripts with 4 shards (2 and 7 in long tests): results match one shard's, except those in `DIFFERENT`."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.golden import run, script
from tests.golden.sampling import sampled
from tests.harness import Server, faunadb

_ROWS_BY_SHARD = "each shard numbers, and meets, the rows that it copies by itself"

# (script, line) -> why
DIFFERENT = {
    ("collation/default", 212): "the duplicate that is named is the first of a shard",
    ("ddl/alter_table", 21): _ROWS_BY_SHARD,
    ("ddl/alter_table", 39): _ROWS_BY_SHARD,
    ("ddl/alter_table", 162): _ROWS_BY_SHARD,
    **dict.fromkeys(
        (("fulltext/boolean_mode", 144), ("fulltext/natural_language", 15), ("fulltext/elsewhere", 6)),
        "how rare a word is is known of one shard",
    ),
    **dict.fromkeys(
        (("functions/json", 119), ("functions/json", 135), ("query/select", 206)), "warnings come in the order of the shards"
    ),
}
NOT_COMPARED = {
    "write/generated_child_keys": "a foreign key of generated columns is error 1235 on several shards",
    "transactions/isolation_serializable": "who waits for whom depends on the shards that the rows are on",
    **{
        name: "a body's own statements run by themselves, like those of the other scripts"
        for name in script.names() if name.startswith("routines/") and "function" not in name
    },
}  # fmt: skip


@pytest.fixture(scope="module", params=[pytest.param(2, marks=pytest.mark.long), 4, pytest.param(7, marks=pytest.mark.long)])
def spread_server(request: pytest.FixtureRequest) -> Iterator[tuple[Server, int]]:
    with faunadb.start("--shards", str(request.param)) as server:
        yield server, request.param


@pytest.mark.parametrize("name", sampled("shards", [name for name in script.names() if name not in NOT_COMPARED]))
def test_script(spread_server: tuple[Server, int], name: str) -> None:
    server, shards = spread_server
    found = run.differences(server, script.load(name), shards=shards)
    unexpected = [each for each in found if (name, each.line) not in DIFFERENT]
    assert not unexpected, "\n\n".join(map(str, unexpected[:8]))
