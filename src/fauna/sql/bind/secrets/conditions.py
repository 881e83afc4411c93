"""ENCRYPTED columns in the conditions of a DEFINER view or a row policy.

The rows that these select must not depend on the reader's masks.  Their conditions therefore read plain values on the
*authority* of the view's definer or the policy's author, while the columns that the reader gets, and so the reader's own
conditions, stay masked.  If neither the reader nor the authority holds DECRYPT, the statement fails.

A condition on a column of a derived table reads an unmasked *copy* of that column, which no statement can name.  Where no
copy can be added, the column itself is read on the authority of NOBODY: it is exact for a reader with DECRYPT, and an error
otherwise.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple, cast

from fauna.catalog.schema import Column
from fauna.ir.expressions import (
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    CteSource,
    DerivedSource,
    JoinSource,
    Op,
    OrderKey,
    QueryOp,
    Source,
    TableSource,
    Typed,
)
from fauna.ir.operations import Among, Between, CallbackFunction, Case, Collated, Comparison, Is, Like, Same
from fauna.sql.bind.bound_trees import everything, rewritten, with_parts
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.secrets.orders import deciding_orders
from fauna.sql.functions.registry import FUNCTIONS, Arg
from fauna.sqltypes import CHARS, NUMERIC, STRINGS, TEMPORAL

NOBODY: Final = "-"
_COPY_SHIFT: Final = 44  # the numbers of copies are beyond those of all other columns of a table of the past
_TESTS: Final = (Among, Between, Case, Collated, Comparison, Is, Like, Same)
_TIME_ARGS: Final = frozenset({Arg.DATETIME, Arg.DATE, Arg.TIME, Arg.TEMPORAL})
_OURS: Final = frozenset({"routine_", "save_", "is_hash_of", "is_no_hash_of"})
_TEXT_FUNCTIONS: Final = frozenset(
    """
    IF COALESCE NULLIF NVL2 GREATEST LEAST CONCAT CONCAT_WS LOWER LCASE UPPER UCASE TRIM LTRIM RTRIM LEFT RIGHT MID
    SUBSTR SUBSTRING SUBSTRING_INDEX REPLACE REVERSE LENGTH OCTET_LENGTH CHAR_LENGTH CHARACTER_LENGTH LOCATE POSITION
    INSTR FIELD FIND_IN_SET STRCMP ASCII HEX MD5 SHA1 SHA2 CRC32 SOUNDEX REGEXP_LIKE JSON JSON_VALID JSON_VALUE
    JSON_EXTRACT JSON_UNQUOTE JSON_QUOTE JSON_CONTAINS JSON_CONTAINS_PATH JSON_EXISTS JSON_LENGTH JSON_OVERLAPS
    JSON_SEARCH JSON_TYPE
    """.split()
)


class _Wanted(NamedTuple):
    """An output that is read unmasked.  copy: the SQL alias of its copy; "" for the output itself."""

    position: int
    authority: str
    copy: str = ""


def view_on_authority(context: BindContext, query: BoundQuery, definer: str) -> BoundQuery:
    """Return a view's query with its conditions unmasked."""
    return _Unmasking(context, query, definer).query(query, ())


def policy_on_authority(context: BindContext, condition: Typed, author: str) -> Typed:
    """Return a policy's condition with its subqueries unmasked.  The values of the row that it is asked of stay as they are."""
    authority = author or NOBODY
    return cast(Typed, _Unmasking(context, condition, authority).unmasked(condition, authority))


class _Unmasking:
    """A top-down pass: a query's conditions record which columns they need unmasked before its sources are visited."""

    def __init__(self, context: BindContext, tree: BoundQuery | Typed, authority: str) -> None:
        self._authority = authority
        self._concealed = context.needed.concealed
        context.alias_count += 2
        self._numbers = {NOBODY: context.alias_count - 1, authority: context.alias_count}  # they tell copies apart
        parts = list(everything(tree))
        self._ctes = {cte.name: cte for part in parts if isinstance(part, BoundQuery) for cte in part.ctes}
        self._sources = {part.alias: part for part in parts if isinstance(part, (TableSource, DerivedSource, CteSource))}
        self._deciding = deciding_orders(tree)
        self._masked: set[tuple[str, str]] = set()  # by source alias and physical name: what depends on a mask
        while found := {each for source in self._sources.values() for each in self._masked_in(source)} - self._masked:
            self._masked |= found
        self._wanted: dict[str, dict[_Wanted, None]] = defaultdict(dict)  # by source alias, or by the SQL name of a CTE

    # ── what depends on a mask ──

    def _masked_in(self, source: TableSource | DerivedSource | CteSource) -> Iterator[tuple[str, str]]:
        for position, name in enumerate(self._names(source)):
            if isinstance(source, TableSource):
                is_masked = _is_masked_in_table(source, source.table.columns[position])
            elif isinstance(source, CteSource):
                is_masked = self._gives_mask(self._ctes[source.cte].query, position)
            else:
                is_masked = self._gives_mask(source.query, 0 if source.unpacked else position)
            if is_masked:
                yield source.alias, name

    def _names(self, source: TableSource | DerivedSource | CteSource) -> Sequence[str]:
        if isinstance(source, TableSource):
            return [column.physical for column in source.table.columns]
        if isinstance(source, CteSource):
            return self._ctes[source.cte].columns
        if source.unpacked:
            return [f"k{number}" for number in range(1, source.unpacked + 1)]
        return [output.alias for output in source.query.outputs]

    def _gives_mask(self, query: BoundQuery, position: int) -> bool:
        if isinstance(query, BoundSetOperation):
            return self._gives_mask(query.left, position) or self._gives_mask(query.right, position)
        values = query.outputs[position] if isinstance(query, BoundSelect) else tuple([row[position] for row in query.rows])
        return any(map(self._is_masked, everything(values)))

    def _is_masked(self, node: object) -> bool:
        if not isinstance(node, ColumnRef) or node.unmasked or node.authority:
            return False
        return (node.source, node.physical) in self._masked

    # ── expressions ──

    def unmasked(self, tree: Any, authority: str) -> Any:
        """Return the expressions in `tree` with plain values in place of masks."""
        if isinstance(tree, ColumnRef):
            return self._column(tree, authority) if self._is_masked(tree) else tree
        if isinstance(tree, QueryOp):
            whose = NOBODY if any(map(_converts_text, everything(tree.args))) else authority  # those of IN and ANY read its rows
            query = self.query(tree.query, [_Wanted(position, whose) for position in range(len(tree.query.outputs))])
            return replace(tree, args=self.unmasked(tree.args, authority), query=query)
        if isinstance(tree, OrderKey):
            expr = self.unmasked(tree.expr, authority)
            return tree if expr is tree.expr else replace(tree, expr=expr, position=0)
        if isinstance(tree, Op) and _tests_text_for_null(tree):
            return tree
        below = NOBODY if isinstance(tree, Op) and self._may_quote(tree) else authority
        return with_parts(tree, lambda part: self.unmasked(part, below))

    def _may_quote(self, node: Op) -> bool:
        """Tell whether a warning or an error of the operation could show an encrypted text or number to the reader."""
        texts = [each for each in node.args if each.type.kind in STRINGS and not _never_quotes(node)]
        numbers = [each for each in node.args if each.type.kind in NUMERIC and _reads_times(node)]
        return any(map(self._is_masked, everything((*texts, *numbers))))

    def _column(self, node: ColumnRef, authority: str) -> ColumnRef:
        source = self._sources[node.source]
        position = self._names(source).index(node.physical)
        if isinstance(source, TableSource):
            self._concealed.add(source.table.id)
            if source.past is None:
                return replace(node, authority=authority)
            copy = self._copy_of(source.table.columns[position], authority)
            self._wanted[source.alias][_Wanted(position, authority, copy.physical)] = None
            return replace(node, physical=copy.physical, column=copy)
        if isinstance(source, CteSource):
            self._wanted[source.cte][_Wanted(position, NOBODY)] = None
        elif source.unpacked or not _takes_copies(source.query):
            self._wanted[source.alias][_Wanted(0 if source.unpacked else position, NOBODY)] = None
        else:
            alias = f"{node.physical}_{self._numbers[authority]}"
            self._wanted[source.alias][_Wanted(position, authority, alias)] = None
            return replace(node, physical=alias)
        return node

    def _copy_of(self, column: Column, authority: str) -> Column:
        return replace(column, name="", number=column.number + (self._numbers[authority] << _COPY_SHIFT), invisible=True)

    def _with_subqueries(self, tree: Any) -> Any:
        """Return expressions that stay masked, with the conditions of their subqueries unmasked."""
        if isinstance(tree, QueryOp):
            return replace(tree, args=self._with_subqueries(tree.args), query=self.query(tree.query, ()))
        return with_parts(tree, self._with_subqueries)

    # ── queries ──

    def query(self, query: BoundQuery, wanted: Sequence[_Wanted]) -> BoundQuery:
        """Return the query with its conditions and the wanted outputs unmasked."""
        is_ordered = bool(query.order_by) and id(query) in self._deciding
        if isinstance(query, BoundSelect):
            query = self._select(query, _with_all_outputs(query, wanted) if query.distinct else wanted)
        elif isinstance(query, BoundSetOperation):
            if not query.op.endswith("UNION ALL") or is_ordered:
                wanted = _with_all_outputs(query, wanted)
            query = replace(query, left=self.query(query.left, wanted), right=self.query(query.right, wanted))
        else:
            if is_ordered:
                wanted = _with_all_outputs(query, wanted)
            query = replace(query, rows=tuple([self._row(row, wanted) for row in query.rows]))
        ctes = [replace(cte, query=self._cte(cte.name, cte.query)) for cte in reversed(query.ctes)]
        return replace(query, ctes=tuple(reversed(ctes)))

    def _cte(self, name: str, query: BoundQuery) -> BoundQuery:
        """Visit a CTE repeatedly until its recursive reference needs no further columns."""
        while True:
            wanted = list(self._wanted[name])
            visited = self.query(query, wanted)
            if len(wanted) == len(self._wanted[name]):
                return visited

    def _row(self, values: Sequence[Typed], wanted: Sequence[_Wanted]) -> tuple[Typed, ...]:
        own = {each.position: each.authority for each in wanted if not each.copy}
        return tuple([
            self.unmasked(value, own[position]) if position in own else self._with_subqueries(value)
            for position, value in enumerate(values)
        ])  # fmt: skip

    def _select(self, select: BoundSelect, wanted: Sequence[_Wanted]) -> BoundSelect:
        authority, outputs = self._authority, select.outputs
        if select.rollup and any(map(self._is_masked, everything(select.group_by))):  # its keys are recognised by equality
            authority, wanted = NOBODY, [_Wanted(position, NOBODY) for position in range(len(outputs))]
        values = self._row([output.expr for output in outputs], wanted)
        copies = [
            replace(outputs[position], name="", alias=copy, expr=self.unmasked(outputs[position].expr, whose))
            for position, whose, copy in wanted if copy
        ]  # fmt: skip
        select = replace(
            select,
            outputs=(*[replace(output, expr=value) for output, value in zip(outputs, values, strict=True)], *copies),
            where=self.unmasked(select.where, self._authority),
            group_by=self.unmasked(select.group_by, authority),
            having=self.unmasked(select.having, authority),
            order_by=self.unmasked(select.order_by, authority) if id(select) in self._deciding else select.order_by,
        )
        return select if select.source is None else replace(select, source=self._source(select.source))

    def _source(self, source: Source) -> Source:
        if isinstance(source, JoinSource):
            on, right = self.unmasked(source.on, self._authority), self._source(source.right)  # a lateral one reads the left
            return replace(source, on=on, right=right, left=self._source(source.left))
        if isinstance(source, DerivedSource) and _is_json_table(source):  # its document decides how many rows it has
            self._wanted[source.alias][_Wanted(0, NOBODY)] = None
        wanted = list(self._wanted[source.alias])
        if isinstance(source, DerivedSource):
            return replace(source, query=self.query(source.query, wanted))
        return self._past(source, wanted) if isinstance(source, TableSource) and wanted else source

    def _past(self, source: TableSource, wanted: Sequence[_Wanted]) -> TableSource:
        """Add the wanted copies to a table of the past, whose versions apply the masks."""
        assert source.past is not None
        table, versions = source.table, source.past.versions
        for position, authority, _ in wanted:
            column = table.columns[position]
            copy = self._copy_of(column, authority)
            table = replace(table, columns=(*table.columns, copy))
            versions = tuple([
                replace(each, columns=(*each.columns, (copy, _version_value(_value_in(each.columns, column), authority))))
                for each in versions
            ])  # fmt: skip
        return replace(source, table=table, past=replace(source.past, versions=versions))


def _with_all_outputs(query: BoundQuery, wanted: Sequence[_Wanted]) -> list[_Wanted]:
    """Want every output unmasked, for a query in which all values decide which rows there are."""
    others = set(range(len(query.outputs))) - {each.position for each in wanted}
    return [*wanted, *[_Wanted(position, NOBODY) for position in others]]


def _is_json_table(source: DerivedSource) -> bool:
    packed = source.query.outputs[0].expr if source.unpacked else None
    return isinstance(packed, Op) and packed.name == "JSON_TABLE"


def _takes_copies(query: BoundQuery) -> bool:
    return isinstance(query, BoundSelect) and not query.distinct and not query.rollup


def _tests_text_for_null(node: Op) -> bool:
    """Tell whether the mask gives the right answer: that of a text is NULL only for NULL."""
    return node.name == "IS NULL" and isinstance(node.args[0], ColumnRef) and node.args[0].type.kind in CHARS


def _never_quotes(node: Op) -> bool:
    """Tell whether the operation has no warning or error that shows a text operand."""
    operation = node.operation
    if node.name == "CAST" or node.name == "FIELD" and any(each.type.kind not in STRINGS for each in node.args):
        return False
    is_ours = isinstance(operation, CallbackFunction) and operation.name in _OURS
    return is_ours or isinstance(operation, _TESTS) or node.name in _TEXT_FUNCTIONS


def _reads_times(node: Op) -> bool:
    """Tell whether the operation may take a number for a date or a time, and warn of one that is invalid."""
    function = FUNCTIONS.get(node.name)
    takes_times = function is not None and not _TIME_ARGS.isdisjoint(function.args)
    return not isinstance(node.operation, _TESTS) and (takes_times or node.type.kind in TEMPORAL or node.name == "FROM_UNIXTIME")


def _converts_text(node: object) -> bool:
    if not isinstance(node, Op) or _never_quotes(node):
        return False
    return any(isinstance(each, ColumnRef) and each.table is None and each.type.kind in STRINGS for each in node.args)


def _is_masked_in_table(source: TableSource, column: Column) -> bool:
    if source.past is None:
        return column.is_encrypted
    return any(_masks(part) for each in source.past.versions for part in everything(_value_in(each.columns, column)))


def _value_in(columns: Sequence[tuple[Column, Typed]], column: Column) -> Typed:
    return next(value for each, value in columns if each.number == column.number)


def _masks(node: object) -> bool:
    """Tell whether a part of a row version gives the mask: an ENCRYPTED column, or one that was encrypted later."""
    if isinstance(node, ColumnRef):
        return node.column is not None and node.column.is_encrypted and not node.unmasked and not node.authority
    return isinstance(node, Op) and isinstance(node.operation, CallbackFunction) and node.operation.name == "shown_"


def _version_value(value: Typed, authority: str) -> Typed:
    def change(node: Any) -> Typed | None:
        if not _masks(node):
            return None
        if isinstance(node, ColumnRef):
            return replace(node, authority=authority)
        return cast(Op, replace(node, operation=CallbackFunction("granted_", (authority, *node.operation.last[1:]))))

    return cast(Typed, rewritten(value, change))
