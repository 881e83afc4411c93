"""EXPLAIN: SQLite's plan in MySQL's columns, with the names that the statement gives its tables.

SQLite reports a tree of steps: `SEARCH a1 USING INDEX i7_2 (c2=?)`, `CO-ROUTINE a3`, `USE TEMP B-TREE FOR ORDER BY`.  Values
that it does not report (the row count of part of a table) are NULL.
"""

from __future__ import annotations

import re
import time
from collections.abc import Mapping, Sequence
from math import inf
from typing import Final, NamedTuple

from fauna.catalog.schema import Index, Table
from fauna.catalog.sqlite.row_versions import SCHEMA
from fauna.errors import error, unsupported
from fauna.execute.scatter_gather import Fetched
from fauna.ir.statements import Statement
from fauna.nodes import immutable
from fauna.parser import ast
from fauna.plan.distribution import COMPUTED, Distribution
from fauna.plan.parameters import ShardStatement
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.plan.steps import GatherAndFinish, GatherFrom, OnOneShard, ReadStep, to_read, to_write
from fauna.plan.writing import DeletePlan, InsertPlan, RowwiseDeletePlan, RowwiseUpdatePlan, UpdatePlan
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.binding import bind_context, planned
from fauna.session.evaluation import batches
from fauna.session.explain import analyze
from fauna.session.explain import json as explain_json
from fauna.session.explain.access_paths import Access, Select
from fauna.session.explain.partitions import COLUMN as PARTITIONS
from fauna.session.explain.partitions import with_partitions
from fauna.session.explain.ref_column import note_refs
from fauna.session.privileges.check import may_explain
from fauna.session.run_plans import update_statistics
from fauna.session.state import State
from fauna.session.status.information import info_context
from fauna.sql.bind.context import SlotTypes
from fauna.sqltypes import Kind, ResultColumn, Row, SqlType, varchar

EXPLAIN_COLUMNS: Final = (
    ResultColumn("id", SqlType(Kind.BIGINT, 3, unsigned=True)),
    ResultColumn("select_type", varchar(19)),
    ResultColumn("table", varchar(64)),
    ResultColumn("type", varchar(10)),
    ResultColumn("possible_keys", varchar(4096)),
    ResultColumn("key", varchar(64)),
    ResultColumn("key_len", varchar(4096)),
    ResultColumn("ref", varchar(1024)),
    ResultColumn("rows", varchar(64)),
    ResultColumn("Extra", varchar(255)),
)
_SHARE: Final = SqlType(Kind.DOUBLE, 4, 2)
ANALYZE_COLUMNS: Final = (
    *EXPLAIN_COLUMNS[:9], ResultColumn("r_rows", varchar(10)), ResultColumn("filtered", _SHARE),
    ResultColumn("r_filtered", _SHARE), EXPLAIN_COLUMNS[9],
)  # fmt: skip
_FILTERED: Final = ANALYZE_COLUMNS[10]
_ALL_LEFT: Final = float(explain_json.FILTERED)
_ACCESS: Final = re.compile(r"(?P<verb>SCAN|SEARCH) (?P<source>\S+)(?: USING (?P<how>.*))?")
_OF_PAST: Final = re.compile(rf"SCAN (\S+) VIRTUAL TABLE INDEX \w+:{SCHEMA} (key|scan) ")
_INDEX: Final = re.compile(r"(?P<covering>COVERING )?INDEX (?P<name>\S+)(?: \((?P<tests>.*)\))?")
# Start of a step -> select_type of what is below it.
_SELECTS: Final = {
    "CO-ROUTINE": "DERIVED",
    "MATERIALIZE": "DERIVED",
    "CORRELATED": "DEPENDENT SUBQUERY",
    "SCALAR": "SUBQUERY",
    "LIST": "SUBQUERY",
    "UNION": "UNION",
    "EXCEPT": "EXCEPT",
    "INTERSECT": "INTERSECT",
}
_TEMPORARY: Final = {"ORDER": "Using filesort", "GROUP": "Using temporary", "DISTINCT": "Using temporary"}
_RANKED: Final = "ranked"  # where the relevance of rows is looked up
_UNNAMED: Final = "(subquery-"  # wraps a UNION member, only to satisfy SQLite's grammar
Tables = Mapping[str, tuple[Table, str]]  # SQL alias -> table, its name in the statement


@immutable
class Step:
    number: int
    parent: int
    detail: str


class Bound(NamedTuple):
    """The planner's findings about a statement.  `written` maps each SQLite text to its bound statement."""

    tables: Tables
    written: Mapping[str, Statement]


def explained(selects: Sequence[Select], size: explain_json.Rows) -> list[Row]:
    """Return the rows of EXPLAIN."""
    return [row for select in selects for row in _rows(select, size)]


def selects_of(steps: Sequence[Step], tables: Tables) -> list[Select]:
    selects = [Select(1, "PRIMARY")]
    under = {0: selects[0]}
    derived: dict[str, int] = {}
    for step in steps:
        select = under.get(step.parent, selects[0])
        words = step.detail.split()
        if words[1:2] == [_RANKED] and words[0] in ("SCAN", "SEARCH"):
            selects = [each for each in selects if each is not select]  # an internal query
        elif len(words) == 2 and words[1].startswith(_UNNAMED):
            pass
        elif words[0] in _SELECTS:
            select = Select(len(selects) + 1, _SELECTS[words[0]])
            selects.append(select)
            derived[words[-1]] = select.number
        elif words[:3] == ["USE", "TEMP", "B-TREE"]:
            select.extra.append(next((note for word, note in _TEMPORARY.items() if word in words), "Using temporary"))
        elif looked_up := _looked_up(step.detail, tables):
            if not select.rows and len(selects) > 1 and select is selects[-1]:
                selects.pop()  # an internal query
            _by_index(selects, *looked_up)
        elif access := _ACCESS.fullmatch(step.detail):
            select.rows.append(_access(access, tables, derived, joined=bool(select.rows)))
        under[step.number] = select
    if len(selects) == 1:
        selects[0].kind = "SIMPLE"
    return selects


def _looked_up(detail: str, tables: Tables) -> tuple[str, Index] | None:
    """Return the table alias and index if the step reads a FULLTEXT or SPATIAL index, which is a virtual table in SQLite."""
    words = detail.split()
    if words[0] != "SCAN" or "VIRTUAL" not in words:
        return None
    found = ((alias, _index_of(table, words[1])) for alias, (table, _) in tables.items())
    return next(((alias, index) for alias, index in found if index is not None), None)


def _by_index(selects: Sequence[Select], alias: str, index: Index) -> None:
    for select in selects:
        for row in select.rows:
            if row.alias == alias:
                row.access = "fulltext" if index.kind == "FULLTEXT" else "range"
                row.key, row.used = index.name, _parts(index, None)


def with_note(rows: Sequence[Row], note: str) -> list[Row]:
    """Prefix the first row's Extra with `note`, which says on which shards the step runs."""
    (*first, extra), *others = rows
    return [(*first, f"{note}; {extra!s}" if extra else note), *others]


def insert_row(table: Table) -> Row:
    """Return the EXPLAIN row of INSERT … VALUES."""
    return (1, "INSERT", table.name, "ALL", None, None, None, None, None, None)


def merge_row(step: GatherAndFinish) -> Row:
    """Return the EXPLAIN row for merging the shards' results."""
    if step.final is not None:
        extra = "At the query node, on what was fetched"
    elif step.by_row:
        extra = "At the query node: rows in the order of their numbers"
    else:
        extra = "At the query node: rows of one shard after another"
    return (len(step.gathers) + 1, "MERGE", None, None, None, None, None, None, None, extra)


def analyzed(step: ReadStep, fetched: Sequence[Fetched], rows: int, started: float, *, named: bool) -> str:
    """Return the tree of EXPLAIN ANALYZE.  `started` is a time.perf_counter() value; `named` shows a single shard's number."""
    total = f"(actual time={(time.perf_counter() - started) * 1000:.3f} ms rows={rows})"
    if isinstance(step, OnOneShard):
        return f"-> Run on shard {step.shard}  {total}" if named else f"-> Run  {total}"
    lines = [f"-> Put together at the query node  {total}"]
    order = list(dict.fromkeys(each.gather.table for each in fetched))
    for each in sorted(fetched, key=lambda one: (order.index(one.gather.table), one.first_rows or inf, one.shard)):
        notes = [f"Fetch {each.gather.names} from shard {each.shard}"]
        notes += [f"pushed: {each.gather.shows}"] if each.gather.shows else []
        notes += [f"lookup: {shows} ({keys} key{'s' if keys != 1 else ''})" for shows, keys in each.lookups]
        notes += [f"first {each.first_rows} rows"] if each.first_rows else []
        lines.append(f"    -> {', '.join(notes)}  (actual time={each.seconds * 1000:.3f} ms rows={each.rows})")
    return "\n".join(lines)


def _rows(select: Select, size: explain_json.Rows) -> list[Row]:
    rows = select.rows or [Access(None, None, None, "No tables used")]
    extras = [each.extra for each in rows]
    if select.extra:
        extras[0] = "; ".join([note for note in (extras[0], *dict.fromkeys(select.extra)) if note])
    return [
        (
            select.number, select.kind, row.name, row.access, None if row.access == "index" else row.key, row.key,
            explain_json.key_length(row), ",".join(row.ref) or None, _shown(explain_json.estimate(row, size)), extra,
        )
        for row, extra in zip(rows, extras, strict=True)
    ]  # fmt: skip


def _shown(number: float | None, form: str = "") -> str | None:
    return None if number is None else format(number, form)


def _sizes(session: State) -> explain_json.Rows:
    sizes = info_context(session).statistics
    return lambda table: sizes(table).rows


def _access(access: re.Match[str], tables: Tables, derived: Mapping[str, int], *, joined: bool) -> Access:
    source, how = access["source"], access["how"] or ""
    if access["source"] == "CONSTANT":
        return Access(None, None, None, "No tables used")
    table, name = tables.get(source, (None, f"<derived{derived.get(source, '')}>"))
    one = "eq_ref" if joined else "const"
    if how.startswith("INTEGER PRIMARY KEY"):
        kind = one if "=" in how and "<" not in how and ">" not in how else "range"
        return Access(name, kind, "PRIMARY", "", source, table, _parts(table.primary_key if table else None, 1))
    used = _INDEX.match(how)
    if used is None:
        return Access(name, "ALL", None, "", source, table)
    index = _index_of(table, used["name"])
    extra = "Using index" if used["covering"] else ""
    if access["verb"] == "SCAN" and table is not None and index is table.clustered_key and not extra:
        return Access(name, "ALL", None, "", source, table)  # in InnoDB that index is the table
    if access["verb"] == "SCAN":
        return Access(name, "index", index.name if index else None, extra, source, table, _parts(index, None))
    tests = used["tests"] or ""
    if "<" in tests or ">" in tests:
        kind = "range"
    else:
        whole = index is not None and index.unique and tests.count("=?") == len(index.parts)
        kind = one if whole else "ref"
    searched = _parts(index, len(tests.split(" AND ")))
    return Access(name, kind, index.name if index else None, extra, source, table, searched)


def _parts(index: Index | None, count: int | None) -> tuple[str, ...]:
    return tuple([part.column for part in index.parts[:count]]) if index is not None else ()


def _index_of(table: Table | None, physical: str) -> Index | None:
    indexes = table.indexes if table is not None else ()
    return next((index for index in indexes if physical in (index.physical, index.physical_by_sort_key)), None)


def explain(session: State, statement: ast.Explain) -> Result:
    """Run EXPLAIN, showing the engine's plan."""
    if statement.format not in ("", "TRADITIONAL", "JSON"):
        raise unsupported(f"{'ANALYZE' if statement.analyze else 'EXPLAIN'} FORMAT={statement.format}")
    update_statistics(session)
    context = bind_context(session, SlotTypes())
    context.measured = statement.analyze and statement.format != ""
    compiler = context.compiler = context.compiler.recording()
    plan = planned(session, context, statement.statement)
    bound = Bound(context.tables, compiler.written)
    may_explain(session, plan.requirements)
    if statement.analyze and context.guards and context.tables:  # ANALYZE counts rows before row policies filter them
        table = max([table for table, _ in context.tables.values()], key=lambda each: each.row_security.enabled)
        raise error("POLICY_HOLDS", "ANALYZE", table.schema, table.name)
    if not isinstance(plan, QueryPlan) or plan.tables:
        session.transactions.must_open_tables()
        if not statement.analyze:
            session.transactions.count_as_read()
    if statement.analyze and session.security.audited:
        hooks.planned(session, plan)
    if statement.analyze and not statement.format:
        return _explain_analyze(session, plan)
    times = analyze.run(session, plan) if statement.analyze else None
    if isinstance(plan, InsertPlan) and plan.selected is None:
        if statement.format == "JSON":
            return _text(session, explain_json.inserted(plan.table, times), analyzed=statement.analyze)
        return _explain_result(session, statement, [insert_row(plan.table)], context.tables)
    reads = plan.selected if isinstance(plan, InsertPlan) else plan
    source = getattr(reads, "statement", None) or getattr(reads, "select", None)
    distribution: Distribution | None = getattr(reads, "distribution", None)
    if statement.format == "JSON" or times is not None:
        return _in_detail(session, plan, bound, source, distribution, times, in_json=statement.format == "JSON")
    shards = session.scope.slots.shards
    step = to_read(distribution, (), session.supply, shards)
    if isinstance(step, GatherAndFinish):
        rows = [
            (number, *row[1:])
            for number, placed in enumerate(step.gathers, 1)
            for row in _explained_gather(session, placed, bound)
        ]
        rows.append(merge_row(step))
    else:
        rows = explained(_selects(session, source, step.shard, bound), _sizes(session))
        if distribution is not None and shards > 1:
            rows = with_note(rows, _where((step.shard,)))
        elif isinstance(plan, (UpdatePlan, DeletePlan)) and plan.spread:
            rows = with_note(rows, _where(to_write(plan, (), session.supply, shards).shards))
    return _explain_result(session, statement, rows, context.tables)


def _explain_result(session: State, statement: ast.Explain, rows: Sequence[Row], tables: Tables) -> Result:
    columns: tuple[ResultColumn, ...] = EXPLAIN_COLUMNS
    if statement.extended:
        columns = (*columns[:-1], _FILTERED, columns[-1])
        rows = [(*row[:-1], _ALL_LEFT if row[3] is not None else None, row[-1]) for row in rows]
    if statement.partitions:
        rows = with_partitions(session, statement.statement, rows, tables.values())
        columns = (*columns[:3], PARTITIONS, *columns[3:])
    return Result(columns, iter(rows), status=session.status, ready=True)


def _in_detail(
    session: State, plan: Plan, bound: Bound, source: ShardStatement | None, distribution: Distribution | None,
    times: analyze.Measured | None, *, in_json: bool,
) -> Result:  # fmt: skip
    """Run EXPLAIN FORMAT=JSON or ANALYZE, which report table sizes, rows read and times."""
    step = to_read(distribution, (), session.supply, session.scope.slots.shards)
    if isinstance(step, GatherAndFinish):
        gathers: list[tuple[ShardStatement | None, int]] = [(each.gather.statement, each.shards[0]) for each in step.gathers]
    else:
        gathers = [(source, step.shard)]
    selects = [select for text, shard in gathers for select in _selects(session, text, shard, bound)]
    for number, select in enumerate(selects, 1):
        select.number = number
    sizes = _sizes(session)
    verb = "update" if isinstance(plan, (UpdatePlan, RowwiseUpdatePlan)) else "delete"
    changes = verb if isinstance(plan, (UpdatePlan, RowwiseUpdatePlan, DeletePlan, RowwiseDeletePlan)) else ""
    if in_json:
        text = explain_json.document(selects, sizes, times, changes)
        return _text(session, text, analyzed=times is not None)
    assert times is not None
    rows = [
        (*row[:9], _shown(read.read, ".2f"), _ALL_LEFT, read.left, row[9])
        for select in selects
        for row, read in zip(_rows(select, sizes), explain_json.rows_read(select, sizes, times), strict=True)
    ]
    return Result(ANALYZE_COLUMNS, iter(rows), status=session.status, ready=True)


def _text(session: State, text: str, *, analyzed: bool = False) -> Result:
    name = "ANALYZE" if analyzed else "EXPLAIN"
    return Result((ResultColumn(name, SqlType(Kind.LONGTEXT)),), iter([(text,)]), status=session.status, ready=True)


def _selects(session: State, source: ShardStatement | None, shard: int, bound: Bound) -> list[Select]:
    selects = selects_of(_steps(session, source, shard), bound.tables)
    if source is not None and source.sql in bound.written:
        note_refs(selects, bound.written[source.sql])
    return selects


def _steps(session: State, source: ShardStatement | None, shard: int) -> list[Step]:
    if source is None:
        return []
    params = source.params.build((), lambda name: None if name.startswith(COMPUTED) else session.supply(name))
    if session.remote is not None:
        planned = session.remote.query_plan(source.sql, params)
        return [Step(int(row[0]), int(row[1]), str(row[3]).partition(" VIRTUAL TABLE")[0]) for row in planned]  # type: ignore[arg-type]
    query = session.storage.shards[shard].autocommit_query
    # EXPLAIN alone does not notice new indexes or statistics: neither the connection's schema nor its cached statement would.
    ((version,),) = query("SELECT schema_version FROM pragma_schema_version, sqlite_schema LIMIT 1", (), inline=False)
    found = query(f"EXPLAIN QUERY PLAN {source.sql} /* {version!r} */", params, inline=False)
    return [Step(int(number), int(parent), _as_of_table(str(detail))) for number, parent, _, detail in found]  # type: ignore[arg-type]


def _as_of_table(detail: str) -> str:
    """Word a step that reads past rows, which are in a virtual table, like one that reads an ordinary table."""
    if (past := _OF_PAST.match(detail)) is None:
        return detail
    return f"SEARCH {past[1]} USING INTEGER PRIMARY KEY (rowid=?)" if past[2] == "key" else f"SCAN {past[1]}"


def _explained_gather(session: State, placed: GatherFrom, bound: Bound) -> list[Row]:
    gather, shards = placed.gather, placed.shards
    rows = explained(_selects(session, gather.statement, shards[0], bound), _sizes(session))
    notes = [_where(shards), *([f"pushed: {gather.shows}"] if gather.shows else [])]
    if gather.lookups:
        notes.append(f"possible lookups: {', '.join(dict.fromkeys(lookup.shows for lookup in gather.lookups))}")
    if gather.first_rows is not None:
        notes.append("first rows first")
    return with_note(rows, "; ".join(notes))


def _where(shards: Sequence[int]) -> str:
    return f"Shard{'s' if len(shards) > 1 else ''} {', '.join(map(str, shards))}"


def _explain_analyze(session: State, plan: Plan) -> Result:
    """Run the query and return the rows and time of each step, in MySQL's tree format."""
    if not isinstance(plan, QueryPlan) or plan.locking:
        raise unsupported("EXPLAIN ANALYZE of statements other than a non-locking SELECT")
    session.new_context(storing=False)
    fetched: list[Fetched] = []
    session.statement.fetch_stats = fetched
    started = time.perf_counter()
    count = sum(map(len, batches(session, plan)))
    shards = session.scope.slots.shards
    step = to_read(plan.distribution, (), session.supply, shards)
    return _text(session, analyzed(step, fetched, count, started, named=plan.distribution is not None and shards > 1))
