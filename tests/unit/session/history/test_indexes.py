"""Indexes of row versions: which queries build one, in what steps, and how their space comes back."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import apsw
import pytest

from fauna.errors import FaunaError, SqlError
from fauna.execute.engine import configure
from fauna.session.session import Session
from fauna.shard.sqlite.history import versions
from fauna.verification.verify import Request, verify
from tests.unit.session.history.moments import DAY_US, later, now
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask, run_on

ROWS = 600
ALL = "SELECT COUNT(*), SUM(n) FROM a FOR SYSTEM_TIME ALL"
OF_ALL = [(3 * ROWS, 3 * ROWS)]


@pytest.fixture
def session(tmp_path: Path) -> Iterator[Session]:
    """A session whose tables `a` and `b` have had their rows updated twice since @then. Each block has several parts."""
    node = opened(tmp_path / "data", 1)
    made = connect(node)
    for text in ("CREATE DATABASE d", "USE d"):
        ask(made, text)
    for name, size in (("a", 2000), ("b", 1)):
        ask(made, f"CREATE TABLE {name} (id INT PRIMARY KEY, n INT, v TEXT, u INT UNIQUE)")
        ask(made, f"INSERT INTO {name} SELECT seq, 0, REPEAT('x', {size}), seq FROM seq_1_to_{ROWS}")
    ask(made, f"SET @then = '{now(made)}'")
    for name in "abab":
        ask(made, f"UPDATE {name} SET n = n + 1")
    yield made
    node.close()


def indexed(session: Session) -> dict[str, tuple[int, int]]:
    """Return how far each table's index reaches."""
    names = {table.physical: table.name for table in session.storage.catalog.tables()}
    found = session.storage.shards[0].past.versions.rows("SELECT name, height, done FROM fauna_built")
    return {names[name]: (height, done) for name, height, done in found if name in names}


def history_bytes(tmp_path: Path) -> int:
    return sum(path.stat().st_size for path in (tmp_path / "data").glob("*.history.db*"))


def test_only_a_query_that_needs_versions_builds_an_index_and_only_of_its_table(session: Session) -> None:
    was = "a FOR SYSTEM_TIME AS OF @then"
    for text in (
        f"SELECT n FROM {was} WHERE id = 5",
        f"SELECT n FROM {was} WHERE u = 5",
        f"SELECT SUM(w.n) FROM b LEFT JOIN {was} w ON w.u = b.id",
        f"SELECT MAX(n) FROM (SELECT DISTINCT * FROM {was}) w",
        f"WITH w AS (SELECT * FROM {was}) SELECT MAX(x.n + y.n) FROM w x JOIN w y USING (id)",
        f"SELECT MAX((SELECT w.n FROM {was} w WHERE w.id = b.id)) FROM b",
    ):
        assert (ask(session, text), indexed(session)) == ([(0,)], {}), text
    ask(session, f"UPDATE b JOIN {was} w USING (id) SET b.n = w.n")
    for count in (ROWS, 1):
        ask(session, f"UPDATE a SET n = 7 WHERE id <= {count}")
        ask(session, f"FLASHBACK TRANSACTION '{ask(session, 'SELECT @@last_commit')[0][0]}'")
    ask(session, "FLASHBACK TABLE a TO TIMESTAMP @then")
    assert (ask(session, "SELECT SUM(n) FROM a"), indexed(session)) == ([(0,)], {})
    assert ask(session, f"SELECT row_start < @then AND row_end > @then FROM {was} WHERE id = 5") == [(1,)]
    assert list(indexed(session)) == ["a"]


def test_building_shows_progress_and_continues_after_a_kill(session: Session, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(versions, "_CHANGES_AT_ONCE", 1)
    other, states, places = connect(session.instance), set(), []

    def look_and_kill(path: Path) -> object:
        states.update(state for (state,) in ask(other, "SELECT STATE FROM information_schema.PROCESSLIST"))
        ask(other, f"KILL QUERY {session.client.connection_id}")
        return shutil.disk_usage(path)

    monkeypatch.setattr(versions, "shutil", SimpleNamespace(disk_usage=look_and_kill))
    for _ in range(4):
        with pytest.raises(SqlError, match="interrupted"):
            ask(session, ALL)
        places.append(indexed(session)["a"])
    assert places == sorted(set(places)) and any(done for _, done in places) and "Indexing row versions" in states
    assert verify(tmp_path / "data", configure).findings == []
    monkeypatch.undo()
    assert ask(session, ALL) == OF_ALL and verify(tmp_path / "data", configure).findings == []


def test_an_index_that_does_not_fit_gives_its_space_back(session: Session, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(versions, "_CHANGES_AT_ONCE", 1)
    free = iter([1 << 40] * 3)
    monkeypatch.setattr(versions, "shutil", SimpleNamespace(disk_usage=lambda _: (1 << 41, 0, next(free, 1 << 20))))
    with pytest.raises(SqlError, match="index of a table's row versions") as refused:
        ask(session, ALL)
    assert refused.value.errno == 1021 and not indexed(session) and history_bytes(tmp_path) < 300_000
    assert ask(session, "SELECT SUM(n) FROM a FOR SYSTEM_TIME AS OF @then") == [(0,)]


def test_compaction_drops_indexes_but_not_under_an_open_query(session: Session, tmp_path: Path) -> None:
    rows = iter(run_on(session, "SELECT id, v FROM a FOR SYSTEM_TIME ALL").rows)
    assert next(rows) and history_bytes(tmp_path) > 3_000_000
    other = connect(session.instance)
    other.storage.shards[0].past.drop_indexes()
    assert len(list(rows)) == 3 * ROWS - 1
    assert ask(session, ALL) == OF_ALL
    ask(other, "CALL fauna.compact()")
    assert not indexed(session) and history_bytes(tmp_path) < 300_000


def test_a_damaged_definition_affects_only_its_table(session: Session) -> None:
    ask(session, "SELECT 1 FROM b FOR SYSTEM_TIME AS OF @then WHERE id = 1")
    with session.storage.shards[0].past.versions.file.writing() as connection:
        name = session.storage.catalog.relation("d", "a").physical
        connection.execute("UPDATE fauna_schema SET statement = statement || ' nonsense' WHERE name = ?", (name,))
    with pytest.raises(FaunaError):
        ask(session, ALL)
    assert ask(session, "SELECT COUNT(*) FROM b FOR SYSTEM_TIME ALL") == [(3 * ROWS,)]


def test_a_file_of_the_previous_format_keeps_what_only_it_has(session: Session, tmp_path: Path) -> None:
    ask(session, "ALTER TABLE b SYSTEM_VERSIONING_RETENTION = '1 day'")
    later(session.instance, 2)
    ask(session, "CALL fauna.prune()")
    assert list(indexed(session)) == ["b"]
    kept, past, table = now(session), session.storage.shards[0].past, session.storage.catalog.relation("d", "b").physical
    ask(session, "DROP TABLE b")
    past.index(table, None)
    request = Request(now_us=session.storage.clock.now_us() + 2 * DAY_US)
    session.instance.close()
    with closing(apsw.Connection(str(past.versions.path))) as old:
        configure(old)
        old.execute("CREATE TABLE fauna_layouts AS SELECT name, 4 AS columns FROM fauna_built; DROP TABLE fauna_built")
        old.execute("PRAGMA user_version = 2; PRAGMA auto_vacuum = NONE; VACUUM")
    assert verify(tmp_path / "data", configure, request).findings == []
    with closing(opened(tmp_path / "data")) as node:
        node.storage.shards[0].past.drop_indexes()
        assert ask(connect(node, "d"), f"SELECT SUM(n) FROM b FOR SYSTEM_TIME AS OF '{kept}'") == [(2 * ROWS,)]
    assert verify(tmp_path / "data", configure, request).findings == []


def test_explain_shows_a_lookup_by_key(session: Session) -> None:
    for condition, expected in (("id = 1", ("a", "const", "PRIMARY")), ("n = 1", ("a", "ALL", None))):
        [row] = ask(session, f"EXPLAIN SELECT n FROM a FOR SYSTEM_TIME AS OF @then WHERE {condition}")
        assert (row[2], row[3], row[5]) == expected
