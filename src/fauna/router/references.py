"""The tables, functions and variables that a statement references, which decide where it can run.  Pure."""

from __future__ import annotations

from typing import Final

from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.router.metadata.schema_tracker import SHARED
from fauna.router.set_statement import KNOWN_THERE
from fauna.sql.bind.functions import is_native

# Functions that identify the client: the data node knows only the agent's login.
OF_THE_CLIENT: Final = frozenset(
    {"CONNECTION_ID", "USER", "SESSION_USER", "SYSTEM_USER", "CURRENT_USER", "CURRENT_ROLE", "VERSION"}
)
_OF_THE_SERVER_SESSION: Final = frozenset({
    "LAST_INSERT_ID", "FOUND_ROWS", "ROW_COUNT", "GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS", "IS_FREE_LOCK", "IS_USED_LOCK",
    "SLEEP", "BENCHMARK",
})  # fmt: skip
_VARIABLES_OF_THE_SERVER_SESSION: Final = frozenset({
    "autocommit", "last_insert_id", "identity", "insert_id", "in_transaction", "warning_count", "error_count", "rand_seed1",
    "rand_seed2", "timestamp",
})  # fmt: skip
_DIAGNOSTICS: Final = frozenset({"FOUND_ROWS", "ROW_COUNT", "warning_count", "error_count"})
# Functions for replication, the binary log or the server's files.
_STEERING: Final = frozenset({
    "MASTER_POS_WAIT", "MASTER_GTID_WAIT", "BINLOG_GTID_POS", "WSREP_LAST_WRITTEN_GTID", "WSREP_LAST_SEEN_GTID",
    "WSREP_SYNC_WAIT_UPTO_GTID", "LOAD_FILE",
})  # fmt: skip


class StatementReferences:
    """The references of a statement.

    tables        schema and name in lower case, excluding WITH queries; "" is the session's database
    calls         functions, by name
    variables     system variables
    assigned      user variables that it may set
    takes_values  it takes sequence values
    calls_stored  it calls stored functions, which may write
    """

    def __init__(self, statement: object) -> None:
        """Collect the references; raise error 1235 or 1049 for objects that clients may not use on a cluster."""
        self.tables: set[tuple[str, str]] = set()
        self._named_with: set[tuple[str, str]] = set()
        self.calls: set[str] = set()
        self.variables: set[str] = set()
        self.assigned: dict[str, None] = {}
        self.reads_assigned = False
        self.takes_values = self.calls_stored = False
        self._of_all = False
        for node in walk(statement):
            self._use(node)
        self.tables -= self._named_with
        if any(schema == "fauna" and name != "statements" for schema, name in self.tables):
            raise unsupported("the database fauna on a cluster")
        if SHARED in self.schemas:
            raise error("BAD_DB", SHARED)
        if self.calls & _STEERING:
            raise unsupported(f"{min(self.calls & _STEERING)} on a cluster")

    def _use(self, node: object) -> None:
        if isinstance(node, ast.TableName):
            self.tables.add(((node.schema or "").lower(), node.name.lower()))
        elif isinstance(node, ast.Cte):
            self._named_with.add(("", node.name.lower()))
        elif isinstance(node, ast.Call):
            self.calls.add(node.name)
            self.calls_stored = self.calls_stored or node.schema is not None or not is_native(node.name)
        elif isinstance(node, ast.SystemVariable):
            self.variables.add(node.name.lower())
            self._of_all = self._of_all or node.scope == "GLOBAL"
        elif isinstance(node, ast.SystemTime):
            raise unsupported("FOR SYSTEM_TIME on a cluster")
        elif isinstance(node, ast.AssignVariable):
            self.assigned[node.name.lower()] = None
        elif isinstance(node, ast.Select) and node.into_variables:
            self.assigned |= dict.fromkeys([name.lower() for name in node.into_variables])
        elif isinstance(node, ast.UserVariable):
            self.reads_assigned = True
        elif isinstance(node, (ast.NextValue, ast.SetValue)):
            self.takes_values = True

    @property
    def schemas(self) -> set[str]:
        return {schema for schema, _ in self.tables}

    @property
    def asks_for_client(self) -> bool:
        return bool(self.calls & OF_THE_CLIENT)

    @property
    def asks_for_node(self) -> bool:
        """Return whether the statement reads a system variable that differs or is missing on the data node."""
        return self._of_all or bool(self.variables - KNOWN_THERE)

    @property
    def reads_diagnostics(self) -> bool:
        """Return whether the statement asks about the outcome of the previous one."""
        return bool((self.calls | self.variables) & _DIAGNOSTICS)

    @property
    def reads_session_state(self) -> bool:
        """Return whether the statement reads other state that only the session's connection to the primary has."""
        named = (self.calls & _OF_THE_SERVER_SESSION) | (self.variables & _VARIABLES_OF_THE_SERVER_SESSION)
        return self.reads_assigned or bool(named - _DIAGNOSTICS - {"SLEEP", "BENCHMARK"})

    @property
    def needs_server(self) -> bool:
        """Return whether a statement without tables still needs state that only the data node has."""
        return bool(
            self.reads_assigned or self.assigned or self.takes_values or self.calls_stored or self.calls & _OF_THE_SERVER_SESSION
            or self.variables & _VARIABLES_OF_THE_SERVER_SESSION
        )  # fmt: skip
