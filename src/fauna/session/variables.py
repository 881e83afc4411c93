"""The values of the global and session system variables, and a session's user variables."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Final

from fauna.catalog.charsets import COLLATIONS_BY_ID, MYSQL_COLLATIONS, must_charset, must_collation
from fauna.errors import error
from fauna.session.as_of import as_of_shown
from fauna.session.named_locks import SessionLocks
from fauna.session.undo_log import UndoLog, UndoPosition
from fauna.session.variable_definitions import (
    SERVER_VERSION,
    SYNONYMS,
    VARIABLES,
    Value,
    Variable,
    must_variable,
    shown,
    sql_mode,
)
from fauna.sql.runtime.collation import is_supported
from fauna.sqltypes import UINT64_MAX, SqlType, Stored


class GlobalVariables:
    """The server's global values; shared by all sessions, changed by SET GLOBAL.

    system_zone  the name under which sessions use the zone SYSTEM
    stored       reads the variables that the catalog holds
    """

    def __init__(self, overrides: Mapping[str, Value] | None = None) -> None:
        self.system_zone = "SYSTEM"
        self.stored: dict[str, Callable[[], Value]] = {}
        self.values: dict[str, Value] = {v.name: v.default for v in VARIABLES.values()}
        self.values.update(overrides or {})

    def get(self, name: str) -> Value:
        return self.values[must_variable(name).name]

    def set(self, name: str, value: Value) -> None:
        self.values.update(global_changes(name, value))


def global_changes(name: str, value: Value) -> dict[str, Value]:
    """Validate SET GLOBAL of one variable, and return the values that it assigns."""
    variable = must_variable(name)
    if variable.read_only:
        raise error("INCORRECT_GLOBAL_LOCAL_VAR", variable.name, "read only")
    if variable.scope == "session":
        raise error("LOCAL_VARIABLE", variable.name)
    changes: dict[str, Value] = {}
    _assign(changes, variable, value, name)
    return changes


def checked(variable: Variable, value: Value, name: str = "") -> Value:
    """Validate and normalize a value; errors use `name` as it was given."""
    return variable.check(name.lower() or variable.name, value) if variable.check is not None else value


def _assign(values: dict[str, Value], variable: Variable, value: Value, given_name: str) -> None:
    """Set a variable, and the one that is tied to it."""
    name = variable.name
    value = values[name] = checked(variable, value, given_name)
    level = name.rpartition("_")[2]
    if name == "max_join_size":
        values["sql_big_selects"] = value == UINT64_MAX
    elif level in ("connection", "database", "server") and name.startswith("collation_"):
        values[f"character_set_{level}"] = must_collation(value).charset
    elif level in ("connection", "database", "server") and name.startswith("character_set_"):
        values[f"collation_{level}"] = must_charset(value).default_collation


_SET_BY_NAMES: Final = dict.fromkeys(("character_set_client", "character_set_connection", "character_set_results"))


@lru_cache(maxsize=256)
def _changes_of_names(charset: str, collation: str | None) -> Mapping[str, Value]:
    """Validate SET NAMES, and return the values that it assigns."""
    known = must_charset(charset)
    chosen = must_collation(collation).name if collation else known.default_collation
    if collation and must_collation(collation).charset != known.name:
        raise error("COLLATION_CHARSET_MISMATCH", collation, known.name)
    changes: dict[str, Value] = {}
    for name in _SET_BY_NAMES:
        _assign(changes, VARIABLES[name], known.name, name)
    return changes | {"collation_connection": chosen}


UserDefined = dict[str, tuple[SqlType, Stored]]
Saved = tuple[UndoPosition, tuple[UserDefined, dict[tuple[int, str, str], int], dict[str, int]] | None]


class SessionVariables:
    """A session's variables, layered over the global ones.

    names_set          the variables set since the last report to the client, in order
    schema_chosen      the default database was selected since then
    results_collation  the collation announced for results: from SET NAMES, or the default of character_set_results
    literal_collation  the collation of the running prepared statement, if it differs from the connection's
    user_defined       user variables (@name), by lower-case name
    last_values        the number that the session last took from each sequence, by its id, database and name
    named_locks        the session's locks of GET_LOCK, which are saved and restored with the user variables
    undo_log           the other changes that `restore` undoes
    """

    __slots__ = (
        "_globals", "last_values", "literal_collation", "names_set", "results_collation", "schema_chosen", "user_defined",
        "values", "named_locks", "undo_log",
    )  # fmt: skip

    def __init__(self, globals_: GlobalVariables, named_locks: SessionLocks) -> None:
        self._globals = globals_
        self.named_locks = named_locks
        self.undo_log = UndoLog()
        self.names_set: dict[str, None] = {}
        self.schema_chosen = False
        self.values: dict[str, Value] = globals_.values.copy()
        self.results_collation = ""
        self.literal_collation: str | None = None
        self.user_defined: UserDefined = {}
        self.last_values: dict[tuple[int, str, str], int] = {}

    def save(self) -> Saved:
        """Copy the state that expressions can change, before a statement that may have to run again."""
        if not (self.user_defined or self.last_values or self.named_locks.counts):
            return self.undo_log.end, None
        return self.undo_log.end, (dict(self.user_defined), dict(self.last_values), dict(self.named_locks.counts))

    def restore(self, saved: Saved) -> None:
        """Undo the assignments of an attempt, so that `@n := @n + 1` counts each row once."""
        position, copies = saved
        self.undo_log.undo_since(position)
        self.user_defined.clear()
        self.last_values.clear()
        if copies is not None:
            self.user_defined.update(copies[0])
            self.last_values.update(copies[1])
        self.named_locks.restore({} if copies is None else copies[2])

    def get(self, name: str, scope: str | None = None) -> Value:
        variable = must_variable(name)
        if scope == "GLOBAL":
            if variable.scope == "session":
                raise error("INCORRECT_GLOBAL_LOCAL_VAR", variable.name, "SESSION")
            return self._seen(variable.name, self._globals.values[variable.name])
        if scope == "SESSION" and variable.scope == "global":
            raise error("INCORRECT_GLOBAL_LOCAL_VAR", variable.name, "GLOBAL")
        values = self._globals.values if variable.scope == "global" else self.values
        return self._seen(variable.name, values[variable.name])

    def _seen(self, name: str, value: Value) -> Value:
        """Return the value, converted to the session's time zone if it is a time."""
        if name in self._globals.stored:
            return self._globals.stored[name]()
        return as_of_shown(value, self.values["time_zone"]) if name == "system_versioning_asof" else value

    def set(self, name: str, value: Value) -> None:
        variable = must_variable(name)
        if variable.read_only:
            raise error("INCORRECT_GLOBAL_LOCAL_VAR", variable.name, "read only")
        if variable.scope == "global":
            raise error("GLOBAL_VARIABLE", variable.name)
        _assign(self.values, variable, value, name)
        self.names_set[variable.name] = None
        if variable.name == "character_set_results":
            self.results_collation = ""

    def default(self, name: str, *, of_global: bool = False) -> Value:
        variable = must_variable(name)
        return variable.default if of_global or variable.scope == "session" else self._globals.values[variable.name]

    def rows(self, scope: str | None) -> list[tuple[str, str]]:
        """Return the name and value of every variable, sorted by name."""
        out = []
        for variable in sorted(VARIABLES.values(), key=lambda v: v.name):
            if scope == "GLOBAL" and variable.scope == "session":
                continue
            name = SYNONYMS.get(variable.name, variable.name)
            values = self._globals.values if scope == "GLOBAL" or variable.scope == "global" else self.values
            out.append((variable.name, shown(self._seen(name, values[name]))))
        return out

    def names(self, charset: str, collation: str | None) -> None:
        """Apply SET NAMES."""
        changes = _changes_of_names(charset, collation)
        self.values.update(changes)
        self.names_set.update(_SET_BY_NAMES)
        self.results_collation = changes["collation_connection"]

    def apply_handshake(self, collation_id: int) -> None:
        """Apply the character set and collation from the handshake; an unknown number leaves the server's.

        An unsupported collation is replaced by the default of its character set.
        """
        known = COLLATIONS_BY_ID.get(collation_id)
        if known is not None and known.name not in MYSQL_COLLATIONS:
            self.names(known.charset, known.name if is_supported(known.name) else None)
            self.names_set = {}


__all__ = ["SERVER_VERSION", "GlobalVariables", "SessionVariables", "Variable", "checked", "must_variable", "shown", "sql_mode"]
