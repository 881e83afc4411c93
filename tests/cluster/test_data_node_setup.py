"""The setup of a data node's MariaDB server."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from fauna.cluster.mariadb.process import Place, ServerProcess
from fauna.cluster.mariadb.server import Server
from fauna.cluster.mariadb.settings import RESET
from tests.cluster.replica_group import NEEDS_PROGRAMS, free_port


# The installation of a data node's empty MariaDB server.
@pytest.mark.long
@pytest.mark.skipif(shutil.which("mariadb-install-db") is None, reason="MariaDB is not installed")
def test_a_failed_installation_is_replaced(tmp_path: Path) -> None:
    process = ServerProcess(Place(tmp_path / "node", "127.0.0.1", 0, 1, True, None))
    (process.place.data / "mysql").mkdir(parents=True)
    for name in ("incomplete", "ibdata1", "mysql/user.frm"):
        (process.place.data / name).write_text("damaged")
    process.install()
    assert process.is_installed and (process.place.data / "mysql" / "global_priv.frm").exists()


@NEEDS_PROGRAMS
def test_they_are_reset_with_a_warning(tmp_path, caplog):
    """A data node's mariadb.cnf cannot change what a passed-through statement means."""
    values = {"lc_messages": "de_DE", "lc_time_names": "de_DE", "default_regex_flags": "DOTALL", "sql_mode": "ANSI"}
    values |= {"old_mode": "ZERO_DATE_TIME_CAST", "max_statement_time": "77", "div_precision_increment": "8"}
    values |= {"innodb_ft_server_stopword_table": "d/t"}
    lines = [f"loose-{name}={values.get(name, 1)}" for name in RESET]
    lines += ["default-time-zone=+05:00", "sort_buffer_size=1M", "big_tables=0"]
    (tmp_path / "mariadb.cnf").write_text("\n".join(["[mariadb]", *lines]))
    server = Server(Place(tmp_path, "127.0.0.1", free_port(), 1, acknowledges=True, certificates=None))
    server.process.install()
    try:
        server.start(is_primary=True)
        [row] = server.sql.run("SELECT @@group_concat_max_len AS a, @@div_precision_increment AS b, @@sort_buffer_size AS c")
        assert [int(value) for value in row.values()] == [1 << 20, 4, 1 << 20]
    finally:
        server.process.kill()
        shutil.rmtree(tmp_path / "mariadb")
    assert caplog.text.count("is ignored on a data node") == len(RESET) + 1
    assert caplog.text.count("is not tested with") == caplog.text.count("is not tested with big_tables") == 1
