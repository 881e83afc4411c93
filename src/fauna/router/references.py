"""The tables, functions and session state that a statement references, which decide where it can run.  Pure."""

from __future__ import annotations

from typing import Final

from fauna.catalog.mariadb import ROW_KEY
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.router.hazards import Hazard, hazard_of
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
_REGEX_FUNCTIONS: Final = frozenset({"REGEXP_INSTR", "REGEXP_SUBSTR"})  # the others never pass through
_STATE_NODES: Final = (ast.SystemVariable, ast.UserVariable, ast.AssignVariable, ast.NextValue, ast.SetValue, ast.SystemTime)


class StatementReferences:
    """The references of a syntax tree.

    relations   the tables and views, including names that may be WITH queries
    with_names  the names of its WITH queries, in lower case; `with_clauses` counts the clauses
    calls       the built-in functions, by name
    functions   the other functions
    hazards     those of its expressions
    locks       it has a locking read
    reads_local_time  a function turns a local time into an instant
    lists_text_rows   an IN list has several rows that may hold strings
    searches    the lower-case columns of each full-text search
    reads_defaults    it has DEFAULT(column)
    has_regex   it matches a regular expression
    collations  the lower-case names in its COLLATE clauses
    refused     what it uses that a cluster does not have, or ""
    """

    def __init__(self, tree: object) -> None:
        self.relations: dict[Name, None] = {}
        self.with_names: set[str] = set()
        self.with_clauses = 0
        self.calls: set[str] = set()
        self.functions: dict[Name, None] = {}
        self.refused = ""
        self.hazards = Hazard.NONE
        self.searches: set[frozenset[str]] = set()
        self.collations: set[str] = set()
        self.locks = self.reads_defaults = self.reads_local_time = self.lists_text_rows = self.has_regex = False
        self._has_state = self._differs = False
        for node in walk(tree):
            self._use(node)
            if hazard := hazard_of(node):
                self.hazards |= hazard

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
                self.calls.add(node.name)
                self.reads_local_time |= node.name == "UNIX_TIMESTAMP" and bool(node.args)
                self._differs |= node.written == "->" or node.name == "REGEXP_REPLACE"  # JSON types, and $1
                self._differs |= node.name in NOT_IN_MARIADB
                self.has_regex |= node.name in _REGEX_FUNCTIONS
            else:
                self.functions[node.schema, node.name] = None
        elif isinstance(node, ast.Name):
            self._differs |= node.parts[-1].lower() == ROW_KEY  # MariaDB could resolve it to the hidden column
        elif isinstance(node, ast.Join):
            self._differs |= any(column.lower() == ROW_KEY for column in node.using)
        elif isinstance(node, ast.InList) and len(node.items) > 1 and isinstance(node.items[0], ast.RowExpr):
            self.lists_text_rows |= not all(map(_has_only_integers, node.items))
        elif isinstance(node, ast.Binary):
            self.has_regex |= node.op == "REGEXP"
        elif isinstance(node, ast.Collate):
            self.collations.add(node.collation.lower())
        elif isinstance(node, ast.Locking):
            self.locks = True
        elif isinstance(node, ast.DefaultValue):
            self.reads_defaults |= node.column is not None
        elif isinstance(node, ast.Match):
            self.searches.add(frozenset([column.parts[-1].lower() for column in node.columns]))
        elif isinstance(node, _STATE_NODES) or isinstance(node, ast.Select) and node.into_variables:
            self._has_state = True
        elif isinstance(node, ast.Select) and node.rollup:  # MariaDB cannot sort its rows, and gives windows wrong ones
            self._differs |= bool(node.order_by) or any(isinstance(each, ast.WindowCall) for each in walk(node.items))
        elif isinstance(node, ast.Select) and isinstance(node.source, ast.DerivedTable):
            # MariaDB 10.11 crashes on `(SELECT … LIMIT 1) ORDER BY (SELECT …)`.
            is_sorted_again = node.source.alias == ast.PARENTHESIZED
            self._differs |= is_sorted_again and any(isinstance(each, ast.Query) for each in walk(node.order_by))

    @property
    def uses_session(self) -> bool:
        """Tell whether it reads or changes state that only the query node has, or means something else in MariaDB."""
        return self._has_state or self._differs or not self.calls.isdisjoint(_OF_THE_SESSION)


def _has_only_integers(node: ast.Expr) -> bool:
    if isinstance(node, ast.RowExpr):
        return all(map(_has_only_integers, node.items))
    return isinstance(node, ast.Literal) and node.kind is ast.LiteralKind.INTEGER
