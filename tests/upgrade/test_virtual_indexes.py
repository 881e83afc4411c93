"""Indexes on virtual columns are rebuilt when a release with corrected functions first opens the directory."""

from contextlib import closing, contextmanager

import apsw
import pytest

from fauna.errors import SqlError
from fauna.execute import engine
from fauna.session.client_info import ClientInfo
from fauna.session.instance import instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.upgrade.virtual_indexes import FUNCTIONS_REVISION, integrity_problems
from fauna.verification.broken_keys import find_broken_keys
from tests.unit.session.running import run_on


@contextmanager
def opened(path, shards):
    node = instance.Instance.open(path, Settings(shards=shards))
    session = Session(node, ClientInfo(connection_id=1, user="root", host="localhost", database=None))
    try:
        run_on(session, "CREATE DATABASE IF NOT EXISTS d")
        session.use("d")
        yield lambda text: list(run_on(session, text).rows)
        for shard in node.storage.shards:
            found = list(shard.autocommit_query("PRAGMA integrity_check", (), inline=False))
            assert found == [("ok",)]
    finally:
        session.close()
        node.close()


def write_with_faulty_locate(path, shards, *statements):
    """Run statements as an earlier release would, in which LOCATE returned the length of the text."""

    def configure(connection):
        engine.configure(connection)
        connection.create_scalar_function("f_locate", lambda part, text, collation: len(text), 3, deterministic=True)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(instance, "configure", configure)
        with opened(path, shards) as run:
            for statement in statements:
                run(statement)
    for file in path.glob("shard-*.db"):
        connection = apsw.Connection(str(file))
        connection.execute("PRAGMA user_version = 0")
        connection.close()


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("key", [", v INT AS (LOCATE('a', s)) VIRTUAL, KEY (v)", ", KEY ((LOCATE('a', s)))"])
def test_lookups_find_the_rows_by_their_corrected_values(tmp_path, shards, key):
    write_with_faulty_locate(
        tmp_path, shards,
        f"CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9){key})",
        "INSERT INTO t (id, s) VALUES (1, 'abc'), (2, 'ba'), (3, 'axxxx')",
    )  # fmt: skip
    column = "v" if "VIRTUAL" in key else "LOCATE('a', s)"
    with opened(tmp_path, shards) as run:
        assert run(f"SELECT id FROM t WHERE {column} = 1 ORDER BY id") == [(1,), (3,)]
        run("DELETE FROM t WHERE id = 1")


@pytest.mark.parametrize("shards", [1, 4])
def test_values_that_became_equal_are_kept_and_reported(tmp_path, shards, caplog):
    write_with_faulty_locate(
        tmp_path, shards,
        "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9), v INT AS (LOCATE('a', s)) VIRTUAL, UNIQUE KEY k (v)) SINGLE",
        "INSERT INTO t (id, s) VALUES (1, 'abc'), (2, 'ba'), (3, 'axxxx')",
    )  # fmt: skip
    with opened(tmp_path, shards) as run:
        assert "Run faunadb doctor" in caplog.text
        (broken,) = find_broken_keys(tmp_path, engine.configure, lambda *progress: None)
        assert (broken.kind, broken.rows) == ("duplicates", ("`id` = 1 AND `v` = 1", "`id` = 3 AND `v` = 1"))
        with pytest.raises(SqlError, match="Duplicate entry '2'"):
            run("INSERT INTO t (id, s) VALUES (4, 'xaxxxxx')")
        run("DELETE FROM t WHERE id = 3")


@pytest.mark.parametrize("kind", ["INT", "UUID"])
def test_a_value_that_ignore_accepted_is_not_damage(tmp_path, kind):
    with opened(tmp_path, 1) as run:
        run(f"CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9), v {kind} AS (s), KEY (v))")
        run("INSERT IGNORE INTO t (id, s) VALUES (1, 'junk')")
        assert [row[0] for row in run("CALL fauna.verify('t')")] == ["ok"]
        run("SET sql_mode = ''")
        run("DELETE FROM t")


def test_an_outdated_index_is_not_damage(tmp_path):
    table = "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9), KEY ((LOCATE('a', s))))"
    write_with_faulty_locate(tmp_path, 1, table, "INSERT INTO t VALUES (1, 'abc')")
    with closing(apsw.Connection(str(next(tmp_path.glob("shard-*.db"))))) as connection:
        engine.configure(connection)
        assert integrity_problems(connection) == []
        connection.execute(f"PRAGMA user_version = {FUNCTIONS_REVISION}")
        assert "missing from index" in integrity_problems(connection)[0]
