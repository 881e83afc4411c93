"""SET STATEMENT a = 1, b = 2 FOR query: the settings apply while the query runs, and its plan is cached as usual.

The digest (see `parser.normalize`) identifies the settings; their values are among the literals.  The plan is cached under
the digest and the scope that the settings produce.  That scope may equal the session's own, so the digest gets a prefix that
is looked up only after the settings are applied.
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
    """Return the text's settings; None unless it is SET STATEMENT … FOR a query whose plan can be cached."""
    flags, plans = session.current_scope().flags, session.instance.plans
    key = (normalized.digest, flags)
    cached = plans.settings.get(key)
    if cached is None:
        cached = plans.settings.put(key, (_kept(parse_full(normalized.text, flags, markers=False)),))
    found = cached[0]
    return None if found is None else tuple([_with_literals(item, normalized.literals) for item in found])


def digest_for(normalized: Normalized) -> Normalized:
    """Return the digest under which the query's plan is cached."""
    return normalized._replace(digest=_DIGEST + normalized.digest)


def _kept(parsed: Parsed) -> Settings | None:
    statement = parsed.statement
    if not isinstance(statement, ast.SetForStatement) or not isinstance(statement.statement, ast.QueryStatement):
        return None
    # Another text with this digest may have a different type length, and a different sql_mode changes how it is parsed.
    digested = any(number < statement.literals for number in parsed.structural)
    return None if digested or any(item.name.lower() == "sql_mode" for item in statement.settings) else statement.settings


def _with_literals(item: ast.SetSystemVariable, literals: tuple[LiteralValue, ...]) -> ast.SetSystemVariable:
    def of_this_text(node: object) -> object | None:
        return replace(node, value=literals[node.index]) if isinstance(node, ast.Literal) and node.index is not None else None

    value = item.value
    return item if value is None else replace(item, value=cast(ast.Expr, replaced(value, of_this_text)))
