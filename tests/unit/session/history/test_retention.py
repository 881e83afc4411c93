"""Retention: the table option, what CALL fauna.prune() removes, and the history that remains."""

from __future__ import annotations

import json
import random
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import pytest

import fauna
from fauna import cli, database
from fauna.errors import SqlError, StartError
from fauna.execute.engine import configure
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.shard.sqlite.history.versions import Versions
from fauna.txn.retention import Pruner
from fauna.verification.verify import Request, verify
from tests.unit.session.history.moments import DAY_US, later, now
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask, run_on

pytestmark = pytest.mark.configurations("node")


@pytest.fixture(params=[1, 4])
def node(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Instance]:
    made = opened(tmp_path / "data", request.param)
    yield made
    made.close()


@pytest.fixture
def session(node: Instance) -> Session:
    made = connect(node)
    ask(made, "CREATE DATABASE shop")
    ask(made, "USE shop")
    return made


def pruned(session: Session) -> dict[str, int]:
    found: dict[str, int] = {}
    for _, schema, name, changes, _ in ask(session, "CALL fauna.prune()"):
        found[f"{schema}.{name}"] = found.get(f"{schema}.{name}", 0) + changes
    return found


def refused(session: Session, text: str) -> SqlError:
    with pytest.raises(SqlError) as problem:
        ask(session, text)
    return problem.value


# ── the option ──


def test_it_is_shown_and_can_be_changed(session: Session, node: Instance) -> None:
    def shown(table: str = "log") -> str:
        return str(ask(session, f"SHOW CREATE TABLE {table}")[0][1])

    def option(table: str = "log") -> object:
        return ask(session, f"SELECT create_options FROM information_schema.tables WHERE table_name = '{table}'")[0][0]

    ask(session, "CREATE TABLE log (id INT PRIMARY KEY) SYSTEM_VERSIONING_RETENTION = '90 DAYS' COMMENT = 'c'")
    assert "/*!999999 SYSTEM_VERSIONING_RETENTION='90 days' */" in shown()
    assert option() == "system_versioning_retention='90 days'"
    ask(session, shown().replace("`log`", "copy"))
    assert node.storage.catalog.relation("shop", "copy").retention == "90 days"  # type: ignore[union-attr]
    ask(session, "CREATE TABLE alike LIKE log")
    assert "RETENTION='90 days'" in shown("alike")
    ask(session, "ALTER TABLE log SYSTEM_VERSIONING_RETENTION '1 month'")
    assert "RETENTION='1 month'" in shown()
    ask(session, "ALTER TABLE log ADD COLUMN n INT, SYSTEM_VERSIONING_RETENTION='2 hours'")
    assert "RETENTION='2 hours'" in shown()
    ask(session, "ALTER TABLE log SYSTEM_VERSIONING_RETENTION = 'forever'")
    assert option() == "system_versioning_retention='forever'"  # whatever its database says
    ask(session, "ALTER TABLE log SYSTEM_VERSIONING_RETENTION = ''")
    assert "RETENTION" not in shown() and option() == ""
    ask(session, "CREATE TABLE keyed (id INT PRIMARY KEY) PARTITION BY KEY (id) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "DROP TABLE IF EXISTS again")
    ask(session, shown("keyed").replace("`keyed`", "again"))
    assert node.storage.catalog.relation("shop", "again").retention == "1 day"  # type: ignore[union-attr]


def test_what_is_no_retention_is_refused(session: Session) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY)")
    problem = refused(session, "ALTER TABLE log SYSTEM_VERSIONING_RETENTION = '90 moons'")
    assert problem.errno == 1231 and "90 moons" in problem.message
    assert refused(session, "CREATE TABLE other (id INT) SYSTEM_VERSIONING_RETENTION = '-1 day'").errno == 1231
    assert refused(session, "CREATE TEMPORARY TABLE tmp (id INT) SYSTEM_VERSIONING_RETENTION = '1 day'").errno == 1235
    assert refused(session, "CREATE TABLE other (id INT) SYSTEM_VERSIONING_RETENTION = 5").errno == 1064


def test_it_survives_a_restart(tmp_path: Path) -> None:
    node = opened(tmp_path / "data")
    session = connect(node)
    ask(session, "CREATE DATABASE shop")
    ask(session, "CREATE TABLE shop.log (id INT PRIMARY KEY) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO shop.log VALUES (1)")
    later(node, 2)
    assert pruned(session) == {"shop.log": 1}
    [(kept,)] = {
        (shard.pruning.kept_from(node.storage.catalog.relation("shop", "log").physical),) for shard in node.storage.shards
    }  # type: ignore[union-attr]
    node.close()
    node = opened(tmp_path / "data")
    table = node.storage.catalog.relation("shop", "log")
    assert table.retention == "1 day" and node.storage.shards[0].pruning.kept_from(table.physical) == kept  # type: ignore[union-attr]
    node.close()


def test_rebuilt_versions_name_no_other_rows_author(tmp_path: Path) -> None:
    node = opened(tmp_path / "data")
    session = connect(node)
    ask(session, "CREATE DATABASE shop")
    ask(session, "CREATE TABLE shop.log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
    for key in (1, 2):
        ask(session, f"INSERT INTO shop.log VALUES ({key}, 0)")
    later(node, 2)
    assert pruned(session) == {"shop.log": 2}
    ask(session, "UPDATE shop.log SET n = 1")
    node.close()
    for file in (tmp_path / "data").glob("*.history.db*"):
        file.unlink()
    node = opened(tmp_path / "data")
    latest, oldest = ask(connect(node), "CALL fauna.history('shop.log', 1)")
    node.close()
    assert all(latest[3:5]) and oldest[3:5] == ("", "")


# ── pruning ──


def test_only_what_is_older_goes_and_the_present_stays(session: Session, node: Instance) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '30 days'")
    ask(session, "CREATE TABLE kept (id INT PRIMARY KEY, n INT)")
    for table in ("log", "kept"):
        ask(session, f"INSERT INTO {table} VALUES (1, 1), (2, 1), (3, 1), (4, 1)")
        ask(session, f"UPDATE {table} SET n = 2")
    early = now(session)
    later(node, 29)
    assert pruned(session) == {}
    later(node, 31)
    assert pruned(session) == {"shop.log": 8}
    assert pruned(session) == {}
    assert len(ask(session, "SELECT * FROM log WHERE n = 2")) == 4
    ask(session, "UPDATE log SET n = 3 WHERE id < 3")
    assert ask(session, f"SELECT SUM(n) FROM log FOR SYSTEM_TIME AS OF '{early}'") == [(8,)]
    assert ask(session, "SELECT SUM(n) FROM log FOR SYSTEM_TIME AS OF NOW(6)") == [(10,)]
    assert len(ask(session, "SELECT * FROM kept FOR SYSTEM_TIME ALL")) == 8
    assert len(ask(session, "SELECT * FROM log FOR SYSTEM_TIME ALL")) == 6


def test_the_past_before_the_limit_is_error_1525_also_in_a_plan_that_is_there(session: Session, node: Instance) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO log VALUES (1, 1), (2, 1), (3, 1), (4, 1)")
    early = now(session)
    query = "SELECT SUM(n) FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{}'"
    assert ask(session, query.format(early)) == [(4,)]
    ask(session, "UPDATE log SET n = 2")
    late = now(session)
    later(node, 2)
    pruned(session)
    for _ in range(2):
        problem = refused(session, query.format(early))
        assert problem.errno == 1525 and "is kept only from" in problem.message
        assert ask(session, query.format(late)) == [(8,)]
    assert refused(session, f"SELECT * FROM log FOR SYSTEM_TIME AS OF '{early}' WHERE id = 1").errno == 1525
    assert refused(session, f"FLASHBACK TABLE log TO TIMESTAMP '{early}'").errno == 1525
    ask(session, f"SET system_versioning_asof = '{early}'")
    assert refused(session, "SELECT * FROM log").errno == 1525


def test_a_dropped_table_keeps_its_changes_as_long_as_it_said(session: Session, node: Instance) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '10 days'")
    ask(session, "CREATE TABLE kept (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '10 days'")
    ask(session, "ALTER TABLE kept SYSTEM_VERSIONING_RETENTION = 'forever'")
    for table in ("log", "kept"):
        ask(session, f"INSERT INTO {table} VALUES (1, 1), (2, 1), (3, 1), (4, 1)")
    early = now(session)
    for table in ("log", "kept"):
        ask(session, f"DROP TABLE {table}")
    later(node, 9)
    assert pruned(session) == {}
    assert ask(session, f"SELECT COUNT(*) FROM log FOR SYSTEM_TIME AS OF '{early}'") == [(4,)]
    later(node, 11)
    assert pruned(session) == {"shop.log": 4}
    assert ask(session, f"SELECT COUNT(*) FROM kept FOR SYSTEM_TIME AS OF '{early}'") == [(4,)]
    assert pruned(session) == {}


ENDINGS = ["TRUNCATE log", "ALTER TABLE log FORCE", "ALTER TABLE log MODIFY v VARCHAR(255) HASHED"]


def findings(node: Instance, tmp_path: Path, days: int) -> list[Any]:
    then_us = node.storage.clock.now_us() + days * DAY_US
    node.close()
    return verify(tmp_path / "data", configure, Request(now_us=then_us)).findings


@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("is_dropped", [False, True])
@pytest.mark.parametrize(("before", "after"), [("1 day", "1 day"), ("forever", "1 day"), ("1 day", "forever")])
def test_the_latest_retention_applies_to_the_history_before_a_copy(session, node, tmp_path, ending, is_dropped, before, after):
    ask(session, f"CREATE TABLE log (id INT PRIMARY KEY, v VARCHAR(20)) SYSTEM_VERSIONING_RETENTION = '{before}'")
    ask(session, "INSERT INTO log VALUES (1, 'plain'), (2, 'plain'), (3, 'plain')")
    as_of = f"SELECT COUNT(*) FROM log FOR SYSTEM_TIME AS OF '{now(session)}'"
    ask(session, ending)
    ask(session, f"ALTER TABLE log SYSTEM_VERSIONING_RETENTION = '{after}'")
    ask(session, "DROP TABLE log" if is_dropped else "DELETE FROM log")
    later(node, 2)
    assert bool(pruned(session)) == (after != "forever")
    if after == "forever":
        assert ask(session, as_of) == [(3,)]
    else:
        assert refused(session, as_of).errno == 1525
        assert refused(session, "CALL fauna.history('log', 1)").errno == 1032
        assert findings(node, tmp_path, 0)
    assert findings(node, tmp_path, 2) == []


@pytest.mark.parametrize("endings", [["TRUNCATE log"], ["ALTER TABLE log MODIFY v INT", "TRUNCATE log", "ALTER TABLE log FORCE"]])
@pytest.mark.parametrize(("before", "after"), [("forever", "1 day"), ("1 day", "forever")])
def test_history_continues_where_an_older_release_recorded_no_origin(session, node, tmp_path, endings, before, after):
    ask(session, f"CREATE TABLE log (id INT PRIMARY KEY, v VARCHAR(20)) SYSTEM_VERSIONING_RETENTION = '{before}'")
    ask(session, "INSERT INTO log VALUES (1, '1'), (2, '2')")
    ask(session, "DELETE FROM log")
    with pytest.MonkeyPatch.context() as patch:
        for module in ("drop", "sqlite.rebuild", "sqlite.shadows"):
            patch.setattr(f"fauna.ddl.{module}.lineage", lambda table: 0)
        for ending in endings:
            ask(session, ending)
    assert node.storage.catalog.relation("shop", "log").origin == 0
    ask(session, "TRUNCATE log")
    ask(session, f"ALTER TABLE log SYSTEM_VERSIONING_RETENTION = '{after}'")
    versions = "SELECT id FROM log FOR SYSTEM_TIME ALL ORDER BY id"
    assert ask(session, versions) == [(1,), (2,)]
    assert len(ask(session, "CALL fauna.history('log', 2)")) == 2
    later(node, 2)
    assert pruned(session) == ({} if after == "forever" else {"shop.log": 4})
    assert ask(session, versions) == ([(1,), (2,)] if after == "forever" else [])
    assert findings(node, tmp_path, 2) == []


def test_the_last_rows_of_a_table_expire_although_their_changes_were_pruned_earlier(session, node, tmp_path):
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO log VALUES (1), (2), (3)")
    later(node, 2)
    assert pruned(session) == {"shop.log": 3}
    ask(session, "TRUNCATE log")
    for days, versions in ((0.5, 3), (2, 0)):
        later(node, days)
        assert pruned(session) == {}
        assert ask(session, "SELECT COUNT(*) FROM log FOR SYSTEM_TIME ALL") == [(versions,)]
    assert findings(node, tmp_path, 2) == []


def test_what_alter_has_copied_follows_too(session: Session, node: Instance) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT, w INT) SYSTEM_VERSIONING_RETENTION = '10 days'")
    ask(session, "INSERT INTO log VALUES (1, 1, 1), (2, 1, 1), (3, 1, 1)")
    ask(session, "ALTER TABLE log DROP COLUMN w")
    ask(session, "TRUNCATE TABLE log")
    ask(session, "RENAME TABLE log TO diary")
    ask(session, "INSERT INTO diary VALUES (7, 7)")
    later(node, 20)
    assert sum(pruned(session).values()) == 7  # three rows, three copied, one that is there
    assert ask(session, "SELECT * FROM diary") == [(7, 7)]


def test_checkpoints_and_proofs_hold(session: Session, node: Instance) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO log VALUES (1, 1), (2, 1)")
    [(first,)] = ask(session, "CALL fauna.checkpoint()")
    later(node, 2)
    assert pruned(session) == {"shop.log": 2}
    ask(session, "INSERT INTO log VALUES (3, 1)")
    [(consistency,)] = ask(session, f"CALL fauna.consistency('{first}')")
    assert len(json.loads(consistency)["shards"]) == len(node.storage.shards)
    height = node.storage.shards[0].height
    [(proof,)] = ask(session, f"CALL fauna.proof({height})")
    assert json.loads(proof)["height"] == height


def test_verification_finds_nothing_and_says_what_is_pruned(tmp_path: Path) -> None:
    node = opened(tmp_path / "data", 2)
    session = connect(node)
    ask(session, "CREATE DATABASE shop")
    ask(session, "USE shop")
    for table in ("log", "gone"):
        ask(session, f"CREATE TABLE {table} (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
        ask(session, f"INSERT INTO {table} VALUES (1, 1), (2, 1), (3, 1), (4, 1)")
    later(node, 2)
    assert pruned(session) == {"shop.log": 4, "shop.gone": 4}
    ask(session, "UPDATE log SET n = n + 1 WHERE id < 3")
    ask(session, "DROP TABLE gone")
    ask(session, "SELECT * FROM log FOR SYSTEM_TIME ALL")
    then_us = node.storage.clock.now_us() + 2 * DAY_US
    node.close()
    report = verify(tmp_path / "data", configure, Request(now_us=then_us))
    assert not report.findings
    assert sum("pruned" in note and "shop.log" in note for note in report.notes) == 2


def test_verification_finds_what_is_pruned_before_its_time(tmp_path: Path) -> None:
    """An attacker prunes changes consistently, but earlier than the table's retention allows."""
    node = opened(tmp_path / "data", 2)
    session = connect(node)
    ask(session, "CREATE DATABASE shop")
    for table, retention in (("log", "1 day"), ("long", "1 year")):
        ask(session, f"CREATE TABLE shop.{table} (id INT PRIMARY KEY) SYSTEM_VERSIONING_RETENTION = '{retention}'")
        ask(session, f"INSERT INTO shop.{table} VALUES (1), (2), (3), (4)")
    later(node, 400)
    assert pruned(session) == {"shop.log": 4, "shop.long": 4}
    now_us = node.storage.clock.now_us()
    node.close()
    for days, found in ((401, set()), (100, {"shop.long"}), (0, {"shop.log", "shop.long"})):
        report = verify(tmp_path / "data", configure, Request(now_us=now_us + days * DAY_US))
        assert {finding.table for finding in report.findings} == found, days
        assert all("the table's retention keeps" in finding.what for finding in report.findings)


def test_without_a_chain_there_is_nothing_to_prune(tmp_path: Path) -> None:
    node = Instance.open(tmp_path / "data", Settings(data=tmp_path / "data", chain=False))
    session = connect(node)
    assert refused(session, "CALL fauna.prune()").errno == 1235
    node.close()


def test_the_thread_prunes_by_itself_and_ends_when_told_to(session: Session, node: Instance) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO log VALUES (1, 1), (2, 1)")
    later(node, 2)
    retention = node.chain.retention
    assert retention is not None
    happened = threading.Event()
    prune = retention.prune

    def noted(**options: object) -> object:
        found = prune(**options)  # type: ignore[arg-type]
        if found:
            happened.set()
        return found

    retention.prune = noted  # type: ignore[method-assign,assignment]
    pruner = Pruner(retention, 0.01, lambda: True)
    assert happened.wait(30)
    pruner.close()
    assert pruned(session) == {}


def test_no_versions_are_kept_for_tables_that_keep_everything(session: Session, node: Instance) -> None:
    """Row versions cost as much as the writes themselves."""
    retention, [first, *_] = node.chain.retention, node.storage.shards
    assert retention is not None
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT)")
    ask(session, "CREATE TABLE diary (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO diary VALUES (1, 1)")
    ask(session, "DROP TABLE log")
    assert retention.prune() == []
    assert not first.past.is_asked


def test_the_thread_prunes_a_table_that_ended_before_it_came(tmp_path: Path) -> None:
    node = opened(tmp_path / "data", 1)
    session = connect(node)
    for text in (
        "CREATE DATABASE shop",
        "CREATE TABLE shop.log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'",
        "INSERT INTO shop.log VALUES (1, 1), (2, 1)",
        "DROP TABLE shop.log",
    ):
        ask(session, text)
    session.close()
    node.close()
    node = opened(tmp_path / "data", 1)
    later(node, 2)
    assert [(table.name, table.changes) for table in node.chain.retention.prune()] == [("log", 2)]
    node.close()


def test_pruning_is_stopped_with_an_error(session: Session, node: Instance) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO log VALUES (1, 1), (2, 1)")
    later(node, 2)
    ask(session, "SET max_statement_time = 0.000001")
    assert refused(session, "CALL fauna.prune()").errno == 1969
    ask(session, "SET max_statement_time = 0")
    assert pruned(session) == {"shop.log": 2}


# ── databases and the server ──

PERIODS = {"": None, "forever": 1_000, "1 day": 1, "3 days": 3}


@dataclass
class Modelled:
    name: str
    database: list[str]  # its name and its period; shared by its tables, and kept after a drop
    period: str
    changes: int = 0


@pytest.mark.parametrize("seed", range(4))
def test_the_nearest_period_applies_also_after_a_drop(session: Session, node: Instance, tmp_path: Path, seed: int) -> None:
    dice, server = random.Random(seed), ""
    databases = {name: [name, ""] for name in ("a", "b")}
    tables: list[Modelled] = []
    live: list[Modelled] = []
    for name in databases:
        ask(session, f"CREATE DATABASE {name}")
    for step in range(70):
        period, database = dice.choice(["", *PERIODS]), dice.choice(list(databases.values()))
        option, action = f"SYSTEM_VERSIONING_RETENTION = '{period}'", dice.randrange(12) if live else 0
        table = dice.choice(live) if live else None
        named = table and f"{table.database[0]}.{table.name}"
        if action < 3:
            ask(session, f"CREATE TABLE {database[0]}.t{step} (id INT PRIMARY KEY) {option}")
            ask(session, f"INSERT INTO {database[0]}.t{step} VALUES (0)")
            tables.append(Modelled(f"t{step}", database, period, 1))
            live.append(tables[-1])
        elif action == 3:
            ask(session, f"ALTER TABLE {named} {option}")
            table.period = period
        elif action in (4, 5):
            ask(session, f"ALTER DATABASE {database[0]} {option}")
            database[1] = period
        elif action == 6:
            ask(session, f"SET GLOBAL history_retention = '{period}'")
            server = period
        elif action == 7:
            ask(session, f"RENAME TABLE {named} TO {database[0]}.t{step}")
            table.name, table.database = f"t{step}", database
        elif action == 8:
            ask(session, f"TRUNCATE {named}")
        elif action == 9:
            ask(session, f"DROP TABLE {named}")
            live.remove(table)
        elif action == 10 and dice.random() < 0.5:
            for text in dice.choice([["CREATE OR REPLACE DATABASE {} {}"], ["DROP DATABASE {}", "CREATE DATABASE {} {}"]]):
                ask(session, text.format(database[0], option))
            live = [each for each in live if each.database is not database]
            databases[database[0]] = [database[0], period]
        else:
            ask(session, f"INSERT INTO {named} VALUES ({step})")
            table.changes += 1
    periods = {each.name: each.period or each.database[1] or server or "forever" for each in tables}
    assert ask(session, "SELECT @@history_retention") == [(server or "forever",)]
    assert sorted(ask(session, "SELECT `database`, `table`, dropped, retention, changes FROM fauna.history_usage")) == sorted(
        (each.database[0], each.name, each not in live, periods[each.name], each.changes) for each in tables
    )
    later(node, 2)
    assert pruned(session) == {
        f"{each.database[0]}.{each.name}": each.changes for each in tables if periods[each.name] == "1 day"
    }
    assert verify(tmp_path / "data", configure, Request(now_us=node.storage.clock.now_us() + 2 * DAY_US + 10**7)).findings == []
    if "1 day" in periods.values():
        assert "were pruned" in verify(tmp_path / "data", configure, Request()).findings[0].what


def test_the_periods_of_a_database_and_the_server_are_stored(tmp_path: Path) -> None:
    def shown(**settings: str) -> list[Any]:
        with database.connect(path=tmp_path, settings=Settings(**settings)) as db:
            db.execute("CREATE DATABASE IF NOT EXISTS shop SYSTEM_VERSIONING_RETENTION '2 WEEKS'")
            return [db.query(text)[0][1] for text in ("SHOW CREATE DATABASE shop", "SHOW VARIABLES LIKE 'history_retention'")]

    definition, retention = shown(history_retention="30 Days")
    assert definition.endswith("/*!999999 SYSTEM_VERSIONING_RETENTION='2 weeks' */") and retention == "30 days"
    assert shown() == [definition, "30 days"]
    with pytest.raises(StartError, match="soon"):
        shown(history_retention="soon")
    assert shown(history_retention="forever") == [definition, "forever"]
    with database.connect(path=":memory:") as db:
        db.execute(definition)
        assert db.query("SHOW CREATE DATABASE shop")[0][1] == definition
        for text, errno in (("SET GLOBAL history_retention = 5", 1231), ("SET history_retention = '1 day'", 1229)):
            with pytest.raises(fauna.Error) as problem:
                db.execute(text)
            assert problem.value.errno == errno


# ── compaction ──


@pytest.mark.parametrize("kind", ["new", "without a page map", "encrypted, without a page map"])
def test_compaction_shrinks_the_files_beside_writers(tmp_path: Path, kind: str, capsys: pytest.CaptureFixture[str]) -> None:
    data, key = tmp_path / "data", {"encrypt_key": "5a" * 32} if "encrypted" in kind else {}
    with database.connect(path=data, database="shop", **key) as db:
        db.execute("CREATE TABLE blobs (id INT PRIMARY KEY, v BLOB) SYSTEM_VERSIONING_RETENTION = '1 second'")
        db.execute("CREATE TABLE kept (n INT, note TEXT, KEY (n), FULLTEXT (note))")
        if kind != "new":
            file = db._link._place.session.storage.shards[0].file
            with file.held():
                file.handle.execute("PRAGMA auto_vacuum = NONE; VACUUM")
        db.execute_many("INSERT INTO blobs VALUES (%s, RANDOM_BYTES(1000))", [(n,) for n in range(6_000)])
        db.execute("INSERT INTO kept VALUES (-1, 'first words')")
        before = db.query("SELECT NOW(6)").scalar()
        db.execute("DELETE FROM blobs WHERE id >= 10")
        time.sleep(1.1)
        with database.connect(path=data, database="shop", **key) as reader, reader.transaction() as snapshot:
            assert snapshot.query("SELECT COUNT(*) FROM kept").scalar() == 1
            done, written = threading.Event(), []

            def write() -> None:
                with database.connect(path=data, database="shop", **key) as writer:
                    while not done.wait(0.002):
                        written.append(writer.execute("INSERT INTO kept VALUES (%s, 'later words')", (len(written),)))

            with ThreadPoolExecutor() as pool:
                writing = pool.submit(write)
                try:
                    [(_, bytes_before, bytes_after)] = db.query("CALL fauna.compact()")
                finally:
                    done.set()
                writing.result()
            assert snapshot.query("SELECT COUNT(*) FROM kept").scalar() == 1
        assert bytes_before > 15_000_000 and bytes_after < 2_500_000
        assert db.query("SELECT COUNT(*) FROM kept WHERE MATCH (note) AGAINST ('words')").scalar() == len(written) + 1
        assert db.as_of(before).query("SELECT n FROM kept") == [(-1,)]
        assert {row[0] for row in db.query("CALL fauna.verify()")} == {"ok", "note"}
    if not key:
        assert cli.main(["compact", "--data", str(data), "--json"]) == 0
        assert json.loads(capsys.readouterr().out)["shards"][0]["bytes_after"] < 1_500_000


@pytest.mark.parametrize(
    "later_ddl", ["DO 0", "ALTER TABLE t ADD c INT DEFAULT 1", "ALTER TABLE t ADD UNIQUE (n, id)", "TRUNCATE t"]
)
def test_compaction_cuts_a_pruned_table_s_index_back(session: Session, node: Instance, tmp_path: Path, later_ddl: str) -> None:
    usage, versions = "SELECT bytes FROM fauna.history_usage", "SELECT id, n, row_end FROM t FOR SYSTEM_TIME ALL ORDER BY 1, 3"
    ask(session, "CREATE TABLE t (id INT PRIMARY KEY, n INT, v BLOB) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO t SELECT seq, 0, REPEAT('x', 9000) FROM seq_1_to_5")
    retention = node.chain.retention
    later(node, 2)
    assert pruned(session) == {"shop.t": 5}
    node.chain.retention = retention
    for text in [*["UPDATE t SET n = n + 1"] * 60, "DELETE FROM t WHERE id = 2", later_ddl, "UPDATE t SET n = -1"]:
        ask(session, text)
    expected = ask(session, versions)
    assert ask(session, usage)[0][0] > 2_500_000
    ask(session, "CALL fauna.compact()")
    assert ask(session, usage)[0][0] < 400_000
    request = Request(now_us=node.storage.clock.now_us() + 3 * DAY_US)
    assert verify(tmp_path / "data", configure, request).findings == []
    assert ask(session, versions) == expected and verify(tmp_path / "data", configure, request).findings == []


def test_pruning_holds_only_a_part_of_the_expired_versions_at_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    sizes, forget = [], Versions.forget
    monkeypatch.setattr("fauna.shard.sqlite.chain.pruning._ROUND_BYTES", 1 << 20)
    monkeypatch.setattr(
        Versions, "forget", lambda self, *given, **more: (sizes.append(self.file.used_bytes()), forget(self, *given, **more))
    )
    with closing(opened(tmp_path / "data", 1)) as node:
        session = connect(node)
        ask(session, "CREATE DATABASE shop SYSTEM_VERSIONING_RETENTION = '1 day'")
        ask(session, "CREATE TABLE shop.t (id INT PRIMARY KEY, n INT, v BLOB) SELECT 1 id, 0 n, REPEAT('x', 8000) v")
        for _ in range(1_000):
            ask(session, "UPDATE shop.t SET n = n + 1")
        later(node, 2)
        assert pruned(session) == {"shop.t": 1_001}
    assert max(sizes) < 2_000_000


# ── a reader that is admitted just before the horizon moves ──


class Overtaken:
    """The past of a node, in which pruning comes between the moment a reader is let in and the moment its rows are open."""

    def __init__(self, node: Instance, prune: Callable[[], object]) -> None:
        assert node.past is not None
        self._real = node.past
        self._prune = prune
        self.overtaken = 0

    def check_kept(self, table_id: int, time_us: int) -> None:
        self._real.check_kept(table_id, time_us)
        if not self.overtaken:
            self.overtaken += 1
            self._prune()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)


# CREATE TABLE … AS SELECT and FLASHBACK have all write locks before they ask, which pruning would have to wait for.
READERS = (
    "SELECT id, n FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{}'",
    "SELECT SUM(n) FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{}'",
    "SELECT * FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{}' WHERE id = 2",
    "SELECT COUNT(*) FROM log AS l JOIN log FOR SYSTEM_TIME AS OF TIMESTAMP '{}' AS p ON l.id = p.id",
    "SELECT n, (SELECT COUNT(*) FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{}' AS p WHERE p.n < l.n) FROM log AS l",
    "INSERT INTO copy SELECT id + 10, n FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{}'",
    "UPDATE copy SET n = (SELECT SUM(n) FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{}')",
    "DELETE FROM copy WHERE id NOT IN (SELECT id FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{}')",
)


@pytest.mark.parametrize("known", [False, True], ids=["bound", "kept plan"])
@pytest.mark.parametrize("transaction", [False, True], ids=["alone", "in a transaction"])
@pytest.mark.parametrize("reader", READERS)
def test_who_is_overtaken_by_pruning_is_told_so(
    session: Session, node: Instance, reader: str, transaction: bool, known: bool
) -> None:
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "CREATE TABLE copy (id INT PRIMARY KEY, n INT)")
    for table in ("log", "copy"):
        ask(session, f"INSERT INTO {table} VALUES (1, 1), (2, 1), (3, 1), (4, 1)")
    early = now(session)
    for n in range(2, 4):
        ask(session, f"UPDATE log SET n = {n}")
    text = reader.format(early)
    if known and not transaction and reader.startswith("SELECT"):
        assert ask(session, text)
    other = connect(node)
    later(node, 2)
    if transaction:
        ask(session, "START TRANSACTION")
    overtaken = Overtaken(node, lambda: ask(other, "CALL fauna.prune()"))
    node.chain.past = cast(Any, overtaken)
    problem = refused(session, text)
    assert overtaken.overtaken == 1
    assert problem.errno == 1525, problem
    if transaction:
        ask(session, "COMMIT")
    assert ask(session, "SELECT * FROM copy ORDER BY id") == [(1, 1), (2, 1), (3, 1), (4, 1)]
    assert ask(session, "SELECT SUM(n) FROM log") == [(12,)]
    assert ask(session, "SELECT 1") == [(1,)]


def test_rows_that_are_open_are_complete_though_pruning_comes(session: Session, node: Instance) -> None:
    """More than are fetched at once."""
    ask(session, "CREATE TABLE log (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 day'")
    ask(session, "INSERT INTO log VALUES " + ", ".join(f"({i}, 1)" for i in range(4000)))
    early = now(session)
    ask(session, "UPDATE log SET n = 2")
    later(node, 2)
    result = run_on(session, f"SELECT id FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{early}'")
    found = [next(iter(result.rows))]
    assert pruned(connect(node)) == {"shop.log": 8000}
    found += result.rows
    assert sorted(found) == [(i,) for i in range(4000)]
    assert refused(session, f"SELECT id FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{early}'").errno == 1525
