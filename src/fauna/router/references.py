"""The tables, functions and session state that a statement references, which decide where it can run.  Pure."""

from __future__ import annotations

from typing import Final

from fauna.catalog.mariadb import ROW_KEY
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.expressions.functions import NOT_IN_MARIADB, is_built_in

Name = tuple[str | None, str]
"""A database, or None for the session's, and a name in it."""
_OF_THE_SESSION: Final = frozenset({
    "LAST_INSERT_ID", "FOUND_ROWS", "ROW_COUNT",
    "CONNECTION_ID", "USER", "SESSION_USER", "SYSTEM_USER", "CURRENT_USER", "CURRENT_ROLE", "VERSION", "DATABASE", "SCHEMA",
    "GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS", "IS_FREE_LOCK", "IS_USED_LOCK", "LASTVAL",
    "CONVERT_TZ",  # the servers have no time zone tables
    "UUID_SHORT",  # a server's values may exceed a signed BIGINT, and may equal another server's
})  # fmt: skip
# Functions for replication, the binary log or the server's files.
_OF_THE_SERVER: Final = frozenset({
    "MASTER_POS_WAIT", "MASTER_GTID_WAIT", "BINLOG_GTID_POS", "WSREP_LAST_WRITTEN_GTID", "WSREP_LAST_SEEN_GTID",
    "WSREP_SYNC_WAIT_UPTO_GTID", "LOAD_FILE",
})  # fmt: skip
_STATE_NODES: Final = (ast.SystemVariable, ast.UserVariable, ast.AssignVariable, ast.NextValue, ast.SetValue, ast.SystemTime)


class StatementReferences:
    """The references of a syntax tree.

    relations   the tables and views, including names that may be WITH queries
    with_names  the names of its WITH queries, in lower case; `with_clauses` counts the clauses
    functions   the functions that are not built in
    locks       it has a locking read
    names_partitions  it has a PARTITION clause
    refused     what it uses that a cluster does not have, or ""
    needs_query_node  it uses state or a name that means something else on a data node
    """

    def __init__(self, tree: object) -> None:
        self.relations: dict[Name, None] = {}
        self.with_names: set[str] = set()
        self.with_clauses = 0
        self.functions: dict[Name, None] = {}
        self.refused = ""
        self.locks = self.names_partitions = self.needs_query_node = False
        for node in walk(tree):
            self._use(node)

    def _use(self, node: object) -> None:
        if isinstance(node, ast.TableName):
            self.relations[node.schema, node.name] = None
        elif isinstance(node, ast.Cte):
            self.with_names.add(node.name.lower())
        elif isinstance(node, ast.With):
            self.with_clauses += 1
        elif isinstance(node, ast.Call):
            if node.schema is None and node.name.upper() in _OF_THE_SERVER:
                self.refused = node.name.upper()
            elif node.schema is None and (is_built_in(node.name) or node.name in _OF_THE_SESSION):
                self.needs_query_node |= node.name in _OF_THE_SESSION or node.name in NOT_IN_MARIADB
            else:
                self.functions[node.schema, node.name] = None
        elif isinstance(node, ast.Name):
            self.needs_query_node |= node.parts[-1].lower() == ROW_KEY  # MariaDB could resolve it to the hidden column
        elif isinstance(node, ast.Join):
            self.needs_query_node |= any(column.lower() == ROW_KEY for column in node.using)
        elif isinstance(node, (ast.NamedTable, ast.Insert)):
            self.names_partitions |= bool(node.partitions)
        elif isinstance(node, ast.Locking):
            self.locks = True
        elif isinstance(node, _STATE_NODES) or isinstance(node, ast.Select) and node.into_variables:
            self.needs_query_node = True
