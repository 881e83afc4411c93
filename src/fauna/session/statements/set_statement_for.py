"""SET STATEMENT a = 1, b = 2 FOR query: the settings hold while the query runs, whose plan is kept as that of any other.

A text's shape (see `parser.normalize`) says which settings it has but for their values, which are among its literals.  The plan
is
kept under the shape and the scope that the settings make.  That may be the session's own, so the shape gets a name under which
nobody looks who has not set them.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, cast

from fauna.parser import Parsed, ast, parse_full
from fauna.parser.normalize import LiteralValue, Normalized
from fauna.parser.trees import replaced

if TYPE_CHECKING:
    from fauna.session.state import State

Settings = tuple[ast.SetSystemVariable, ...]
_DIGEST: Final = "FOR "  # no statement begins with it


def settings_of(session: State, normalized: Normalized) -> Settings | None:
    """What a text sets; None: it is no SET STATEMENT … FOR a query, or one whose plan is not kept."""
    flags, plans = session.current_scope().flags, session.instance.plans
    key = (normalized.digest, flags)
    cached = plans.settings.get(key)
    if cached is None:
        cached = plans.settings.put(key, (_kept(parse_full(normalized.text, flags, markers=False)),))
    found = cached[0]
    return None if found is None else tuple([_with_literals(item, normalized.literals) for item in found])


def digest_for(normalized: Normalized) -> Normalized:
    """Under which the plan of the query is kept."""
    return normalized._replace(digest=_DIGEST + normalized.digest)


def _kept(parsed: Parsed) -> Settings | None:
    statement = parsed.statement
    if not isinstance(statement, ast.SetForStatement) or not isinstance(statement.statement, ast.QueryStatement):
        return None
    # Another text of this shape may have another number where a type's length is; with another sql_mode it is read otherwise.
    digested = any(number < statement.literals for number in parsed.structural)
    return None if digested or any(item.name.lower() == "sql_mode" for item in statement.settings) else statement.settings


def _with_literals(item: ast.SetSystemVariable, literals: tuple[LiteralValue, ...]) -> ast.SetSystemVariable:
    def of_this_text(node: object) -> object | None:
        return replace(node, value=literals[node.index]) if isinstance(node, ast.Literal) and node.index is not None else None

    value = item.value
    return item if value is None else replace(item, value=cast(ast.Expr, replaced(value, of_this_text)))
