"""Resolution of select-list names in HAVING, GROUP BY and ORDER BY."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from fauna.errors import error
from fauna.ir.expressions import ColumnRef, Op, OutputColumn, Typed, has_aggregate
from fauna.sql.bind.expressions.quotients import QUOTIENT, item_quotient
from fauna.sql.bind.scope import clause_name


class SelectNames:
    """The output columns of a SELECT, in their order, by their names in any letter case."""

    def __init__(self, outputs: Iterable[OutputColumn] = ()) -> None:
        self._named: dict[str, list[Typed]] = {}
        self._renamed: dict[str, list[Typed]] = {}  # columns of tables, by the names that an alias hides
        for output in outputs:
            name, expr = output.name.lower(), output.expr
            self._named.setdefault(name, []).append(expr)
            if isinstance(expr, ColumnRef) and expr.name.lower() != name:
                self._renamed.setdefault(expr.name.lower(), []).append(expr)

    def find(self, name: str, clause: str) -> Typed | None:
        """Return the column of that name, or None; raise error 1052 if it is ambiguous."""
        found = self._named.get(name.lower()) or self._renamed.get(name.lower())
        if found is None:
            return None
        for expr in found:
            if not isinstance(expr, ColumnRef):
                return expr  # a computed item takes precedence over a table's column
            if expr != found[0]:
                raise error("NON_UNIQ", name, clause_name(clause))
        return found[0]

    def hides(self, name: str, column: Typed) -> bool:
        """Return whether the select list has columns of that name, none of which is `column`."""
        named = self._named.get(name.lower())
        return named is not None and column not in named


class HavingNames:
    """The names that HAVING may use outside aggregates: the columns of GROUP BY, then those of the SELECT.

    note  called for a name that means different columns in the SELECT and in GROUP BY; the latter wins
    """

    def __init__(
        self, columns: SelectNames, outputs: Iterable[OutputColumn], keys: Iterable[Typed], note: Callable[[str], None]
    ) -> None:
        self._columns = columns
        keys = list(keys)
        self._has_keys = bool(keys)
        self._grouped = [column for key in keys if (column := column_of(key)) is not None]
        self._known = [*self._grouped, *[column for o in outputs if (column := column_of(o.expr)) is not None]]
        self._note = note

    def find(self, parts: Sequence[str], look_up: Callable[[], Typed | None]) -> Typed | None:
        """Resolve a name in HAVING.  look_up: returns the column of FROM with that name."""
        if len(parts) > 1:
            column = look_up()
            return column if column in self._known else None
        (name,) = parts
        shown = self._columns.find(name, "HAVING")
        quotient = item_quotient(shown) if shown is not None else None
        if quotient is not None and (has_aggregate(quotient) or not self._has_keys):  # with the digits that are not shown
            shown = quotient
        named = [column for column in self._grouped if column.name.lower() == name.lower()]
        if any(column != named[0] for column in named):
            raise error("NON_UNIQ", name, "HAVING")
        grouped = named[0] if named else None
        if shown is None or grouped is None or column_of(shown) == grouped:
            return shown or grouped
        self._note(name)
        return grouped


def column_of(node: Typed) -> ColumnRef | None:
    """Return the column that `node` reads, ignoring time zone conversion and quotient rounding."""
    node = item_quotient(node) or node
    if isinstance(node, Op) and node.name in ("TIMESTAMP", QUOTIENT) and len(node.args) == 1:
        node = node.args[0]
    return node if isinstance(node, ColumnRef) else None
