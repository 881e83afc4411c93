"""Translation of apsw's exceptions into engine-neutral errors (`fauna.shard.engine_errors`)."""

from __future__ import annotations

from typing import Final

import apsw

from fauna.errors import FaunaError, SqlError, error, unsupported
from fauna.shard.engine_errors import (
    Busy,
    CheckViolation,
    Corrupt,
    EngineError,
    NoSuchObject,
    NotNullViolation,
    Overflow,
    RaisedByTrigger,
    TooBig,
    TypeViolation,
    UniqueViolation,
)
from fauna.shard.sqlite_files import NO_SPACE

_UNIQUE: Final = frozenset(
    {
        apsw.SQLITE_CONSTRAINT_UNIQUE,
        apsw.SQLITE_CONSTRAINT_PRIMARYKEY,
        apsw.SQLITE_CONSTRAINT_ROWID,
    }
)
# What SQLite finds only when it prepares or runs a statement.
_RUNTIME_MESSAGES: Final = (
    ("argument of ntile must be", "INVALID_NTILE_ARGUMENT"),
    ("misuse of window function", "WRONG_PLACEMENT_OF_WINDOW_FUNCTION"),
    ("misuse of aggregate", "INVALID_GROUP_FUNC_USE"),
    ("too many columns in", "TOO_MANY_FIELDS"),
    ("too many terms in", "TOO_MANY_FIELDS"),
    ("tables in a join", "TOO_MANY_TABLES"),
    ("too many SQL variables", "PS_MANY_PARAM"),
)
_TOO_DEEP: Final = (
    "Expression tree is too large", "parser stack overflow", "Recursion limit", "too many levels", "VIEWs and/or subqueries",
    "too many references to",
)  # fmt: skip
_TOO_MANY_ARGUMENTS: Final = "too many arguments on function "


def translate(raised: apsw.Error) -> FaunaError:
    """Return the error to raise in place of `raised`."""
    text = str(raised).removeprefix(type(raised).__name__ + ": ")
    extended = getattr(raised, "extendedresult", 0)
    if isinstance(raised, apsw.ConstraintError):
        return _constraint(text, extended)
    if isinstance(raised, apsw.FullError) or extended in NO_SPACE:
        return error("DISK_FULL", text)
    if isinstance(raised, apsw.InterruptError):
        return error("QUERY_INTERRUPTED")
    if isinstance(raised, apsw.TooBigError):
        return TooBig(text)
    if isinstance(raised, apsw.CantOpenError):  # it was there when the server started
        return error("OUT_OF_RESOURCES", "a database file cannot be opened; there may be too many open files")
    if isinstance(raised, apsw.NoMemError):
        return error("OUT_OF_RESOURCES", text)
    if isinstance(raised, (apsw.CorruptError, apsw.NotADBError)):
        return Corrupt(text)
    if isinstance(raised, (apsw.BusyError, apsw.LockedError)):
        return Busy(text)
    if isinstance(raised, apsw.MismatchError):
        return TypeViolation(text)
    if isinstance(raised, apsw.SchemaChangeError):  # a cached statement no longer fits the schema
        return NoSuchObject(text)
    if isinstance(raised, apsw.SQLError):
        return _sql(text)
    return EngineError(text)


def _constraint(text: str, extended: int) -> EngineError:
    subject = text.partition(" constraint failed: ")[2]
    if extended in _UNIQUE:
        return _unique(text, subject, primary=extended != apsw.SQLITE_CONSTRAINT_UNIQUE)
    if extended == apsw.SQLITE_CONSTRAINT_NOTNULL:
        table, _, column = subject.rpartition(".")
        return NotNullViolation(text, table, column)
    if extended == apsw.SQLITE_CONSTRAINT_CHECK:
        return CheckViolation(text, subject)
    if extended == apsw.SQLITE_CONSTRAINT_TRIGGER:
        return RaisedByTrigger(text)
    if extended == apsw.SQLITE_CONSTRAINT_DATATYPE:
        table, _, column = text.rpartition(" ")[2].partition(".")
        return TypeViolation(text, table, column)
    return EngineError(text)


def _unique(text: str, subject: str, *, primary: bool) -> UniqueViolation:
    """Parse a uniqueness error whose `subject` is "t1.c1, t1.c2" or "index 'i1'"."""
    if subject.startswith("index '"):
        name = subject[len("index '") : -1].removesuffix("e")  # see `Index.physical_of_empty`
        return UniqueViolation(text, "", (), name, primary=primary)
    parts = [part.rpartition(".") for part in subject.split(", ")]
    return UniqueViolation(text, parts[0][0], tuple(column for _, _, column in parts), primary=primary)


def _sql(text: str) -> FaunaError:
    for words, condition in _RUNTIME_MESSAGES:
        if words in text:
            return error(condition)
    if text.startswith("circular reference"):
        return unsupported("a recursive reference in a nested join, or with DISTINCT")
    if text.startswith(_TOO_DEEP):
        return error("TOO_DEEP_FOR_ENGINE")
    if text.startswith(_TOO_MANY_ARGUMENTS):
        return error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", text.removeprefix(_TOO_MANY_ARGUMENTS).removeprefix("f_"))
    if "integer overflow" in text:
        return Overflow(text)
    if text.startswith(("no such", "table ", "index ")):
        return NoSuchObject(text)
    return EngineError(text)


def has_ended() -> SqlError:
    return error("UNKNOWN_ERROR", "the transaction has ended")
