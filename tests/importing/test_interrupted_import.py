"""An import that is stopped leaves things as they were."""

from __future__ import annotations

import signal
from contextlib import closing
from functools import partial
from pathlib import Path

import apsw
import pytest

from fauna import database
from fauna.cli import main
from fauna.database import open_link
from fauna.importing.table import TableOptions, import_table
from fauna.link.exceptions import InterfaceError
from fauna.progress import Progress
from tests.harness import Server


def databases(path: Path) -> list[str]:
    with database.connect(path=path) as db:
        return [row[0] for row in db.query("SHOW DATABASES WHERE `Database` NOT IN ('information_schema', 'mysql', 'fauna')")]


def made(directory: Path, kind: str) -> Path:
    if kind == "csv":
        text = "id,v\n" + "".join(f"{number},x\n" for number in range(20_000))
    elif kind == "sql":
        text = "CREATE TABLE t (id INT);\n" + "".join(f"INSERT INTO t VALUES ({number});\n" for number in range(50))
    else:
        connection = apsw.Connection(str(directory / "t.db"))
        connection.execute("CREATE TABLE t (id INTEGER); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) "
                           "INSERT INTO t SELECT i FROM n")  # fmt: skip
        connection.close()
        return directory / "t.db"
    (directory / f"t.{kind}").write_text(text)
    return directory / f"t.{kind}"


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.parametrize("kind", ["csv", "sql", "db"])
def test_stopped(
    kind: str, number: signal.Signals, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The signal comes when some rows have been written."""
    monkeypatch.setattr(Progress, "__call__", lambda self, done, what: signal.raise_signal(number) if done > 0 else None)
    into = "new.t" if kind == "csv" else "new"
    assert main(["import", str(made(tmp_path, kind)), "--path", str(tmp_path / "data"), "--into", into]) == 130
    assert "undoing the import" in capsys.readouterr().err and databases(tmp_path / "data") == []


def test_a_server_is_not_read_to_its_end(mariadb_server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    uri = f"mysql://root:{mariadb_server.password}@{mariadb_server.host}:{mariadb_server.port}/"
    with database.connect(uri=uri) as db:
        db.execute("CREATE DATABASE large")
        try:
            db.execute("USE large")
            db.execute("CREATE TABLE t AS SELECT seq AS id, REPEAT('x', 500) AS v FROM seq_1_to_100000")
            monkeypatch.setattr(Progress, "__call__", lambda self, done, what: signal.raise_signal(signal.SIGINT))
            assert main(["import", f"{uri}large", "--path", str(tmp_path / "data")]) == 130
        finally:
            db.execute("DROP DATABASE large")
    assert databases(tmp_path / "data") == []


def test_after_one_that_was_killed(tmp_path: Path) -> None:
    with database.connect(path=tmp_path / "data", database="shop") as db:
        db.execute("CREATE TABLE `t~importing` (old INT)")
    assert main(["import", str(made(tmp_path, "csv")), "--path", str(tmp_path / "data"), "--into", "shop.t"]) == 0
    with database.connect(path=tmp_path / "data", database="shop") as db:
        assert [row[0] for row in db.query("SHOW TABLES")] == ["t"] and db.query("SELECT COUNT(*) FROM t")[0][0] == 20_000


@pytest.mark.parametrize(("first", "second"), [("t", "t"), ("x" * 58 + "_a", "x" * 58 + "_b")], ids=["same", "similar"])
def test_an_import_beside_another(tmp_path: Path, first: str, second: str) -> None:
    path, outcomes = made(tmp_path, "csv"), []
    opened = partial(open_link, None, tmp_path / "data", {}, None, None, {})
    with database.connect(path=tmp_path / "data") as db, closing(opened()) as one, closing(opened()) as other:

        def meanwhile(done: float, what: str) -> None:
            if done and not outcomes:
                try:
                    outcomes.append(import_table(other, path, "f", ("shop", second), TableOptions(), lambda *_: None))
                except InterfaceError as problem:
                    outcomes.append(problem)

        import_table(one, path, "f", ("shop", first), TableOptions(), meanwhile)
        assert isinstance(outcomes[0], InterfaceError) == (first == second)
        counts = {name: db.query(f"SELECT COUNT(*) FROM shop.{name}").scalar() for (name,) in db.query("SHOW TABLES FROM shop")}
        assert counts == dict.fromkeys((first, second), 20_000)
