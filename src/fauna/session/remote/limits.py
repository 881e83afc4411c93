"""The statements and settings that a cluster refuses, also inside routines and dynamic SQL. Pure."""

from __future__ import annotations

from typing import Final

from fauna.errors import unsupported
from fauna.parser import ast

STEERING: Final = frozenset({
    "sql_log_bin", "server_id", "binlog_format", "gtid_mode", "gtid_domain_id", "gtid_seq_no", "pseudo_thread_id", "wsrep_on",
    "read_only", "system_versioning_asof", "system_versioning_alter_history",
})  # fmt: skip
"""Variables that control replication, the binary log or history. On a cluster only the agents set them."""


def must_run_on_cluster(statement: ast.Statement) -> None:
    """Raise error 1235 for a statement that needs a query node's own files, or would block the cluster."""
    refused = ""
    if isinstance(statement, ast.LoadData) and not statement.local:
        refused = "LOAD DATA without LOCAL"
    elif isinstance(statement, ast.Flush) and statement.read_lock and not statement.tables:
        refused = "FLUSH TABLES WITH READ LOCK of all tables,"  # it would block the writes that keep the primary's lease
    if refused:
        raise unsupported(f"{refused} on a cluster")


def must_be_settable(name: str, *, of_server: bool) -> None:
    """Raise error 1235 for a variable, given by its main name, that a client of a cluster may not set."""
    if name in STEERING - {"system_versioning_asof"} or name.startswith(("gtid_", "binlog_", "rpl_", "wsrep_")):
        raise unsupported(f"SET {name} on a cluster")
    if of_server and name == "init_connect":
        raise unsupported(f"SET GLOBAL {name} on a cluster")
