"""A statement's use of variables, as far as its plan depends on it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import field

from fauna.nodes import mutable
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sqltypes import SqlType

VariableRead = tuple[str, str | None]
"""A system variable's name and scope."""


@mutable
class UserVariables:
    """The user variables of a statement.

    type_now    returns a variable's type before the statement
    assigned    filled while binding: the type of each variable that `:=` has set; `assignments` counts them
    given_back  filled while binding: the targets of functions' OUT parameters, as `ast.Variable.target`
    widened     filled while binding: those that are read with more digits than they start with
    may_change  filled while binding: a stored function may set any of them
    define_columns  the query being bound gives a table or a recursion its column types, so a DECIMAL must hold later values too
    """

    type_now: Callable[[str], SqlType]
    assigned: dict[str, SqlType] = field(default_factory=dict)
    assignments: int = 0
    may_change: bool = False
    define_columns: bool = False
    given_back: set[int | str] = field(default_factory=set)
    widened: set[str] = field(default_factory=set)
    _setting: dict[str, list[ast.Expr]] | None = None

    def are_set_by(self, statement: ast.Statement | None) -> Mapping[str, Sequence[ast.Expr]]:
        """Return the values that the statement assigns with `:=`, by the variable's name in lower case."""
        if self._setting is None:
            self._setting = {}
            for node in walk(statement):
                if isinstance(node, ast.AssignVariable):
                    self._setting.setdefault(node.name.lower(), []).append(node.value)
        return self._setting


@mutable
class SystemVariables:
    """The system variables of a statement.

    value   returns a variable's value, by name and scope
    held    filled while binding: those whose values the plan holds; with None they make it volatile
    """

    value: Callable[[str, str | None], object]
    held: dict[VariableRead, object] | None = None
