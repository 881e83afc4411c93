"""Translation of statement failures into client errors."""

from __future__ import annotations

import re
import traceback
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from fauna import deferred
from fauna.access.redaction import has_doubtful_quote, secrets_in, without
from fauna.access.visibility import sees_table
from fauna.catalog.schema import MASK
from fauna.catalog.secret_names import secret_names
from fauna.errors import REPAIR_ADVICE, STOPPED, SqlError, error, without_names
from fauna.parser.raw_text import with_shown_bytes
from fauna.plan.hidden_values import IN_POLICY, without_value
from fauna.session.audit import hooks
from fauna.shard.engine_errors import EngineError
from fauna.shard.full_disk import means_full
from fauna.sqltypes import SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

UNKNOWN_ERROR: Final = 1105
PARSE_ERROR: Final = 1064
_DAMAGED: Final = 1194
_DEADLOCK: Final = 1213
_INTERRUPTED: Final = frozenset({1317, 1969})
_QUOTES_LARGE_VALUE: Final = 256  # characters of a message
_OF_LIMITS: Final = frozenset({1041, 1317, 1969})
_NEAR: Final = deferred.pattern(r"(?<= near ').*(?=' at line \d+\Z)", re.S)


def failed(
    session: State, problem: BaseException, args: Callable[[], Sequence[Stored]] = tuple, types: Sequence[SqlType] = (), *,
    undoes: bool = True,
) -> BaseException:  # fmt: skip
    """Undo the statement and return the error for the client.

    args    the statement's arguments, for errors that quote them
    undoes  False if the statement is part of another one, which may continue
    """
    from fauna.catalog.sqlite.violations import explain_violation
    from fauna.sql.bind.expressions.expression_text import with_arguments

    explicit, raised = session.transactions.explicit, problem
    if undoes:
        session.transactions.statement_failed(problem)
    session.hashes.forget()
    if isinstance(problem, EngineError):
        found = explain_violation(session.catalog, problem.text)
        problem = found.to_error() if found is not None else problem.sql_error()
    elif isinstance(problem, OverflowError):  # an expression left 64 bits where its type said that it could not
        problem = error("DATA_OUT_OF_RANGE", "BIGINT", "the expression")
    elif isinstance(problem, MemoryError):
        problem = error("OUT_OF_RESOURCES", "the system has no more memory for the statement")
    elif isinstance(problem, UnicodeEncodeError):  # raw bytes that are no characters, where text is wanted
        unfit = with_shown_bytes(str(problem.object)[problem.start : problem.end])
        problem = error("INVALID_CHARACTER_STRING", session.variables.values["character_set_client"], unfit)
    if isinstance(problem, SqlError) and (problem.errno in _OF_LIMITS or len(problem.message) > _QUOTES_LARGE_VALUE):
        traceback.clear_frames(raised.__traceback__)  # they hold the large values, and are in a cycle with the error
    if isinstance(problem, SqlError):
        problem = located(session, problem)
    if means_full(problem):
        session.instance.trouble.lacked_space()
        problem = _disk_full(problem, ended=explicit and not session.transactions.explicit)
    if isinstance(problem, SqlError):
        problem = without_secrets_in_error(session, session.statement.text, problem)
    session.statement.wide = session.statement.constants_by_row = False
    if isinstance(problem, SqlError):
        problem = without_hidden_tables(session, problem)
        if problem.errno in STOPPED:
            problem = session.watch.stop_reason() or problem  # the statement may have timed out while it waited
        if problem.errno == _DEADLOCK and undoes:
            session.status_counters.count("Innodb_deadlocks")
        if problem.errno in _INTERRUPTED and explicit and not session.transactions.explicit:
            problem = error("STOPPED_WITH_TRANSACTION", problem.message)  # the client must not go on as if it were open
        problem = with_arguments(problem, args, types)
        hides = (
            session.statement.hides_values or session.statement.has_context and IN_POLICY in session.diagnostics.context.scratch
        )
        if hides and (message := without_value(problem.errno, problem.message)) != problem.message:
            problem = SqlError(problem.errno, problem.sqlstate, message)
        session.diagnostics.row_count = -1
        if not session.statement.has_context:  # it failed before it had a list of warnings of its own
            session.new_context(storing=False)
        context = session.diagnostics.context
        context.muted = False
        last_listed = context.warnings[-1].message if context.warnings else None
        if problem.message not in (last_listed, context.unlisted_error):
            context.warn_error(problem, "Error")
    if session.instance.audit.rules.on:
        hooks.failed(session, problem)
    return problem


def located(session: State, problem: SqlError) -> SqlError:
    """Return the error for a damaged page with its table's name, and log it. Any other error is returned as it is."""
    if problem.errno != _DAMAGED or problem.tables or session.remote is not None or REPAIR_ADVICE not in problem.message:
        return problem
    return without_hidden_tables(session, session.instance.trouble.met_damage(session.statement.text))


def without_hidden_tables(session: State, problem: SqlError) -> SqlError:
    """Remove the names of tables from an error or a warning, unless the account may see them all."""
    granted = session.security.granted_privileges
    if granted is None or all(sees_table(granted, *table) for table in problem.tables):
        return problem
    return without_names(problem)


def without_secrets_in_error(session: State, text: str, problem: SqlError) -> SqlError:
    """Remove secrets from a syntax error, which quotes the statement and may end up in application logs."""
    own = session.temporaries.by_name.values()
    names = secret_names(session.storage.catalog, own) if problem.errno == PARSE_ERROR else frozenset[str]()
    if not names:
        return problem
    # Redacting by name would tell an ordinary account the names of objects that it may not see.
    hidden = secrets_in(text, names) if session.security.granted_privileges is None else "values"
    if hidden is None:
        return problem
    flags = session.scope.flags
    is_doubtful = has_doubtful_quote(text, flags)  # the quoted part may then begin inside a string
    message = _NEAR.sub(lambda found: MASK if is_doubtful else without(hidden, found[0], flags), problem.message)
    return SqlError(problem.errno, problem.sqlstate, message)


def _disk_full(problem: BaseException, *, ended: bool) -> SqlError:
    """Return the disk-full error.  `ended` means that the engine rolled back the whole transaction."""
    if ended:
        return error("DISK_FULL_IN_TRANSACTION", "no changes were stored")
    if isinstance(problem, SqlError) and problem.errno != UNKNOWN_ERROR:
        return problem
    return error("DISK_FULL", str(problem)[:200])
