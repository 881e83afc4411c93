"""Definitions that a cluster's MariaDB servers print or accept differently from a single server."""

from __future__ import annotations

from fauna.cli import main
from tests.importing.sources import uri


def test_regexp_as_mysql_prints_it(group, tmp_path) -> None:
    path = tmp_path / "t.sql"
    path.write_text(
        "CREATE TABLE `t` (\n  `s` text,\n  `i` int GENERATED ALWAYS AS (regexp_like(`s`,_utf8mb4'^a')) VIRTUAL\n);\n"
        "INSERT INTO t (s) VALUES ('ab'), ('ba');\n"
    )
    assert main(["import", str(path), "--uri", uri(group.node), "--into", "relay"]) == 0
    assert group.node.query("SELECT i FROM relay.t ORDER BY s") == ((1,), (0,))


def test_a_check_with_a_function_that_mariadb_lacks(group, tmp_path, capsys) -> None:
    path = tmp_path / "t.sql"
    path.write_text(
        "CREATE TABLE `t` (\n  `s` text,\n  CONSTRAINT `kept` CHECK (`s` <> 'regexp_like('),\n"
        "  CONSTRAINT `lost` CHECK (regexp_like(`s`,_utf8mb4'^a',_utf8mb4'c'))\n);\n"
    )
    assert main(["import", str(path), "--uri", uri(group.node), "--into", "relay"]) == 0
    assert "the check `lost`" in capsys.readouterr().err
    assert "`kept`" in group.node.query("SHOW CREATE TABLE relay.t")[0][1]
