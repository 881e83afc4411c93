"""An operator's MariaDB settings: those that would endanger data are refused by name, in any spelling."""

from __future__ import annotations

import io
import shutil
from contextlib import nullcontext
from pathlib import Path

import pytest

from fauna.cli.serve import ignored_by_query_node
from fauna.cluster.mariadb.clone import CopyFailed, missing_tables, pieces, replace_with
from fauna.cluster.mariadb.process import Place, ServerProcess
from fauna.cluster.mariadb.run_as import RunAs
from fauna.cluster.mariadb.settings import DEFAULTS, SAFE, defaults, differences, must_be_safe, must_be_understood
from fauna.errors import StartError
from fauna.settings import Settings


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("sync_binlog = 0", "sync_binlog"),
        ("innodb_rollback_on_timeout", "innodb_rollback_on_timeout"),
        ("innodb_flush_method=nosync", "innodb_flush_method"),
        ("init_connect=DO 1", "init_connect"),
        ("sync-binlog=100", "sync_binlog"),
        ("loose-sync-binlog=0", "sync_binlog"),
        ("innodb_flush_log_at_trx_commit=2 # faster", "innodb_flush_log_at_trx_commit"),
        ("innodb-flush-log-at=2", "innodb_flush_log_at_trx_commit"),
        ("skip-innodb-doublewrite", "innodb_doublewrite"),
        ("skip-log-bin", "log_bin"),
        ("binlog_format=STATEMENT", "binlog_format"),
        ("rpl_semi_sync_master_timeout=10000", "rpl_semi_sync_master_timeout"),
        ("binlog-ignore-db=logs", "binlog_ignore_db"),
        ("replicate_wild_ignore_table=a.%", "replicate_wild_ignore_table"),
        ("binlog_storage_engine=innodb", "binlog_storage_engine"),
        ("skip-grant-tables", "grant_tables"),
        ("port=3306", "port"),
        ("server-id=7", "server_id"),
        ("!include /etc/mysql/my.cnf", "!include"),
    ],
)
def test_what_endangers_data_is_refused_by_name(tmp_path: Path, line: str, named: str) -> None:
    file = tmp_path / "mariadb.cnf"
    file.write_text(f"[mysqld]\ninnodb_buffer_pool_size=1G\n{line}\n")
    with pytest.raises(StartError, match=named):
        must_be_safe(file)


def test_sizes_and_our_own_values_are_taken(tmp_path: Path) -> None:
    file = tmp_path / "mariadb.cnf"
    file.write_text(
        "# ours\n[client]\nport=1\n[mariadb-10.11]\ninnodb_buffer_pool_size=8G\nmax-connections = 2000\nsync_binlog=1\n"
        "gtid-strict-mode\nrelay_log_purge=1\ntable_open_cache=4000\nlog_warnings=2\n"
    )
    must_be_safe(file)


def test_a_running_server_is_asked_too() -> None:
    assert differences(dict(SAFE) | {"port": "3306"}) == []
    assert differences({"sync_binlog": "0"}) == ["sync_binlog=0, not 1"]


def test_the_operators_file_overrides_defaults_in_any_spelling(tmp_path: Path) -> None:
    file = tmp_path / "mariadb.cnf"
    assert len(defaults(file)) == len(DEFAULTS)
    everything = set(defaults(file))
    file.write_text(
        "[client]\nmax_allowed_packet=1G\n[mariadb]\nloose-max-connections=300\nexpire_logs_days=30\nslave-parallel-workers=0\n"
        "max_binlog_cache=2G\nmax_user_connections=0\n"
    )
    left_out = {option.removeprefix("--loose-").split("=")[0] for option in everything - set(defaults(file))}
    assert left_out == {"max-connections", "binlog-expire-logs-seconds", "slave-parallel-threads", "max-binlog-cache-size"}


@pytest.mark.parametrize("line", ["sql_select_limit=3", "innodb_buffer_pool_size=x1", "no_such_switch", "max_connections=9"])
def test_mariadb_is_asked_whether_it_understands_the_file(tmp_path: Path, line: str) -> None:
    if shutil.which("mariadbd", path="/usr/sbin:/usr/bin") is None:
        pytest.skip("MariaDB is not installed")
    file = tmp_path / "mariadb.cnf"
    file.write_text(f"[mariadb]\nloose_other=1\n{line}\n")
    with nullcontext() if line == "max_connections=9" else pytest.raises(StartError, match="MariaDB rejects a setting"):
        must_be_understood(file, RunAs.of(tmp_path))
    assert list(tmp_path.iterdir()) == [file]


def test_a_clone_deletes_nothing_if_its_source_sends_nothing(tmp_path: Path) -> None:
    (tmp_path / "mariadb" / "mysql").mkdir(parents=True)
    process = ServerProcess(Place(tmp_path, "127.0.0.1", 0, 1, acknowledges=True, certificates=None))
    with pytest.raises(CopyFailed, match="interrupted"):
        replace_with(process, pieces(io.BytesIO()))
    assert process.is_installed


def test_a_query_node_warns_of_the_settings_that_it_ignores() -> None:
    assert list(ignored_by_query_node(Settings())) == []
    warnings = list(ignored_by_query_node(Settings(chain=False, innodb_ft_min_token_size=1, encrypt_key_file="key")))
    assert len(warnings) == 3 and "--chain" in warnings[0] and "not the cluster's data" in warnings[2]


def test_a_table_that_a_copy_lacks_is_recognised() -> None:
    warning = "[Warning] InnoDB: Tablespace 17 was not found at {} when restoring a (partial?) backup. All redo log for this file"
    output = "\n".join(warning.format(path) for path in ("./d/#sql-alter-742f-f.ibd", "./d/q.ibd"))
    assert missing_tables(output) == ["./d/q.ibd"]
