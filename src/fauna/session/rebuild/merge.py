"""The rows of a table without the changes of one DDL commit, and with all later ones.

Three versions are loaded into a scratch database and matched by key: `b` before the commit, `a` after it, and `n` now.
`decisions` then says for each row, and for each of its cells, which version it takes.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import batched, count, product
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog.lineage import lineage
from fauna.catalog.literals import chained, quote_name
from fauna.catalog.schema import Catalog, Column, Table
from fauna.catalog.sqlite import store
from fauna.catalog.sqlite.columns import ROWID, column_class
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.sqlite.violations import Violation, find_duplicate
from fauna.catalog.values import keeps_values
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.rebuild.goal import Copy, OnConflict, plain
from fauna.ddl.sqlite import rebuild, tables
from fauna.errors import SqlError, unsupported
from fauna.plan.context import StatementContext, using
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.ddl.on_shards import as_ddl_errors
from fauna.session.flashback.steps import chained_shards
from fauna.session.flashback.undo import listed
from fauna.session.rebuild.rows import fetched
from fauna.session.rebuild.site import Batches, Site, stored_names
from fauna.shard.scratch import Scratch
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.session.state import State

_NAME: Final = re.compile(r"\bc\d+\b")
_DECISIONS: Final = ("b_at INTEGER", "a_at INTEGER", "n_at INTEGER", "op TEXT", "conflict INTEGER", "cells TEXT", "wanted TEXT")
"""A mask has a 1 for each column that takes its earlier value: `cells` as decided, `wanted` if a conflict were overwritten."""
_TURNS_AT_ONCE: Final = 1024
_JOINED: Final = "decisions AS d LEFT JOIN b ON b.rowid = b_at LEFT JOIN n ON n.rowid = n_at"


class Decision(NamedTuple):
    """What happens to a row: what it becomes, what the commit left, and what it is.  None means that it is absent."""

    op: str
    restored: Row | None
    left: Row | None
    current: Row | None


class Merge:
    """The merge for one copy.  Without `copy.undone`, every difference between the source and the present counts as undone."""

    def __init__(self, session: State, site: Site, scratch: Scratch, copy: Copy, on_conflict: OnConflict) -> None:
        assert copy.present is not None
        self._session, self._site, self._scratch, self._copy = session, site, scratch, copy
        self._overwrites = on_conflict == "OVERWRITE"
        self._work = DdlWork(site.catalog, ddl_context(session))
        self.sides = {"b": copy.source.table, "a": copy.undone.left.table if copy.undone else copy.present, "n": copy.present}
        self._columns = [column for column in copy.table.columns if not column.generated]
        self._key: list[str] = []
        self._copies = count()

    # ── deciding ──

    def decide(self, present: Batches) -> None:
        """Load the versions and fill `decisions`.  Conversions only compare here, so they neither fail nor warn."""
        if self._copy.undone is not None:
            self._must_keep_secrets()
        with using(StatementContext(strict=False, storing=True)):
            self._load(present)
            self._scratch.make("decisions", _DECISIONS)
            self._scratch.optimize([], self._session.watch)  # it also keeps the next user from reusing these tables
            self._key = next((key for key in self._keys() if self._is_unique(key)), [])
            if self._key == [ROWID] and self._copy.undone is not None and self._session.remote is None:
                self._forget_reused_ids(self._copy.undone.left.time_us)
            for query in self._by_key() if self._key else self._without_key():
                self._scratch.fill("decisions", query, (), self._session.watch)

    def _load(self, present: Batches) -> None:
        site, copy, scratch = self._site, self._copy, self._scratch
        for side, table in self.sides.items():
            classes = {column.physical: column_class(column) for column in table.columns}
            scratch.make(
                side, [f"{name} {classes.get(name, 'INTEGER').replace('INTEGER', 'ANY')}" for name in stored_names(table)]
            )
        self._add("n", present)
        if copy.undone is None or copy.undone.rows != "KEPT":
            self._add("b", site.past_rows(copy.source))
        if copy.undone is None:
            self._derive("a", "n")
        elif copy.undone.rows == "CONVERTED":
            self._derive("a", "b")
        else:
            self._add("a", site.past_rows(copy.undone.left))
            if copy.undone.rows == "KEPT":
                self._derive("b", "a")

    def _add(self, side: str, batches: Batches) -> None:
        for batch in batches:
            self._session.watch.handled(0)
            self._scratch.add(side, batch)

    def _derive(self, side: str, source: str) -> None:
        table = self.sides[side]
        values = {each.physical: "NULL" if each.generated else self._value(source, table, each) for each in table.columns}
        values[ROWID] = f"{source}.{ROWID if self.sides[source].rowid_column is None else 'rowid'}"
        selected = ", ".join([values[name] for name in stored_names(table)])
        self._scratch.fill(side, f"SELECT {selected} FROM {source}", (), self._session.watch)

    def _keys(self) -> Iterator[list[str]]:
        """Yield the columns that may identify a row in all versions, the best first."""
        sides = list(self.sides.values())
        if len({lineage(each) for each in sides}) > 1:
            return
        for key in dict.fromkeys([tuple([column.number for column in key_columns(each)]) for each in sides]):
            found = [[_numbered(each, number) for each in sides] for number in key]
            columns = [[each for each in versions if each is not None] for versions in found]
            if key and all(len(versions) == len(sides) and len({each.secret for each in versions}) == 1 for versions in columns):
                yield [self._comparable(versions) for versions in columns]
        if all(each.rowid_column is None and (each.row_key or self._session.remote is None) for each in sides):
            yield [ROWID]

    def _comparable(self, versions: Sequence[Column]) -> str:
        """Return the name under which all sides have a key column's values in one form: if necessary, a converted copy's."""
        *others, now = versions
        if all(keeps_values(each.sql_type, now.sql_type) or keeps_values(now.sql_type, each.sql_type) for each in others):
            return now.physical
        name = f"key{next(self._copies)}"
        for side in self.sides:
            self._query(f"ALTER TABLE {side} ADD COLUMN {name} ANY")
            self._query(f"UPDATE {side} SET {name} = {self._value(side, self.sides['n'], now)}")
        return name

    def _is_unique(self, key: list[str]) -> bool:
        for side, table in self.sides.items():
            self._query(f"CREATE INDEX IF NOT EXISTS {side}_{'_'.join(key)} ON {side} ({', '.join(key)})")
            is_own = key in ([ROWID], [column.physical for column in key_columns(table)])
            if not is_own and self._query(f"SELECT 1 FROM {side} GROUP BY {', '.join(key)} HAVING count(*) > 1 LIMIT 1"):
                return False
        return True

    def _forget_reused_ids(self, since_us: int) -> None:
        """Leave out the earlier rows that have been deleted since, and whose hidden ids other rows have taken."""
        scratch, watch, shards = self._scratch, self._session.watch, chained_shards(self._session)
        scratch.make("turns", ("id INTEGER", "time_us INTEGER", "sign INTEGER"))
        later = [store.load_table(*each) for each in shards[0].past.catalogs.lineage_since(lineage(self.sides["a"]), since_us)]
        for name, shard in product({table.physical for table in (self.sides["a"], *later)}, shards):
            for layout in [
                each for each in shard.past.versions.layouts(name) if ROWID in each.columns and each.row_end > since_us
            ]:
                turns = ((row[0], time_us, sign) for time_us, row, sign in shard.past.versions.turns(layout, (), since_us))
                self._add("turns", batched(turns, _TURNS_AT_ONCE, strict=False))
        deleted = "SELECT id FROM turns GROUP BY id, time_us HAVING sum(sign) < 0"
        reused = f"SELECT {ROWID} FROM n JOIN a USING ({ROWID}) WHERE {ROWID} IN ({deleted}) AND NOT {self._is_same('a')}"
        for side in "ba":
            scratch.remove(side, f"SELECT rowid FROM {side} WHERE {ROWID} IN ({reused})", (), watch)

    def _by_key(self) -> list[str]:
        def joined(one: str, other: str) -> str:
            return " AND ".join([f"{one}.{name} IS {other}.{name}" for name in self._key])

        certain, conflicts = zip(*[self._cell(column) for column in self._columns], strict=True)
        conflict = chained("OR", [*conflicts, *self._lost_cells("a")])
        wanted = [f"{one} OR {other}" for one, other in zip(certain, conflicts, strict=True)]
        restores = wanted if self._overwrites else certain
        is_restored, is_as_left = self._is_same("b"), self._is_same("a")
        differs = chained("OR", [self._differs(column, each) for column, each in zip(self._columns, restores, strict=True)])
        present = f"FROM n LEFT JOIN a ON {joined('a', 'n')} LEFT JOIN b ON {joined('b', 'n')} WHERE"
        is_reused = "0" if self._key == [ROWID] else f"NOT {is_restored}"  # a later row may have any hidden id
        is_absent, returned = f"NOT EXISTS (SELECT 1 FROM n WHERE {joined('b', 'n')})", "'INSERT', 0"
        if self._key == [ROWID]:
            is_absent = "1"
            if (missing := self._missing_among_returned()) is not None:  # such a row may have come back and changed since
                is_absent, returned = f"b.rowid IN ({missing})", f"iif({self._overwrites:d}, 'INSERT', ''), 1"
        everything, rows = f"'{'1' * len(self._columns)}'", "SELECT b.rowid, a.rowid, n.rowid"
        return [
            f"{rows}, iif({differs}, 'UPDATE', ''), {conflict}, {_mask(restores)}, iif({conflict}, {_mask(wanted)}, NULL) "
            f"{present} a.rowid NOT NULL AND b.rowid NOT NULL",
            f"{rows}, iif({is_as_left} OR {self._overwrites:d}, 'DELETE', ''), NOT {is_as_left}, '', NULL "
            f"{present} a.rowid NOT NULL AND b.rowid IS NULL",
            f"{rows}, iif({self._overwrites:d}, 'UPDATE', ''), 1, iif({self._overwrites:d}, {everything}, ''), {everything} "
            f"{present} a.rowid IS NULL AND b.rowid NOT NULL AND {is_reused}",
            f"SELECT NULL, NULL, n.rowid, '', {chained('OR', ['0', *self._lost_cells('')])}, '', NULL "
            f"{present} a.rowid IS NULL AND (b.rowid IS NULL OR NOT ({is_reused}))",
            f"SELECT b.rowid, NULL, NULL, {returned}, {everything}, NULL FROM b "
            f"WHERE {self._may_have_removed_rows:d} AND NOT EXISTS (SELECT 1 FROM a WHERE {joined('a', 'b')}) AND {is_absent}",
        ]

    def _missing_among_returned(self) -> str | None:
        """If a rebuild may have brought back removed rows, which have no key, return a query for the rowids of those not seen."""
        before, now = self.sides["b"], self.sides["n"]
        added = f"FROM n WHERE {ROWID} NOT IN (SELECT {ROWID} FROM a)"
        if self._copy.undone is None or self.sides["a"].created == now.created or not self._query(f"SELECT 1 {added} LIMIT 1"):
            return None
        common = [each for each in now.columns if not each.generated and _numbered(before, each.number)]
        values = [["1", *[self._value(side, now, each) for each in common]] for side in "bn"]
        names = ", ".join([f"v{at}" for at in range(len(common) + 1)])
        removed = f"FROM b WHERE {ROWID} NOT IN (SELECT {ROWID} FROM a)"
        both = f"SELECT b.rowid, {', '.join(values[0])} {removed} UNION ALL SELECT NULL, {', '.join(values[1])} {added}"
        surplus = "count(at) OVER (equal ROWS UNBOUNDED PRECEDING) > count(*) OVER equal - count(at) OVER equal"
        return (
            f"WITH versions (at, {names}) AS ({both}) SELECT at FROM "
            f"(SELECT at, {surplus} AS lacks FROM versions WINDOW equal AS (PARTITION BY {names})) WHERE lacks AND at NOT NULL"
        )

    @property
    def _may_have_removed_rows(self) -> bool:
        """False for an ALTER TABLE that keeps all rows.  A cluster's record of its result lacks rows deleted soon after."""
        before, after = self.sides["b"], self.sides["a"]
        is_alter = self._session.remote is not None and self._copy.undone is not None
        is_alter = is_alter and before.created == after.created and plain(before) != plain(after)
        return not (
            is_alter and before.partitioning == after.partitioning and rebuild.unique_keys(after) <= rebuild.unique_keys(before)
        )

    def _without_key(self) -> list[str]:
        """Decide for versions whose rows cannot be matched.  That suffices if the commit has only added to the table."""
        before, after = self.sides["b"], self.sides["a"]
        if self._copy.undone is None:
            rows = (("NULL, NULL, rowid, 'DELETE'", "n"), ("rowid, NULL, NULL, 'INSERT'", "b"))
            return [f"SELECT {decision}, 0, '', NULL FROM {side}" for decision, side in rows]
        pairs = [(column, _numbered(after, column.number)) for column in before.columns]
        has_lost = any(later is None or not keeps_values(column.sql_type, later.sql_type) for column, later in pairs)
        if has_lost or self._query("SELECT 1 WHERE (SELECT count(*) FROM a) <> (SELECT count(*) FROM b)"):
            raise self._refusal("no key identifies its rows before and after")
        return ["SELECT NULL, NULL, rowid, '', 0, '', NULL FROM n"]

    def _cell(self, column: Column) -> tuple[str, str]:
        """Return the conditions that a matched row's cell gets its earlier value in any case, and that it is in conflict."""
        (b, a, n), sides = [_numbered(each, column.number) for each in self.sides.values()], self.sides
        if b is None or n is None:
            return f"{b is not None:d}", "0"
        name = column.physical
        is_back = f"{self._value('b', sides['n'], n)} IS n.{name}"
        touched, changed = "1", "1"
        if a is not None:
            touched, changed = (
                f"b.{name} IS NOT {self._value('a', sides['b'], b)}",
                f"n.{name} IS NOT {self._value('a', sides['n'], n)}",
            )
        conflict = f"({touched} AND {changed} AND NOT {is_back})"
        is_retyped = a is not None and not keeps_values(a.sql_type, b.sql_type)  # converting back may fail
        return f"({touched} OR {is_retyped:d}) AND NOT ({changed})", conflict

    def _differs(self, column: Column, restores: str) -> str:
        if _numbered(self.sides["n"], column.number) is None:
            return restores
        return (
            f"({restores}) AND {self._value('b', self._copy.table, column)} IS NOT {self._value('n', self._copy.table, column)}"
        )

    def _lost_cells(self, side: str) -> list[str]:
        """Return the conditions that a column which the commit added has been written since.  `side` has the row, or is ''."""
        if self._copy.undone is None:
            return []
        now, kept = self.sides["n"], {column.number for column in self._copy.table.columns}
        lost = [each for each in now.columns if each.number not in kept and not each.generated]
        if side:
            return [f"n.{each.physical} IS NOT {self._value(side, now, each)}" for each in lost]
        fixed = [each for each in lost if not (each.default_expr or each.auto_increment or each.secret)]
        return [f"n.{each.physical} IS NOT {rebuild.copied_value(self._work, now, now, each, None)}" for each in fixed]

    def _is_same(self, side: str) -> str:
        now = self.sides["n"]
        common = [each for each in now.columns if not each.generated and _numbered(self.sides[side], each.number)]
        return f"({chained('AND', ['1', *[f'n.{each.physical} IS {self._value(side, now, each)}' for each in common]])})"

    def _value(self, side: str, table: Table, column: Column) -> str:
        """Return the SQL for a column of `table` in a side's row: converted as by ALTER TABLE, or else the column's default."""
        source = self.sides[side]
        previous = _numbered(source, column.number)
        if previous is None and column.auto_increment:
            others = [each for each in "bn" if _numbered(self.sides[each], column.number)]
            return " + ".join([*[f"(SELECT ifnull(max({column.physical}), 0) FROM {each})" for each in others], f"{side}.rowid"])
        if previous is not None and (previous.secret or column.secret):
            return f"{side}.{column.physical}"
        previous = previous and replace(previous, auto_increment=column.auto_increment)
        sql = rebuild.copied_value(self._work, source, table, column, previous)
        named = [f"{side}.{name} AS {name}" for name in stored_names(source) if name in _NAME.findall(sql)]
        return (
            f"{side}.{sql}" if sql == column.physical else f"(SELECT {sql} FROM (SELECT {', '.join([f'{side}.rowid', *named])}))"
        )

    def _must_keep_secrets(self) -> None:
        """Refuse to combine versions in which a secret column is stored in different ways."""
        new = self._copy.table
        for old in self.sides.values():
            kept = replace(new, columns=tuple([each for each in new.columns if not _is_empty_in(old, each)]))
            is_shown = any(each.is_hashed and not (_numbered(new, each.number) or each).is_hashed for each in old.columns)
            if is_shown or rebuild.rewrites_secrets(old, kept):
                raise self._refusal("its HASHED or ENCRYPTED values would have to be converted")

    def _refusal(self, reason: str) -> Exception:
        name = quote_name(self.sides["n"].schema, self.sides["n"].name)
        return unsupported(f"undoing this statement after later changes to {name}: {reason}; use FLASHBACK TABLE … TO TIMESTAMP")

    # ── results ──

    def counts(self) -> Counter[str]:
        """Return the number of rows by operation, and under 'conflicts' those in conflict."""
        found = Counter({str(op): int(str(rows)) for op, rows in self._query("SELECT op, count(*) FROM decisions GROUP BY 1")})
        found["conflicts"] = int(str(self._query("SELECT count(*) FROM decisions WHERE conflict")[0][0]))
        del found[""]
        return found

    @property
    def loses_later_values(self) -> bool:
        """Whether a column must go that has been written since, which ON CONFLICT SKIP cannot respect."""
        lost = [("a.rowid NOT NULL", self._lost_cells("a")), ("a.rowid IS NULL", self._lost_cells(""))]
        tests = [f"{matched} AND ({chained('OR', cells)})" for matched, cells in lost if cells]
        with using(StatementContext(strict=False, storing=True)):
            rows = f"SELECT 1 FROM {_JOINED} LEFT JOIN a ON a.rowid = a_at WHERE conflict AND ({' OR '.join(tests)}) LIMIT 1"
            return bool(tests and self._query(rows))

    def decisions(self, limit: int, *, in_conflict: bool) -> Iterator[Decision]:
        """Yield the conflicts, or else the other changes, deletions first."""
        condition = "conflict" if in_conflict else "op <> '' AND NOT conflict"
        query = (
            f"SELECT rowid, op, b_at, a_at, n_at FROM decisions WHERE {condition} ORDER BY op <> 'DELETE', rowid LIMIT {limit}"
        )
        restored = ", ".join(["ifnull(n_at, b_at)", *self._values("ifnull(wanted, cells)")])
        for number, op, b_at, a_at, n_at in self._query(query):
            queries = (
                f"SELECT {restored} FROM {_JOINED} WHERE d.rowid = {number!s} AND (b_at NOT NULL OR a_at IS NULL AND op = '')",
                f"SELECT {self._stored('a')} FROM a WHERE rowid = {a_at or 0!s}",
                f"SELECT {self._stored('n')} FROM n WHERE rowid = {n_at or 0!s}",
            )
            with using(StatementContext(strict=False, storing=True)):
                rows = [next(iter(self._query(each)), None) for each in queries]
            yield Decision(str(op) or ("INSERT" if not n_at else "DELETE" if a_at and not b_at else "UPDATE"), *rows)

    def _values(self, mask: str) -> list[str]:
        table = self._copy.table
        return [
            f"iif(substr({mask}, {at}, 1) = '1', {self._value('b', table, each)}, {self._value('n', table, each)})"
            for at, each in enumerate(self._columns, 1)
        ]

    @property
    def shapes(self) -> list[tuple[Table, list[str]]]:
        """The definition and the physical names of each row in a `Decision`."""
        restored = self._copy.table, [ROWID, *[column.physical for column in self._columns]]
        return [restored, *[(self.sides[side], stored_names(self.sides[side])) for side in "an"]]

    def keeps_references(self, columns: Sequence[Column], harmful: str) -> bool:
        """Tell whether these columns keep their types and values, and no row meets the `harmful` operation."""
        if any((now := _numbered(self.sides["n"], each.number)) is None or now.sql_type != each.sql_type for each in columns):
            return False
        if any(column.generated for column in columns):
            return False
        restored = " OR ".join([f"substr(cells, {self._columns.index(each) + 1}, 1) = '1'" for each in columns])
        return not self._query(f"SELECT 1 FROM decisions WHERE op = '{harmful}' OR op = 'UPDATE' AND ({restored}) LIMIT 1")

    def at_stake(self) -> Batches:
        """Yield the present rows that are deleted or in conflict, or, if no commit is undone, changed in any way."""
        condition = "n_at NOT NULL AND (conflict OR op = 'DELETE')" if self._copy.undone is not None else "n_at NOT NULL"
        return self._batches(f"SELECT {self._stored('n')} FROM {_JOINED} WHERE {condition}")

    def build(self, catalog: Catalog) -> None:
        """Compute the rows, and raise the error of a value that does not fit or of a duplicate.  `catalog` has the table."""
        table, scratch, context = self._copy.table, self._scratch, self._work.context
        values = self._values("cells")
        names = [column.physical for column in self._columns]
        if table.rowid_column is None:
            names, values = [ROWID, *names], [self._hidden_id(), *values]
        remains = "op <> 'DELETE' AND (n_at NOT NULL OR op = 'INSERT')"
        query = f"({', '.join(names)}) SELECT {', '.join(values)} FROM {_JOINED} WHERE {remains} ORDER BY d.rowid"
        with as_ddl_errors(self._query, catalog, catalog):
            scratch.make(table.physical, tables.table_items(table, context))
            scratch.fill(table.physical, query, (), self._session.watch)
        for index in [each for each in table.indexes if each.unique and each.physical]:
            for row in self._query(find_duplicate(table, index)):
                problem = Violation("unique", table, index=index).to_error(row, altering=True)
                advice = "rows written since do not fit the restored key; change or delete them, and repeat the undo"
                raise SqlError(problem.errno, problem.sqlstate, f"{problem.message}: {advice}")

    def _hidden_id(self) -> str:
        """Return the SQL for a row's hidden id: its own, unless a later row has taken that."""
        if any(self.sides[side].rowid_column is not None for side in "bn"):
            return "NULL"
        self._query(f"CREATE INDEX IF NOT EXISTS n_{ROWID} ON n ({ROWID})")
        highest = f"(SELECT max({ROWID}) FROM (SELECT {ROWID} FROM b UNION ALL SELECT {ROWID} FROM n))"
        is_taken = f"EXISTS (SELECT 1 FROM n AS other WHERE other.{ROWID} = b.{ROWID})"
        return f"coalesce(n.{ROWID}, iif({is_taken}, {highest} + b.rowid, b.{ROWID}))"

    def rows(self) -> Batches:
        return self._batches(f"SELECT {', '.join(stored_names(self._copy.table))} FROM {self._copy.table.physical}")

    def _stored(self, side: str) -> str:
        return listed(stored_names(self.sides[side]), side)

    def _batches(self, sql: str) -> Batches:
        return fetched(self._scratch.query(sql, (), self._session.watch, lambda: None))

    def _query(self, sql: str) -> list[Row]:
        return [row for batch in self._batches(sql) for row in batch]


def _mask(conditions: Sequence[str]) -> str:
    return chained("||", ["''", *[f"({each})" for each in conditions]])


def _numbered(table: Table, number: int) -> Column | None:
    """Return the column with this number, if it is stored."""
    return next((each for each in table.columns if each.number == number and (each.stored or not each.generated)), None)


def _is_empty_in(old: Table, column: Column) -> bool:
    """Tell whether a version lacks a secret column, whose values come from another version or are NULL."""
    return bool(column.secret) and _numbered(old, column.number) is None and column.default is None and not column.default_expr
