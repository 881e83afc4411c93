"""The MariaDB settings that FaunaDB enforces, its defaults for others, and the operator settings that it refuses.

The enforced settings protect acknowledged commits. They come last on the command line, so they override any file. A
conflicting setting is still refused by name, so that the operator does not rely on a setting that has no effect.
"""

from __future__ import annotations

import re
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from fauna.cluster.mariadb.run_as import RunAs
from fauna.errors import StartError

FILE_NAME: Final = "mariadb.cnf"

# These values are also verified on the running server.
SAFE: Final[Mapping[str, str]] = {
    "gtid_strict_mode": "ON",
    "log_slave_updates": "ON",
    "binlog_format": "ROW",
    "binlog_row_image": "FULL",
    "binlog_row_metadata": "FULL",
    "sync_binlog": "1",
    "binlog_checksum": "CRC32",  # recovery finds the end of a torn relay log by it
    "innodb_flush_log_at_trx_commit": "1",
    "innodb_snapshot_isolation": "ON",
    "innodb_doublewrite": "ON",
    "rpl_semi_sync_master_wait_point": "AFTER_SYNC",
    "rpl_semi_sync_master_wait_no_slave": "ON",
    "rpl_semi_sync_master_timeout": "4000000000",  # longer than any outage, so that replication never turns asynchronous
    "rpl_semi_sync_slave_kill_conn_timeout": "1",
    "slave_ddl_exec_mode": "STRICT",
    "slave_exec_mode": "STRICT",
    "relay_log_purge": "ON",
    "innodb_rollback_on_timeout": "OFF",  # a shard would end its part of a transaction that goes on
}
# The operator's file overrides these. `limits` adjusts the connection and transaction limits on the running server.
DEFAULTS: Final[Mapping[str, str]] = {
    "max_connections": "2500",  # two query nodes with a transaction for each of their 1,200 clients
    "max_allowed_packet": "64M",
    "max_binlog_cache_size": "512M",  # the largest transaction; other commits wait while a replica receives it
    "binlog_row_event_max_size": "1M",  # large statements take fewer events
    "sync_relay_log": "0",  # the acknowledgement gate syncs it
    "binlog_expire_logs_seconds": str(10 * 24 * 3600),  # a weekly incremental backup may be three days late
    "max_binlog_size": "256M",  # files expire whole, and only when a new one is started
    "slave_connections_needed_for_purge": "0",  # otherwise the replicas of newer servers never expire their binlogs
    "slave_parallel_threads": "4",
    "slave_parallel_mode": "optimistic",
    "max_user_connections": "100000",  # MariaDB refuses to change this at run time if it starts as 0
}
FOR_CHAIN: Final = (
    "--binlog-annotate-row-events=ON", "--replicate-annotate-row-events=ON", "--expire-logs-days=0",
    "--binlog-expire-logs-seconds=0",
)  # fmt: skip
"""The options of a node with a ledger: annotations carry commit stamps, and the agent purges the binlogs itself."""
_SYNONYMS: Final = {"expire_logs_days": "binlog_expire_logs_seconds", "slave_parallel_workers": "slave_parallel_threads"}
_NETWORK: Final = "the agent sets it, because all access goes through the agent's proxy"
_ROLE: Final = "the agent decides which server is primary and which are replicas"
_HOLES: Final = "replicas would lack rows that the primary has acknowledged"
# Setting name -> the reason why it is refused. A setting in SAFE is accepted only with the enforced value.
REFUSED: Final[Mapping[str, str]] = {
    **dict.fromkeys(("port", "socket", "bind_address", "skip_networking", "datadir", "pid_file", "user", "extra_port"), _NETWORK),
    **dict.fromkeys(("read_only", "server_id", "init_rpl_role", "skip_slave_start", "gtid_domain_id", "log_bin", "relay_log",
                     "skip_log_bin", "rpl_semi_sync_master_enabled", "rpl_semi_sync_slave_enabled", "init_file",
                     "init_slave"), _ROLE),
    **dict.fromkeys(("binlog_do_db", "binlog_ignore_db", "replicate_do_db", "replicate_ignore_db", "replicate_do_table",
                     "replicate_ignore_table", "replicate_wild_do_table", "replicate_wild_ignore_table", "replicate_rewrite_db",
                     "slave_skip_errors", "sql_log_bin"), _HOLES),
    "init_connect": "it would also run for the agent and the replicas",
    "binlog_storage_engine": "no replica would acknowledge commits",
    "skip_grant_tables": "anybody could read and write everything",
    "innodb_force_recovery": "the server would run with damaged files; clone another member instead",
    "innodb_read_only": _ROLE,
    "transaction_read_only": _ROLE,
    "enforce_storage_engine": "every table is InnoDB, because other engines are not crash-safe",
    "default_storage_engine": "every table is InnoDB, because other engines are not crash-safe",
}  # fmt: skip
# Session variables that decide a statement's result. A query node sends only the values that differ from the defaults, so a
# server must have the defaults.
RESET: Final = (
    "auto_increment_increment", "auto_increment_offset", "check_constraint_checks", "default_regex_flags", "default_week_format",
    "div_precision_increment", "foreign_key_checks", "group_concat_max_len", "innodb_lock_wait_timeout", "lc_messages",
    "lc_time_names", "lock_wait_timeout", "max_error_count", "max_join_size", "max_recursive_iterations", "max_sort_length",
    "max_sp_recursion_depth", "max_statement_time", "old_mode", "sql_auto_is_null", "sql_mode", "sql_notes", "sql_safe_updates",
    "completion_type", "explicit_defaults_for_timestamp", "updatable_views_with_limit", "innodb_ft_enable_stopword",
    "innodb_ft_server_stopword_table", "innodb_strict_mode",
)  # fmt: skip
_OVERRIDDEN: Final = (
    "autocommit", "character_set_server", "collation_server", "default_time_zone", "event_scheduler", "transaction_isolation",
)  # fmt: skip
# Settings of memory, disks, threads and logs, which cannot change a result.
_TUNING: Final = re.compile(
    r"innodb_(buffer_pool|log_|io_|flush|\w+_threads|stats_|open_files|file_per|max_|lru_|adaptive|print_|ft_m.._token|use_native)"
    r"|\w+_(buffer_size|cache|cache_size|cache_instances)$|(max_heap|tmp)_table_size|thread_|open_files_limit|back_log"
    r"|performance_schema|(log_)?slow_|long_query_time|log_(error|warnings)|general_log|net_|skip_name_resolve|name_resolve"
)
_REJECTED: Final = re.compile(r"\[ERROR\] [^\n]*?((?:unknown (?:variable|option)|ambiguous option|Error while setting) [^\n]*)")
_OPTION: Final = re.compile(r"\s*([\w-]+)\s*(?:=\s*(.*?)\s*)?$")
_SECTIONS: Final = {"mysqld", "mariadb", "mariadbd", "server", "galera"}
_SAME: Final = {"1": "ON", "TRUE": "ON", "YES": "ON", "0": "OFF", "FALSE": "OFF", "NO": "OFF"}


def must_be_safe(file: Path) -> None:
    """Raise StartError, with the reason, for the first setting in the operator's file that would endanger data."""
    for name, value, where in _settings_in(file):
        _must_be_safe(name, value, where)


def must_be_understood(file: Path, run_as: RunAs) -> None:
    """Raise StartError if MariaDB rejects a setting in the operator's file. Otherwise its start would fail like damaged data."""
    with tempfile.TemporaryDirectory(dir=run_as.directory) as empty:
        run_as.own(Path(empty))
        options = f"--defaults-file={run_as.seen(file)}", f"--datadir={run_as.seen(Path(empty))}", "--skip-log-error"
        done = subprocess.run(
            run_as.command("mariadbd", *options, "--help", "--verbose"), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE, text=True, errors="replace", check=False,
        )  # fmt: skip
    if rejected := _REJECTED.search(done.stderr):
        raise StartError(f"{file}: MariaDB rejects a setting: {rejected[1]}", "correct or remove that line")


def session_defaults(file: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and location of each setting in the operator's file that only SET GLOBAL on a query node can change."""
    for name, _, where in _settings_in(file):
        yield from [(known, where) for known in (*RESET, *_OVERRIDDEN) if _means(name, known)][:1]


def untested(file: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and location of each setting in the operator's file whose effect on results is not known."""
    known = (*SAFE, *DEFAULTS, *_SYNONYMS, *RESET, *_OVERRIDDEN)
    for name, _, where in _settings_in(file):
        if not _TUNING.match(name) and not any(_means(name, each) for each in known):
            yield name, where


def defaults(file: Path) -> list[str]:
    """Return command-line options for the defaults that the operator's file, if it exists, does not override."""
    own = [name for name, value, _ in _settings_in(file) if (name, value) != ("max_user_connections", "0")]
    overridden = {_SYNONYMS.get(known, known) for known in (*DEFAULTS, *_SYNONYMS) if any(_means(name, known) for name in own)}
    return [f"--loose-{name.replace('_', '-')}={value}" for name, value in DEFAULTS.items() if name not in overridden]


def binlog_expiry_s(file: Path) -> float:
    """Return the configured age at which binlogs expire; 0 means never."""
    expiry_s = float(DEFAULTS["binlog_expire_logs_seconds"])
    for name, value, where in _settings_in(file):
        for known, unit_s in (("binlog_expire_logs_seconds", 1), ("expire_logs_days", 24 * 3600)):
            if _means(name, known):
                if not re.fullmatch(r"\d*\.?\d+", value):
                    raise StartError(f"{where}: {known} must be a plain number")
                expiry_s = float(value) * unit_s
    return expiry_s


def _settings_in(file: Path) -> Iterator[tuple[str, str, str]]:
    """Yield the name, value and location of each server setting in an option file."""
    section = ""
    for number, line in enumerate(file.read_text("utf-8", "replace").splitlines() if file.exists() else (), 1):
        line, where = line.split("#", 1)[0].strip(), f"{file}, line {number}"
        if line.startswith("["):
            section = line.strip("[]").lower()
        elif line.startswith("!"):
            raise StartError(f"{where}: {line.split()[0]} is not allowed", "put all settings in this file")
        elif line and not line.startswith(";") and re.sub(r"-[\d.]+$", "", section) in _SECTIONS:
            yield *_setting(line, where), where


def _setting(line: str, where: str) -> tuple[str, str]:
    option = _OPTION.match(line)
    if option is None:
        raise StartError(f"{where}: '{line[:60]}' is not a valid setting")
    name, value = option[1].replace("-", "_").lower(), (option[2] or "ON").strip("\"'").upper()
    for prefix in ("loose_", "maximum_"):
        name = name.removeprefix(prefix)
    for prefix in ("skip_", "disable_", "enable_"):
        if name not in REFUSED and name.startswith(prefix):
            name, value = name.removeprefix(prefix), "ON" if prefix == "enable_" else "OFF"
    return name, value


def _means(name: str, known: str) -> bool:
    """Return whether `name` selects the option `known`. MariaDB accepts a prefix of an option's name."""
    return known == name or len(name) > 5 and known.startswith(name)


def _must_be_safe(name: str, value: str, where: str) -> None:
    for known, why in REFUSED.items():
        if _means(name, known):
            raise StartError(f"{where}: the setting {known} is not allowed: {why}", "remove that line")
    if _means(name, "innodb_flush_method") and value in ("NOSYNC", "LITTLESYNC", "2", "3"):
        raise StartError(f"{where}: innodb_flush_method={value} is not allowed: commits could be lost", "remove that line")
    for known, safe in SAFE.items():
        if _means(name, known) and _plain(value) != _plain(safe):
            raise StartError(
                f"{where}: {known}={value} is not allowed: acknowledged commits could be lost", f"the required value is {safe}"
            )


def _plain(value: str) -> str:
    return _SAME.get(value, value)


def differences(variables: Mapping[str, str]) -> list[str]:
    """Describe the enforced settings that have another value on a running server."""
    return [f"{name}={variables[name]}, not {safe}" for name, safe in SAFE.items()
            if name in variables and _plain(variables[name].upper()) != _plain(safe)]  # fmt: skip


def options(*, acknowledges: bool) -> list[str]:
    """Return the enforced settings as mariadbd command-line options."""
    return [
        *(f"--{name.replace('_', '-')}={value}" for name, value in SAFE.items()),
        "--log-bin=binlog", "--relay-log=relay", "--relay-log-recovery=ON", "--skip-slave-start", "--slave-net-timeout=10",
        "--read-only=ON", "--rpl-semi-sync-master-enabled=OFF",
        f"--rpl-semi-sync-slave-enabled={'ON' if acknowledges else 'OFF'}",
        "--default-storage-engine=InnoDB", "--character-set-server=utf8mb4", "--collation-server=utf8mb4_general_ci",
        "--loose-character-set-collations=",  # newer servers would give CHARACTER SET utf8mb4 another default collation
        # MariaDB logs an incident when a statement that has written a non-transactional temporary table exceeds
        # max_binlog_cache_size. Nothing replicated has changed then, but all replicas would stop and be cloned at once.
        "--slave-skip-errors=1590",
        "--plugin-load-add=metadata_lock_info",  # for fauna.lock_waits; the server also starts without it
        "--skip-name-resolve", "--event-scheduler=OFF", "--log-bin-trust-function-creators=ON",
    ]  # fmt: skip
