"""UNION, INTERSECT and EXCEPT as SQLite text.

MariaDB returns each row at the position and in the spelling of its first occurrence; SQLite's own set operations sort.
`names` are the result columns, and `keys` identify duplicates: for text, the collation's sort key.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.ir.expressions import BoundQuery, BoundSetOperation

COMPOUND_MAX: Final = 200  # members of one compound SELECT; SQLite takes 500


def without_duplicates(rows: str, names: Sequence[str], keys: Sequence[str]) -> str:
    """Write a query that returns each row once."""
    if names == keys:
        return f"SELECT DISTINCT * FROM ({rows})"
    # Columns beside min() are those of the row that has it.
    return f"SELECT {', '.join(names)} FROM ({_numbered(rows, 'SELECT *')}) GROUP BY {', '.join(keys)} ORDER BY min(n)"


def compared(operator: str, left: str, right: str, names: Sequence[str], keys: Sequence[str]) -> str:
    """Write INTERSECT or EXCEPT, with or without ALL."""
    shown, equals = ", ".join(names), ", ".join(keys)
    both = f"{_numbered(left, 'SELECT *, 0 AS s')} UNION ALL SELECT *, 1, NULL FROM ({right})"
    if not operator.endswith(" ALL"):
        kept = "sum(s) = 0" if operator == "EXCEPT" else "sum(s) > 0 AND count(n) > 0"
        return f"SELECT {shown} FROM ({both}) GROUP BY {equals} HAVING {kept} ORDER BY min(n)"
    # Of a row that is there a times on the left and b times on the right, INTERSECT keeps the first b and EXCEPT the others.
    firsts = ", ".join(f"first_value({name}) OVER e AS {name}" for name in names)
    counted = (
        f"SELECT {firsts}, s, first_value(n) OVER e AS f, row_number() OVER e AS i, sum(s) OVER (PARTITION BY {equals}) AS b "
        f"FROM ({both}) WINDOW e AS (PARTITION BY {equals} ORDER BY s, n)"
    )
    kept, first = ("i > b", "b + 1") if operator == "EXCEPT ALL" else ("i <= b", "1")
    return f"SELECT {shown} FROM ({counted}) WHERE s = 0 AND {kept} ORDER BY i > {first}, f, i"


def _numbered(rows: str, select: str) -> str:
    return f"{select}, row_number() OVER () AS n FROM ({rows})"


def in_turn(members: list[str]) -> str:
    """Concatenate the members with UNION ALL."""
    if len(members) <= COMPOUND_MAX:
        return " UNION ALL ".join(members)
    groups = [" UNION ALL ".join(members[i : i + COMPOUND_MAX]) for i in range(0, len(members), COMPOUND_MAX)]
    return " UNION ALL ".join([f"SELECT * FROM ({group})" for group in groups])


def united(query: BoundSetOperation, operators: tuple[str, ...]) -> list[BoundQuery]:
    """Flatten a chain of these operators into its members, in order."""
    members = [query.right]
    left = query.left
    while isinstance(left, BoundSetOperation) and left.op in operators and _is_bare(left):
        members.append(left.right)
        left = left.left
    members.append(left)
    return members[::-1]


def _is_bare(query: BoundQuery) -> bool:
    return query.limit is None and not query.order_by and not query.ctes
