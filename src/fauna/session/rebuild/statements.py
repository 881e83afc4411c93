"""The statements that rebuild tables and databases: the moments and objects that they name."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, cast

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog import difference
from fauna.catalog.lineage import present_table
from fauna.catalog.schema import Catalog, Table, is_reserved
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.chain.encoding import DELETE, INSERT, UPDATE
from fauna.clock import shown
from fauna.ddl.rebuild import plans
from fauna.ddl.rebuild.goal import Draft, OnConflict, Version, plain
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.result import Result
from fauna.session.as_of import local_time
from fauna.session.evaluation import evaluate
from fauna.session.flashback import table as in_place
from fauna.session.flashback.commits import Commit
from fauna.session.flashback.steps import chained_shards, end_open_transaction, history_of
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import must_read_past
from fauna.session.rebuild import privileges
from fauna.session.rebuild.run import Request, rebuild
from fauna.session.system_time import named_time

if TYPE_CHECKING:
    from fauna.session.state import State


def _moment(session: State, moment: ast.Expr) -> int:
    is_now = isinstance(moment, ast.Call) and moment.name == "NOW" and not moment.args  # it would be cut to the second
    if is_now:
        return history_of(session).now_us()
    text = str(evaluate(session, ast.Cast(moment, ast.TypeName("CHAR")))[1])
    if local_time(text, session.zone()) is None:
        raise error("WRONG_SYSTEM_TIME", text[:128], "expected a date and time")
    return named_time(session, text, session.zone())


def _catalog_at(session: State, time_us: int) -> Catalog:
    past = history_of(session)
    past.catch_up(time_us, session.watch.stop_reason)
    return past.catalog_at(time_us)


def _name(session: State, name: ast.TableName) -> tuple[str, str]:
    schema = name.schema or session.database
    if schema is None:
        raise error("NO_DB")
    _must_be_users(session, schema)
    return schema, name.name


def _must_be_users(session: State, schema: str) -> None:
    if is_reserved(schema):
        raise error("DBACCESS_DENIED", *session.security.account, schema)


# ── TO TIMESTAMP ──


def tables_to_time(session: State, statement: ast.FlashbackTable) -> Result:
    time_us = _moment(session, statement.moment)
    end_open_transaction(session, statement.mode)
    names = list(dict.fromkeys([_name(session, each) for each in statement.tables]))
    for name in names:
        if name in session.temporaries.by_name:
            raise error("VERS_NOT_VERSIONED", name[1])
    past = _catalog_at(session, time_us)
    pairs = [_then_and_now(session.storage.catalog, past, name, time_us) for name in names]
    if in_place.may_restore(session, past, pairs):
        return in_place.restore(session, cast("list[tuple[Table, Table]]", pairs), time_us, statement.mode)

    def plan(draft: Draft) -> None:
        for name in names:
            then, now = _then_and_now(draft.before, past, name, time_us)
            plans.restore_table(draft, past, Version(then, time_us), name, now)

    return rebuild(session, Request(plan, statement.mode))


def _then_and_now(present: Catalog, past: Catalog, name: tuple[str, str], time_us: int) -> tuple[Table, Table | None]:
    """Return the table that had a name, or else the earlier form of the one that has it; and the one that has it."""
    then, now = past.relation(*name), present.relation(*name)
    if now is not None and not isinstance(now, Table) or now is None and not isinstance(then, Table):
        raise error("NO_SUCH_TABLE", *name)
    if now is not None and not isinstance(then, Table):
        then = present_table(past, now)
    if not isinstance(then, Table):
        raise error("WRONG_SYSTEM_TIME", shown(time_us), f"table {'.'.join(name)} did not exist at that time")
    return then, now


def database_to_time(session: State, statement: ast.FlashbackDatabase) -> Result:
    time_us, name = _moment(session, statement.moment), statement.name
    end_open_transaction(session, statement.mode)
    past = _readable_at(session, name, time_us)
    then, now = past.databases[name], session.storage.catalog.database(name)
    if now is not None and plans.differs_only_in_tables(then, now):
        tables = [each for each in then.relations.values() if isinstance(each, Table)]
        pairs = [(each, cast(Table, now.relations[each.name])) for each in tables]
        if in_place.may_restore(session, past, pairs):
            return in_place.restore(session, pairs, time_us, statement.mode)
    plan = partial(plans.restore_database, past=past, name=name, version_of=partial(Version, time_us=time_us))
    return rebuild(session, Request(plan, statement.mode))


def _readable_at(session: State, database: str, time_us: int) -> Catalog:
    """Return the catalog of a time at which the database existed, if the session may read its definitions."""
    _must_be_users(session, database)
    past = _catalog_at(session, time_us)
    if past.database(database) is None:
        if session.storage.catalog.database(database) is None:
            raise error("BAD_DB", database)
        raise error("WRONG_SYSTEM_TIME", shown(time_us), f"database {database} did not exist at that time")
    privileges.must_read_database(session, past, database, time_us)
    return past


def fork(session: State, statement: ast.ForkDatabase) -> Result:
    time_us = _moment(session, statement.moment) if statement.moment is not None else 0
    end_open_transaction(session, statement.mode)
    time_us = time_us if statement.moment is not None else history_of(session).now_us()
    plan = partial(
        plans.copy_database, past=_readable_at(session, statement.name, time_us), name=statement.name, target=statement.to,
        version_of=partial(Version, time_us=time_us), fork_definer=partial(privileges.definer_in_fork, session),
    )  # fmt: skip
    return rebuild(session, Request(plan, statement.mode))


# ── dropped tables and databases ──


def undrop_table(session: State, statement: ast.UndropTable) -> Result:
    end_open_transaction(session, statement.mode)
    name, target = _name(session, statement.table), _name(session, statement.to or statement.table)

    def plan(draft: Draft) -> None:
        if draft.before.relation(*target) is not None:
            advice = "add TO and a free name, or restore its rows with FLASHBACK TABLE … TO TIMESTAMP"
            raise SqlError(1050, "42S01", f"Table '{target[1]}' already exists; {advice}")
        then, ended_us = _last_lost(session, draft.before, name)
        source, is_copy = draft.history.before(then, ended_us), present_table(draft.before, then) is not None
        plans.restore_table(draft, _catalog_at(session, ended_us - 1), source, target, is_copy=is_copy)

    return rebuild(session, Request(plan, statement.mode))


def _last_lost(session: State, present: Catalog, name: tuple[str, str]) -> tuple[Table, int]:
    """Return the latest table of this name that was truncated, or dropped and not brought back, with the time of that."""
    past = history_of(session)
    past.catch_up(past.now_us(), session.watch.stop_reason)
    for definition, _, ended_us in reversed(chained_shards(session)[0].past.catalogs.tables_named(*name)):
        if ended_us != CURRENT:
            then = store.load_table(*name, definition)
            following = present_table(past.catalog_at(ended_us), then)
            is_dropped = following is None and present_table(present, then) is None
            if is_dropped or following is not None and _is_truncation(then, following):
                return then, ended_us
    raise SqlError(1146, "42S02", f"Table '{'.'.join(name)}' doesn't exist among the dropped or truncated tables")


def _is_truncation(then: Table, following: Table) -> bool:
    return then.id != following.id and then.created == following.created and plain(then) == plain(following)


def undrop_database(session: State, statement: ast.UndropDatabase) -> Result:
    end_open_transaction(session, statement.mode)
    name, target, past = statement.name, statement.to or statement.name, history_of(session)
    _must_be_users(session, name)
    past.catch_up(past.now_us(), session.watch.stop_reason)
    if not (dropped_us := past.last_drop_of_database(name)):
        raise SqlError(1049, "42000", f"Unknown database '{name}': none of this name has been dropped")
    catalog = _readable_at(session, name, dropped_us - 1)

    def plan(draft: Draft) -> None:
        plans.copy_database(draft, catalog, name, target, partial(draft.history.before, ddl_us=dropped_us))

    return rebuild(session, Request(plan, statement.mode))


# ── one commit ──


def undo_definitions(session: State, statement: ast.FlashbackTransaction, commit: Commit) -> Result:
    """Run FLASHBACK TRANSACTION for a commit that changed definitions."""
    past = history_of(session)
    time_us = past.time_of_definitions(commit.headers[0])
    before, after = _catalog_at(session, time_us - 1), _catalog_at(session, time_us)
    entries = store.changed_entries(before, after)
    written = {name for name, kinds in commit.kinds.items() if kinds & {INSERT, UPDATE, DELETE}}
    tables = [table for table in after.tables() if table.physical in written and not is_reserved(table.schema)]
    if before.slots != after.slots or not tables and all(is_reserved(entry[1]) for entry in entries):
        raise error("CANNOT_UNDO", commit.name, "it changed only shards, counters, accounts or the server's own tables")
    for name in {entry[1] for entry in entries if entry[0] != "table" and not is_reserved(entry[1])}:
        must_hold(session, [RequiredPrivilege("SELECT", name)])
        if before.database(name) is not None and past.was_database_dropped(name, time_us - 1):
            privileges.must_read_database(session, before, name, time_us - 1)
    changed = [*difference.lost_tables(before, after), *difference.made_tables(before, after)]
    for table in [*tables, *[each for each in changed if before.table_by_id(each.id) != after.table_by_id(each.id)]]:
        must_read_past(session, table)
    plan = partial(plans.undo_commit, before=before, after=after, time_us=time_us, written=written)
    done = SqlError(1020, "HY000", f"Transaction '{commit.name}' has already been undone: nothing of it is left")
    return rebuild(session, Request(plan, statement.mode, cast(OnConflict, statement.on_conflict), done))
