"""MariaDB's constraint errors as the engine's, so that IGNORE, upserts and the masking of secrets treat them alike. Pure."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.schema import Catalog, Table
from fauna.errors import FaunaError, SqlError, unsupported, without_names
from fauna.rowstore.server import Evicted
from fauna.rowstore.values import AMBIGUOUS_TIME
from fauna.shard.engine_errors import CheckViolation, InterruptedByDdl, NoSuchObject, RaisedByTrigger, UniqueViolation

_DUPLICATES: Final = frozenset({1062, 1586})
_FOREIGN_KEYS: Final = {1452: "child", 1451: "parent"}
_CASCADE_DUPLICATES: Final = frozenset({1761, 1762})
_CHECK: Final = 4025
OVERFLOW: Final = 1690
_NO_PARTITION: Final = 1526
_CHANGED_DEFINITIONS: Final = frozenset({1054, 1146})
_NAME: Final = r"[`\"]((?:[^`\"]|``|\"\")*)[`\"]"
_CONSTRAINT: Final = re.compile(rf"\({_NAME}\.{_NAME}, CONSTRAINT {_NAME}")


class ServerDuplicate(UniqueViolation):
    """A duplicate in a key without secret columns, for which MariaDB's message is the right one."""

    def __init__(self, problem: SqlError, table: Table) -> None:
        super().__init__("duplicate key", table.physical, ())
        self._problem = problem
        self.quoted_key = problem.message.rpartition(" for key '")[2].removesuffix("'")

    def sql_error(self) -> SqlError:
        return self._problem


class ServerCheck(CheckViolation):
    """A failed CHECK constraint."""

    def __init__(self, problem: SqlError) -> None:
        super().__init__("failed check", "")
        self._problem = problem

    def sql_error(self) -> SqlError:
        return self._problem


class ServerRefusal(RaisedByTrigger):
    """Another refusal of a row that IGNORE skips."""

    def __init__(self, problem: SqlError) -> None:
        super().__init__("refused row")
        self._problem = problem

    def sql_error(self) -> SqlError:
        return self._problem


def engine_error(problem: SqlError, table: Table, catalog: Catalog) -> FaunaError:
    """Return the error to raise for MariaDB's refusal of a statement on `table`."""
    if problem.errno in _DUPLICATES:
        return _duplicate(problem, table)
    if problem.errno in _FOREIGN_KEYS:
        return _foreign_key(problem, catalog)
    if problem.errno in _CASCADE_DUPLICATES:  # MariaDB quotes a row and names a table that the account may not see
        return SqlError(problem.errno, problem.sqlstate, "A foreign key action would lead to a duplicate entry in a child table")
    if problem.errno == _CHECK:
        return ServerCheck(problem)
    if isinstance(problem, Evicted):
        return InterruptedByDdl(problem.message)
    if problem.errno in _CHANGED_DEFINITIONS:
        return NoSuchObject(problem.message)
    if AMBIGUOUS_TIME in problem.message and problem.errno == OVERFLOW:
        return unsupported(
            f"a TIMESTAMP in the hour that the system time zone repeats, on a cluster, for {table.name}, whose generated "
            "columns or checks depend on the zone; set time_zone to an offset"
        )
    return ServerRefusal(problem) if problem.errno == _NO_PARTITION else problem


def _duplicate(problem: SqlError, table: Table) -> UniqueViolation:
    index = next((each for each in table.indexes if problem.message.endswith(f" for key '{each.name}'")), None)
    columns = [table.by_name[part.column.lower()] for part in index.parts] if index is not None else []
    if not any(column.secret for column in columns):
        return ServerDuplicate(problem, table)
    names = ", ".join([f"{table.physical}.{column.physical}" for column in columns])
    return UniqueViolation(f"UNIQUE constraint failed: {names}", table.physical, tuple([each.physical for each in columns]))


def _foreign_key(problem: SqlError, catalog: Catalog) -> RaisedByTrigger:
    """Name the constraint as the engine does, so that the message hides tables that the account may not see."""
    found = _CONSTRAINT.search(problem.message)
    schema, name, constraint = [each.replace("``", "`") for each in found.groups()] if found else ("", "", "")
    child = catalog.without_temporaries().relation(schema, name)
    for key in child.foreign_keys if isinstance(child, Table) else ():
        if key.name.lower() == constraint.lower():
            assert isinstance(child, Table)
            return RaisedByTrigger(f"fk:{_FOREIGN_KEYS[problem.errno]}:{child.id}.{key.number}")
    return ServerRefusal(without_names(problem))
