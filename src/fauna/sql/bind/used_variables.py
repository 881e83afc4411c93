"""What a statement does with variables, as far as its plan depends on that."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from fauna.answer import SqlType
from fauna.sql import ast
from fauna.sql.parse.trees import walk

VariableRead = tuple[str, str | None]
"""A system variable's name and scope."""


@dataclass(slots=True)
class UserVariables:
    """type_now   of one, before the statement
    assigned   filled while binding: type of each that `:=` has set; `assignments` counts them
    given_back filled while binding: what OUT parameters of functions set, as `ast.Variable.target`
    may_change filled while binding: a stored function may set any of them
    """

    type_now: Callable[[str], SqlType]
    assigned: dict[str, SqlType] = field(default_factory=dict)
    assignments: int = 0
    may_change: bool = False
    given_back: set[int | str] = field(default_factory=set)
    _setting: frozenset[str] | None = None

    def are_set_by(self, statement: ast.Statement | None) -> frozenset[str]:
        """Names, in lower case, of those that the statement sets with `:=`."""
        if self._setting is None:
            self._setting = frozenset([node.name.lower() for node in walk(statement) if isinstance(node, ast.AssignVariable)])
        return self._setting


@dataclass(slots=True)
class SystemVariables:
    """value   of one, by name and scope
    held    filled while binding: those whose values the plan holds; None: they make it volatile
    """

    value: Callable[[str, str | None], object]
    held: dict[VariableRead, object] | None = None
