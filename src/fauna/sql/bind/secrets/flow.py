"""The flow of secret columns through a bound query: where their masks would be displayed, and where they would be used.  Pure.

`_passes` and `_ignored` are the allow-lists.  Every other operation and clause uses its operands.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from fauna.catalog.schema import Column, Table
from fauna.ir.ciphertext import compares_two_columns, searched
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    CteSource,
    DerivedSource,
    JoinSource,
    Op,
    QueryOp,
    Source,
    TableSource,
    Typed,
    WindowOp,
    is_stored_call,
    is_volatile_call,
)
from fauna.ir.operations import (
    Among,
    Between,
    CallbackFunction,
    Collated,
    Comparison,
    Count,
    Is,
    Like,
    Logic,
    NotZero,
    OneValue,
    OnlyValue,
    Same,
)
from fauna.sql.bind.bound_trees import nodes_of
from fauna.sql.bind.expressions.instants import converted_instant
from fauna.sqltypes import BOOL_TYPE, CHARS


class Secret(NamedTuple):
    """A secret column.  is_text: its mask is NULL only for NULL.  refusal: why no account may use it, if none may."""

    database: str
    table: str
    column: str
    is_hashed: bool = False
    is_text: bool = True
    refusal: str = ""


Secrets = frozenset[Secret]
_NONE: Final[Secrets] = frozenset()
_TESTS: Final = (Among, Between, Comparison, Count, Is, Like, Logic, NotZero)
_JUST_ASSIGNED: Final = Secret("", "", "", is_hashed=True, refusal="reading a password that the same statement assigns")
_NOT_HASHED_YET: Final = Secret("", "", "", is_hashed=True, refusal="using a password from before its column became HASHED")


class Flow(NamedTuple):
    """The secret columns behind a value.

    shown    the value is that column's, so it may be its mask
    used     the value is wrong if that column is masked
    origins  the value reveals that column's plaintext or hash; truth values and counts do not
    """

    shown: Secrets = _NONE
    used: Secrets = _NONE
    origins: Secrets = _NONE

    @property
    def masks(self) -> Secrets:
        return self.shown | self.used


def _merged(flows: Iterable[Flow]) -> Flow:
    return Flow(*[_NONE.union(*sets) for sets in zip(*flows, strict=True)])


class Tracer:
    """A pass over one query.  A derived column counts only where it is read, so a view may have unusable columns.

    ordered   the `id` of each query whose ORDER BY matters
    returned  gives the ENCRYPTED columns that a stored function may return, given its database and name
    used      the result: the columns whose masks would decide rows, their order or a side effect
    """

    def __init__(self, ordered: set[int], returned: Callable[[str, str], Iterable[Secret]]) -> None:
        self._ordered = ordered
        self._returned = returned
        self._columns: dict[str, Mapping[str, Flow]] = {}  # by source alias or CTE name, and physical name
        self.used: set[Secret] = set()

    def outputs(self, query: BoundQuery) -> list[Flow]:
        """Trace a query, and return the flow of each of its columns."""
        for cte in query.ctes:
            self._columns[cte.name], before = {}, None
            while before != self._columns[cte.name]:  # one that reads itself may pass a value on from column to column
                before = self._columns[cte.name]
                self._columns[cte.name] = dict(zip(cte.columns, self.outputs(cte.query), strict=False))
        if isinstance(query, BoundSelect):
            found = self._select(query)
        elif isinstance(query, BoundSetOperation):
            found = [_merged(pair) for pair in zip(self.outputs(query.left), self.outputs(query.right), strict=True)]
            self._use(() if query.op.endswith("UNION ALL") else found)
        else:
            found = [_merged(map(self.value, column)) for column in zip(*query.rows, strict=True)]
        if id(query) in self._ordered:
            self._use([found[key.position - 1] for key in query.order_by if key.position])
            self._use([self.value(key.expr) for key in query.order_by if key.expr is not None])
        return found

    def _select(self, query: BoundSelect) -> list[Flow]:
        if query.source is not None:
            self._source(query.source)
        values = [output.expr for output in query.outputs]
        groups = [key.expr or values[key.position - 1] for key in query.group_by]
        compared = [*(groups if query.rollup else _deciding(groups)), *_deciding(values if query.distinct else ())]
        self._use([self.value(node) for node in (query.where, query.having, *compared) if node is not None])
        return [self.value(node) for node in values]

    def _source(self, source: Source) -> None:
        if isinstance(source, JoinSource):
            self._source(source.left)
            self._source(source.right)
            self._use([] if source.on is None else [self.value(source.on)])
        elif isinstance(source, DerivedSource) and source.unpacked:
            (packed,) = self.outputs(source.query)
            self._use([packed])
            self._columns[source.alias] = {f"k{number}": packed for number in range(1, source.unpacked + 1)}
        elif isinstance(source, DerivedSource):
            aliases = [each.alias for each in source.query.outputs]
            self._columns[source.alias] = dict(zip(aliases, self.outputs(source.query), strict=False))
        elif isinstance(source, CteSource):
            self._columns[source.alias] = self._columns.get(source.cte, {})
        elif isinstance(source, TableSource) and source.past is not None:
            then: dict[str, Flow] = {}
            hashed = {column.number for column in source.table.columns if column.is_hashed}
            for column, node in [pair for versions in source.past.versions for pair in versions.columns]:
                then[column.physical] = _merged([then.get(column.physical, Flow()), self._version(column, node, hashed)])
            self._columns[source.alias] = then

    def _version(self, column: Column, node: Typed, hashed: set[int]) -> Flow:
        """Trace a column of a row version.  Unless it is VIRTUAL, its expression only converts the value to a later type."""
        flow = self.value(node)
        if column.generated and not column.stored and not (isinstance(node, Op) and _masked_by(node)):
            return flow
        stored = [each.column for each in nodes_of(node) if isinstance(each, ColumnRef) and each.column is not None]
        was_plain = column.number in hashed and any(not each.is_hashed for each in stored)
        return Flow(flow.masks, _NONE, flow.origins | {_NOT_HASHED_YET} if was_plain else flow.origins)

    def _use(self, flows: Iterable[Flow]) -> None:
        self.used.update(*[flow.masks for flow in flows])

    def value(self, node: Typed) -> Flow:
        """Trace an expression over the row sources that have been traced."""
        if isinstance(node, ColumnRef):
            return _merged([_of_column(node), self._columns.get(node.source, {}).get(node.physical, Flow())])
        if isinstance(node, QueryOp):
            outputs = self.outputs(node.query)
            if isinstance(node.operation, (OneValue, OnlyValue)):
                return outputs[0]
            return Flow(used=_merged([*outputs, *map(self.value, node.args)]).masks if node.args else _NONE)  # EXISTS has none
        if isinstance(node, WindowOp):
            keys = [*node.partition_by, *[key.expr for key in node.order_by if key.expr is not None]]
            return _computed([self.value(node.function)], map(self.value, keys))
        return self._call(node) if isinstance(node, (Op, AggregateOp)) else Flow()

    def _call(self, node: Op | AggregateOp) -> Flow:
        args = [self.value(each) for each in node.args]
        if (secret := _masked_by(node)) is not None:
            origins = args[0].origins if secret.is_hashed or not secret.column else args[0].origins | {secret}
            return Flow(args[0].shown | {secret, *[each for each in origins if each.refusal]}, args[0].used, origins)
        if _passes(node):
            return args[0]
        args = [flow._replace(shown=flow.shown - _ignored(node, arg, flow)) for arg, flow in zip(node.args, args, strict=True)]
        if is_volatile_call(node) or node.name == "LAST_INSERT_ID":  # it has its effect even if nothing reads the result
            self._use(args)
        if is_stored_call(node) and isinstance(node.operation, CallbackFunction):
            args.append(Flow(origins=frozenset(self._returned(str(node.operation.first[0]), str(node.operation.first[1])))))
        if isinstance(node.operation, _TESTS) or node.type is BOOL_TYPE or node.name in ("IS HASH OF", "ISNULL"):
            return _computed([], args)
        keys = [key.expr for key in node.order_by if key.expr is not None] if isinstance(node, AggregateOp) else []
        return _computed(args, map(self.value, keys))


def _computed(operands: Sequence[Flow], deciding: Iterable[Flow]) -> Flow:
    """Return the flow of a value that is made from `operands`, in a way that also depends on `deciding`."""
    return Flow(used=_merged([*operands, *deciding]).masks, origins=_merged(operands).origins)


def secret_of(table: Table, column: Column) -> Secret:
    return Secret(table.schema, table.name, column.name, column.is_hashed, column.sql_type.kind in CHARS)


def _of_column(node: ColumnRef) -> Flow:
    """Return the flow of a table's column.  A hash is masked only where `bind.hashed` exposes it."""
    if node.table is None or node.column is None or not node.column.secret or node.unmasked and node.column.is_encrypted:
        return Flow()
    secret = frozenset({secret_of(node.table, node.column)})
    return Flow(secret if node.column.is_encrypted and not node.authority else _NONE, _NONE, secret)


def _masked_by(node: Op | AggregateOp) -> Secret | None:
    """Return the column whose mask the operation may give instead of its operand."""
    call = node.operation
    if not isinstance(call, CallbackFunction):
        return None
    names = [str(each) for each in call.last]
    if call.name == "shown_hash":
        return Secret(names[0], names[1], names[2], is_hashed=True)
    if call.name == "shown_":
        return Secret(names[1], names[2], names[3], is_text=bool(call.last[0]))
    if call.name == "never_shown":
        return _NOT_HASHED_YET._replace(is_text=bool(call.last[0]))
    return _JUST_ASSIGNED if call.name == "masked_hash" else None


def _passes(node: Op | AggregateOp) -> bool:
    """Tell whether the operation only changes how its operand is typed or presented."""
    return isinstance(node.operation, (Same, Collated)) or converted_instant(node) is not None


def _ignored(node: Op | AggregateOp, operand: Typed, flow: Flow) -> Secrets:
    """Return the masks of an operand with which the operation still gives the true result."""
    if node.name in ("IS NULL", "ISNULL", "COUNT") and not (isinstance(node, AggregateOp) and node.distinct):
        return frozenset([each for each in flow.shown if each.is_text])
    by_ciphertext = compares_two_columns(node.operation, node.args) or operand is searched(node.operation, node.args)
    return flow.shown if by_ciphertext else _NONE


def _deciding(keys: Sequence[Typed]) -> list[Typed]:
    """Leave out of the keys of DISTINCT or GROUP BY the columns of a table whose primary key is among them, as ORMs write it."""
    columns = [_bare(key) for key in keys]
    named = {(each.source, each.name.lower()) for each in columns if isinstance(each, ColumnRef)}

    def is_implied(node: Typed) -> bool:
        if not isinstance(node, ColumnRef) or node.table is None or (key := node.table.primary_key) is None:
            return False
        parts = [part.column.lower() for part in key.parts]
        return node.name.lower() not in parts and all((node.source, part) in named for part in parts)

    return [key for key, column in zip(keys, columns, strict=True) if not is_implied(column)]


def _bare(node: Typed) -> Typed:
    return _bare(node.args[0]) if isinstance(node, Op) and (_passes(node) or _masked_by(node) is not None) else node
