"""CALL fauna.session_state(): what the session's last statement has left, for a proxy that reports it with each reply.

Unlike a query, the call replaces neither the warnings nor ROW_COUNT() and FOUND_ROWS(), which the proxy's client may still read.
"""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Final

from fauna.parser import ast
from fauna.result import Result
from fauna.sqltypes import DEFAULT_COLLATION, Kind, ResultColumn, SqlType, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_COLUMNS: Final = (
    ResultColumn("database", varchar(64)),
    ResultColumn("last_commit", varchar(255)),
    ResultColumn("conditions", SqlType(Kind.LONGTEXT, 4_294_967_295, collation=DEFAULT_COLLATION), False),
)


def is_call(statement: ast.Statement) -> bool:
    """Return whether a statement is this call, which must leave the diagnostics as they are."""
    return isinstance(statement, ast.CallProcedure) and tuple(statement.name) == ("fauna", "session_state")


def read(session: State) -> Result:
    """Run session_state(). `conditions` is a JSON array of [level, number, message]."""
    conditions = [(each.level, each.errno, each.message) for each in session.diagnostics.context.conditions.listed]
    row = (session.database, str(session.system_variable("last_commit", None) or "") or None, json.dumps(conditions))
    return Result(_COLUMNS, iter([row]), status=session.status, ready=True)
