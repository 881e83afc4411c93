"""A table's definition without the changes of one commit, and with all later ones."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from dataclasses import replace
from typing import Any, Final

from fauna.catalog.expressions import names_in
from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Table
from fauna.ddl.alter_table import under_name, with_column_names
from fauna.ddl.rebuild.goal import Draft, plain
from fauna.errors import SqlError

_OPTIONS: Final = (
    "collation", "comment", "engine", "shard_key", "placement", "row_format", "retention", "partitioning", "time_zone",
)  # fmt: skip


def without_change(draft: Draft, before: Table, after: Table, now: Table) -> Table:
    """Return `now` without the differences between `before` and `after`.  All three have linked foreign keys."""
    if plain(after) == plain(now):
        return before
    merge = _Merge(draft, now)
    versions = before, after, now
    schema, name = merge.value("the name", *[(each.schema, each.name) for each in versions])
    was, became, are = [[(column.number, column.name) for column in each.columns] for each in versions]
    names = dict(merge.parts("the name of column", was, became, are, lambda pair: pair[0], lambda pair: pair[1]))
    b, a, n = [plain(under_name(draft.work, with_column_names(draft.work, each, names), schema, name)) for each in versions]

    def parts(what: str, of: Callable[[Table], Sequence[Any]], key: Callable[[Any], Hashable] = _name) -> tuple[Any, ...]:
        return merge.parts(what, of(b), of(a), of(n), key, _name)

    security = replace(
        n.row_security, policies=parts("policy", lambda each: each.row_security.policies),
        enabled=merge.value("row security", *[each.row_security.enabled for each in (b, a, n)]),
        forced=merge.value("row security", *[each.row_security.forced for each in (b, a, n)]),
    )  # fmt: skip
    options = {field: merge.value(f"the {field}", *[getattr(each, field) for each in (b, a, n)]) for field in _OPTIONS}
    keys = parts("foreign key", lambda each: each.foreign_keys)
    table = replace(
        n, **options, row_security=security, next_column=now.next_column,
        columns=parts("column", lambda each: each.columns, lambda column: column.number),
        indexes=tuple(sorted(parts("key", lambda each: each.indexes), key=lambda key: (key.kind != "PRIMARY", not key.unique))),
        checks=parts("check", lambda each: each.checks, lambda check: (check.name, check.column)),
        triggers=parts("trigger", lambda each: each.triggers),
        foreign_keys=tuple([replace(key, number=number) for number, key in enumerate(keys, 1)]),
    )  # fmt: skip
    _must_be_whole(draft, table)
    return table


def _name(part: Any) -> str:
    return str(part.name)


class _Merge:
    """Three-way merges, which record their conflicts in the draft."""

    def __init__(self, draft: Draft, table: Table) -> None:
        self._draft, self._table = draft, table

    def value[T](self, what: str, before: T, after: T, now: T) -> T:
        if before in (after, now):
            return now
        return before if now == after or self._draft.is_overruled(self._table.schema, self._table.name, what) else now

    def parts[T](
        self, what: str, before: Sequence[T], after: Sequence[T], now: Sequence[T], key: Callable[[T], Hashable],
        name: Callable[[T], str],
    ) -> tuple[T, ...]:  # fmt: skip
        """Merge lists.  A part that has been dropped since stays dropped, and one that returns takes its old place."""
        b, a, n = [{key(part): part for part in each} for each in (before, after, now)]
        found = {
            each: self.value(f"{what} {quote_name(name(part))}", b.get(each), a.get(each), n.get(each))
            for each, part in (a | n | b).items() if each in n or each not in a
        }  # fmt: skip
        order = list(n)
        common = [each for each in b if each in a and each in n]
        if [each for each in a if each in common] == [each for each in n if each in common]:
            earlier = iter(common)
            order = [next(earlier) if each in common else each for each in order]
        place = 0
        for each in b:
            if each not in order:
                order.insert(place, each)
            place = order.index(each) + 1
        return tuple([part for each in order if (part := found.get(each)) is not None])


def _must_be_whole(draft: Draft, table: Table) -> None:
    """Raise error 1020 if the combined definition has a column name twice, or names a column that it lacks."""
    names = [column.name.lower() for column in table.columns]
    texts = [
        *[text for column in table.columns for text in (column.generated, column.default_expr) if text],
        *[check.text for check in table.checks],
    ]
    used = [
        *[name for text in texts for name in names_in(draft.work.context.parse_expression(text))],
        *[part.column for index in table.indexes for part in index.parts],
        *[name for key in table.foreign_keys for name in key.columns],
        *table.shard_key,
        *(table.partitioning.columns if table.partitioning is not None else ()),
    ]
    problems = [f"has added another column {quote_name(name)}" for name in names if names.count(name) > 1]
    problems += [f"has used or dropped the column {quote_name(name)}" for name in used if name.lower() not in names]
    for problem in problems:
        raise SqlError(
            1020, "HY000", f"Table {quote_name(table.schema, table.name)} has changed since: a later ALTER TABLE {problem}; "
            "undo that statement first, or use FLASHBACK TABLE … TO TIMESTAMP",
        )  # fmt: skip
