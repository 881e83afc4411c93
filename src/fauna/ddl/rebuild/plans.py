"""What each statement asks of a draft."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import Any, Final

from fauna.catalog import difference
from fauna.catalog.lineage import lineage, present_table
from fauna.catalog.schema import Catalog, Database, Relation, Sequence, Table, View, is_reserved
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.values import keeps_values
from fauna.ddl.alter_table import under_name
from fauna.ddl.databases import check_name
from fauna.ddl.rebuild.goal import Draft, Undone, Version, Wanted, is_stored_alike, plain
from fauna.ddl.rebuild.moved import Move
from fauna.ddl.rebuild.undone_table import without_change
from fauna.errors import error

Name = tuple[str, str]
VersionOf = Callable[[Table], Version]
_ATTRIBUTES: Final = ("collation", "comment", "retention")
_PROGRAMS: Final = ("procedures", "functions", "events")


def restore_table(
    draft: Draft, past: Catalog, source: Version, name: Name, present: Table | None = None, *, is_copy: bool = False
) -> None:
    """Give a name a table of the catalog `past`, in place of `present`."""
    table = under_name(draft.work, draft.links.linked(source.table, past), *name)
    _add(draft, table, source, present, is_copy=is_copy)


def _add(draft: Draft, table: Table, source: Version, present: Table | None, *, is_copy: bool = False) -> None:
    is_kept = (
        present is not None and lineage(present) == lineage(table) and is_stored_alike(table, present)
        and draft.history.has_same_rows(source, present)
    )  # fmt: skip
    draft.add_table(Wanted(table, None if is_kept else source, present, is_copy=is_copy))


def restore_database(draft: Draft, past: Catalog, name: str, version_of: VersionOf) -> None:
    """Give a database the objects that it has in `past`, and no others."""
    then, now = past.databases[name], draft.before.database(name) or Database(name)
    check_name(draft.work, name)
    draft.put_database(then)
    left = dict(now.relations)
    tables = [each for each in then.relations.values() if isinstance(each, Table)]
    lineages = {lineage(each): each for each in left.values() if isinstance(each, Table)}
    continued = {table.id: left.pop(lineages[lineage(table)].name) for table in tables if lineage(table) in lineages}
    for relation in then.relations.values():
        if isinstance(relation, Table):
            present = continued.get(relation.id) or left.pop(relation.name, None)
            if present is not None and not isinstance(present, Table):
                draft.remove(present)
                present = None
            _add(draft, draft.links.linked(relation, past), version_of(relation), present)
        elif not _is_same(relation, present := left.pop(relation.name, None)):
            draft.add_other(relation, present, relation if isinstance(relation, Sequence) else None)
    for relation in left.values():
        draft.remove(relation)


def differs_only_in_tables(then: Database, now: Database) -> bool:
    """Tell whether two versions of a database have the same names of tables, and are the same in all else."""
    pairs = [(each, now.relations.get(name)) for name, each in then.relations.items()]
    is_same = all(isinstance(one, Table) and isinstance(other, Table) or _is_same(one, other) for one, other in pairs)
    return (
        is_same and len(pairs) == len(now.relations) and replace(then, relations=now.relations, generation=now.generation) == now
    )


def _is_same(one: Relation | None, other: Relation | None) -> bool:
    if isinstance(one, View) and isinstance(other, View):
        return replace(one, on_server=other.on_server) == other
    if isinstance(one, Sequence) and isinstance(other, Sequence):
        return replace(one, id=other.id) == other
    return one == other


def copy_database(
    draft: Draft, past: Catalog, name: str, target: str, version_of: VersionOf, fork_definer: Callable[[str], str] | None = None
) -> None:
    """Create a database with the objects that `name` has in `past`.

    With `fork_definer` it is a fork: its tables start their own histories, and its events are disabled."""
    check_name(draft.work, target)
    if draft.before.database(target) is not None:
        raise error("DB_CREATE_EXISTS", target)
    move = Move(past.databases[name], target, fork_definer or str)
    database = move.database()
    if fork_definer is not None:
        database = replace(database, events={key: replace(each, status="DISABLED") for key, each in database.events.items()})
    draft.put_database(database)
    for relation in past.databases[name].relations.values():
        if isinstance(relation, Table):
            table = move.table(draft.links.linked(relation, past))
            draft.add_table(Wanted(table, version_of(relation), is_copy=fork_definer is not None))
        elif isinstance(relation, View):
            draft.add_other(move.view(relation), None)
        else:
            draft.add_other(replace(relation, schema=target), None, relation)


# ── one commit ──


def undo_commit(draft: Draft, before: Catalog, after: Catalog, time_us: int, written: Collection[str]) -> None:
    """Take back the differences between two catalogs.  `written` has the physical tables whose rows the commit changed."""
    for name in dict.fromkeys([*before.databases, *after.databases]):
        if not is_reserved(name):
            _undo_database(draft, name, before.database(name), after.database(name))
    relations = [
        {(each.schema, each.name): each for each in difference.lost(one, other) if other.relation(each.schema, each.name) != each}
        for one, other in ((before, after), (after, before))
    ]
    for side, catalog in zip(relations, (before, after), strict=True):
        side |= {(each.schema, each.name): each for each in catalog.tables() if each.physical in written}
    was, became = [
        {lineage(each): each for each in side.values() if isinstance(each, Table) and not is_reserved(each.schema)}
        for side in relations
    ]
    for number in was | became:
        _undo_table(draft, (before, after), was.get(number), became.get(number), time_us, written)
    others = [{name: each for name, each in side.items() if not isinstance(each, Table)} for side in relations]
    _undo_others(draft, others[0], others[1])


def _undo_database(draft: Draft, name: str, was: Database | None, became: Database | None) -> None:
    now = draft.before.database(name)
    if was == became or now is None and became is not None:
        return
    b, a, n = was or Database(name), became or Database(name), now or Database(name)
    changes: dict[str, Any] = {}
    for field in _ATTRIBUTES if was is not None and (became is None) == (now is None) else ():
        changes[field] = _merged(draft, name, "", f"the {field}", *[getattr(each, field) for each in (b, a, n)])
    for field in _PROGRAMS:
        sides: list[Mapping[str, object]] = [getattr(each, field) for each in (b, a, n)]
        found = {
            key: _merged(draft, name, key, f"the {field[:-1]}", *[side.get(key) for side in sides])
            for key in {**sides[2], **sides[0]} if key in sides[2] or key not in sides[1]
        }  # fmt: skip
        changes[field] = {key: program for key, program in found.items() if program is not None}
    draft.put_database(replace(n, **changes))
    if was is None:
        _undo_creation(draft, a, n)


def _undo_creation(draft: Draft, made: Database, now: Database) -> None:
    """Drop a database, unless it has gained objects that stay."""
    own = {lineage(each) for each in made.relations.values() if isinstance(each, Table)}
    gained = [
        each for each in now.relations.values()
        if (lineage(each) not in own if isinstance(each, Table) else each.name not in made.relations)
    ]  # fmt: skip
    has_programs = any(getattr(now, field).keys() - getattr(made, field).keys() for field in _PROGRAMS)
    if (gained or has_programs) and draft.is_overruled(now.name, "", "the database, which has new objects"):
        draft.put_database(replace(now, procedures={}, functions={}, events={}))
        for relation in gained:
            draft.remove(relation)
    draft.drop_if_empty(now.name)


def _merged(draft: Draft, schema: str, name: str, what: str, *versions: object) -> object:
    before, after, now = versions
    if before in (after, now):
        return now
    return before if now == after or draft.is_overruled(schema, name, what) else now


def _undo_others(draft: Draft, was: Mapping[Name, Relation], became: Mapping[Name, Relation]) -> None:
    """Undo the changes of views and sequences."""
    for name in {**was, **became}:
        b, a, now = was.get(name), became.get(name), draft.work.catalog.relation(*name)
        if _is_same(b, now) or a is not None and now is None:
            continue
        if not _is_same(a, now) and not draft.is_overruled(*name, "the definition"):
            continue
        if isinstance(b, (View, Sequence)):
            moved = [each for each in became.values() if isinstance(each, Sequence) and each.id == getattr(b, "id", 0)]
            draft.add_other(b, now, next(iter(moved), b) if isinstance(b, Sequence) else None)
        elif now is not None:
            draft.remove(now)


def _undo_table(
    draft: Draft, catalogs: tuple[Catalog, Catalog], was: Table | None, became: Table | None, time_us: int,
    written: Collection[str],
) -> None:  # fmt: skip
    history, known = draft.history, was or became
    assert known is not None
    now = present_table(draft.before, known)
    if became is None:
        if now is None:
            _bring_back(draft, catalogs, history.before(known, time_us))
        return
    if now is None:
        if was is not None:
            raise error("NO_SUCH_TABLE", *_name_of(history.last(known)))
        return
    a, n = draft.links.linked(became, catalogs[1]), draft.links.linked(now, draft.before)
    left = history.after(became, time_us)

    def is_untouched(*, if_quick: bool) -> bool:
        return left is not None and plain(a) == plain(n) and history.has_same_rows(left, now, if_quick=if_quick)

    if was is None:
        if is_untouched(if_quick=False) or draft.is_overruled(*_name_of(now), "the table, whose rows or definition have changed"):
            draft.remove(now)
        return
    table = without_change(draft, draft.links.linked(was, catalogs[0]), a, n)
    keeps_rows = was.id == became.id and was.physical not in written and was.partitioning == became.partitioning
    keeps_rows = keeps_rows and _keeps_values(was, became)
    if keeps_rows and is_stored_alike(table, n):
        draft.add_table(Wanted(table, None, now, is_past=False))
    elif not keeps_rows and is_untouched(if_quick=_is_easy_to_merge(was, became)):
        draft.add_table(Wanted(table, history.before(was, time_us), now, is_past=False))
    else:
        undone = _undone(was, became, left, time_us, keeps_rows=keeps_rows)
        draft.add_table(Wanted(table, history.before(was, time_us), now, undone, is_past=False))


def _undone(was: Table, became: Table, left: Version | None, time_us: int, *, keeps_rows: bool) -> Undone:
    if left is not None:
        return Undone(left, "KEPT" if keeps_rows else "RECORDED")
    if was.created != became.created or plain(was) == plain(became):  # no ALTER TABLE has made its rows
        raise error(
            "UNKNOWN_ERROR", f"the rows that the commit left in {became.name} are not on record yet, or clients changed them "
            "while they were recorded; try again, or use FLASHBACK TABLE … TO TIMESTAMP",
        )  # fmt: skip
    return Undone(Version(became, time_us), "CONVERTED")


def _bring_back(draft: Draft, catalogs: tuple[Catalog, Catalog], source: Version) -> None:
    """Restore a dropped table, unless a later table has its name and stays."""
    name = _name_of(source.table)
    taken, made = draft.work.catalog.relation(*name), catalogs[1].relation(*name)
    is_of_commit = isinstance(taken, Table) and isinstance(made, Table) and lineage(taken) == lineage(made)
    if taken is not None and not (is_of_commit or _is_same(taken, made)):
        if not draft.is_overruled(*name, "the name, which has been used again"):
            return
        draft.remove(taken)
    draft.add_table(Wanted(draft.links.linked(source.table, catalogs[0]), source))


def _is_easy_to_merge(was: Table, became: Table) -> bool:
    """Tell whether a merge is certain to match the rows and to handle their values."""
    has_secrets = any(column.secret for column in (*was.columns, *became.columns))
    return was.primary_key is not None and key_columns(was) == key_columns(became) and not has_secrets


def _keeps_values(was: Table, became: Table) -> bool:
    later = {column.number: column for column in became.columns}
    return all(each.number in later and keeps_values(each.sql_type, later[each.number].sql_type) for each in was.columns)


def _name_of(table: Table) -> Name:
    return table.schema, table.name
