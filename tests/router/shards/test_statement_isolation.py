"""Locks and snapshots of statements whose rows are on several shards, or have a copy on each."""

import pytest

from tests.harness import faunadb
from tests.router.shards.support import ON, errno, run

LOW, HIGH = ON[0][0], ON[2][0]


@pytest.fixture(scope="module", params=["1", "3", "cluster"])
def server(request):
    if request.param == "cluster":
        yield request.getfixturevalue("_three_shards").node
    else:
        with faunadb.start("--shards", request.param) as started:
            yield started


@pytest.fixture
def pair(server):
    with server.connect() as first, server.connect() as second:
        run(first, "CREATE OR REPLACE DATABASE relay", "USE relay")
        run(second, "USE relay")
        yield first, second


# ── locks of BROADCAST rows ──

ROOMS = (
    "CREATE TABLE room (id INT PRIMARY KEY, seats INT) BROADCAST",
    "CREATE TABLE guest (id INT PRIMARY KEY, room INT, n INT)",
    "INSERT INTO room VALUES (1, 5), (2, 6)",
    f"INSERT INTO guest VALUES ({ON[1][0]}, 1, 0), ({HIGH}, 1, 0)",
)
JOIN = "SELECT seats FROM guest g JOIN room r ON r.id = g.room WHERE g.id = {}"
EXCLUSIVE = (f"{JOIN.format(ON[1][0])} FOR UPDATE", "SELECT seats FROM room WHERE id = 1 FOR UPDATE")


@pytest.mark.parametrize("level", ["REPEATABLE READ", "READ COMMITTED"])
def test_an_exclusive_lock_of_a_broadcast_row_excludes_all_others(pair, level):
    first, second = pair
    run(first, *ROOMS)
    for each in pair:
        run(each, f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")
    for exclusive in EXCLUSIVE:
        for other in (f"{JOIN.format(HIGH)} FOR UPDATE", f"{JOIN.format(HIGH)} LOCK IN SHARE MODE"):
            for held, wanted in ((exclusive, other), (other, exclusive)):
                assert run(first, "BEGIN", held) == [(5,)]
                run(second, "BEGIN")
                assert errno(second, f"{wanted} NOWAIT") == 1205, (held, wanted)
                assert run(second, f"{wanted} SKIP LOCKED") == [], (held, wanted)
                assert run(second, "SELECT seats FROM room WHERE id = 2 FOR UPDATE NOWAIT") == [(6,)]
                run(first, "ROLLBACK")
                assert run(second, f"{wanted} NOWAIT") == [(5,)]
                run(second, "ROLLBACK")


def test_skip_locked_goes_on_behind_a_broadcast_row_with_a_shared_lock(pair):
    first, second = pair
    run(first, *ROOMS, "BEGIN", f"{JOIN.format(HIGH)} LOCK IN SHARE MODE")
    assert run(second, "BEGIN", f"{JOIN.format(ON[1][0])} LOCK IN SHARE MODE NOWAIT") == [(5,)]
    assert run(second, "ROLLBACK", "SELECT id FROM room ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED") == [(2,)]


def test_an_update_with_a_join_excludes_a_lock_of_the_broadcast_row(shards, client):
    run(client, *ROOMS, "BEGIN", f"UPDATE guest g JOIN room r ON r.id = g.room SET g.n = r.seats WHERE g.id = {HIGH}")
    with shards.node.connect(database="relay") as other:
        assert [errno(other, f"{each} NOWAIT") for each in EXCLUSIVE] == [1205, 1205]
