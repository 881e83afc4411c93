"""The work of ALTER TABLE that depends on the rows of several shards. It runs while the table is frozen.

Nothing here changes what clients see: the result is a script that swaps the altered copy in, which no row can make fail.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import islice
from typing import Final

from fauna.catalog.mariadb import SHARED
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, ForeignKey, Table
from fauna.catalog.sqlite.violations import Violation
from fauna.ddl.mariadb.definitions import name_of
from fauna.ddl.mariadb.script import Script, Step
from fauna.ddl.mariadb.shards import STAGING, Alteration, Method, staged
from fauna.errors import SqlError
from fauna.router.metadata.ddl_connection import Runner, Stop
from fauna.router.metadata.intents import Applied, run_main, run_step
from fauna.router.shards.generated_values import Row
from fauna.router.shards.rows import Rows
from fauna.rowstore.layout import Layout, row_key_of, rowid_of
from fauna.rowstore.shards.connections import Coordination
from fauna.rowstore.shards.counters import counter_on_shards
from fauna.sql.distribute.place import shard_of
from fauna.sqltypes import Stored

_REBUILT: Final = "rebuilt"
_DROP_COPIES: Final = f"DROP TABLE IF EXISTS {SHARED}.{STAGING}, {SHARED}.{_REBUILT}, {SHARED}.replaced"
COPYING: Final = Script(prepare=(Step(_DROP_COPIES, undo=_DROP_COPIES),))
"""The script of the intent while the copies are made."""
_KEYS_AT_ONCE: Final = 200


class Rebuild:
    """One ALTER TABLE on a table that has rows.  `runners` hold the DDL lock of each shard."""

    def __init__(
        self, node: Coordination, runners: Sequence[Runner], alteration: Alteration, settings: dict[str, str], stop: Stop
    ) -> None:
        self._node = node
        self._runners = runners
        self._alteration = alteration
        self._settings = settings
        self._stop = stop
        self._rows = Rows(node.shards, stop, settings["time_zone"])
        self._everywhere = range(len(runners))

    def copy(self, after: Catalog) -> tuple[Script, Applied]:
        """Make the altered copy on each shard, and return the script that swaps it in."""
        old, new, method = self._alteration[:3]
        altering = self._everywhere if method is Method.COPY else (0,)
        for runner in self._runners:
            run_step(runner, Step(_DROP_COPIES), {})
        counter = counter_on_shards(self._node.shards, old)
        for shard in altering:
            self._stage(shard, counter)
        if method is Method.GATHER and placement_of(old).kind == "HASH":
            for shard in self._everywhere[1:]:
                self._rows.insert(staged(old), self._rows.scan(shard, old), lambda row: (0,))
        results = [self._alter(self._runners[shard]) for shard in altering]
        result = staged(new) if method is Method.COPY else self._distribute(after)
        self.check_references(result)
        # A snapshot that began while the copy was filled lacks some of its rows.  InnoDB refuses one that precedes a rebuild.
        for runner in self._runners:
            run_step(runner, Step(f"ALTER TABLE {name_of(result)} FORCE", database=old.schema), self._settings, self._stop)
        swap = Step(f"RENAME TABLE {name_of(old)} TO {SHARED}.replaced, {name_of(result)} TO {name_of(new)}")
        applied = Applied(sum([each.affected for each in results]), [warning for each in results for warning in each.warnings])
        return Script(swap, COPYING.prepare, (Step(_DROP_COPIES),), ((SHARED, result.name),)), applied

    def _stage(self, shard: int, counter: int) -> None:
        old = self._alteration.old
        layout, copy = Layout(old, sharded=True), name_of(staged(old))
        texts = [f"CREATE TABLE {copy} LIKE {layout.name}", f"ALTER TABLE {copy} AUTO_INCREMENT = {counter}"]
        # INSERT … SELECT computes all rows in one time zone, and copies a SET or ENUM by its text, which may be ambiguous.
        by_row = layout.stored_generated or any("" in column.sql_type.members for column in old.columns)
        if not by_row:
            columns = ", ".join([layout.codecs[at].name for at in layout.written])
            texts.append(f"{self._rows.prefix(layout)}INSERT INTO {copy} ({columns}) SELECT {columns} FROM {layout.name}")
        for text in texts:
            run_step(self._runners[shard], Step(text), {}, self._stop)
        if by_row:
            self._rows.insert(staged(old), self._rows.scan(shard, old), lambda row: (shard,))

    def _alter(self, runner: Runner) -> Applied:
        script, old = self._alteration.on_copy, self._alteration.old

        def renamed(message: str) -> str:
            """Name the table instead of its copy, also in the name of a column's check."""
            return message.replace(f"`{SHARED}`.`{STAGING}`", name_of(old)).replace(
                f"CONSTRAINT `{STAGING}.", f"CONSTRAINT `{old.name}."
            )

        try:
            for step in script.prepare:
                run_step(runner, step, self._settings, self._stop)
            applied = run_main(runner, script.main, self._settings, self._stop)
        except SqlError as problem:
            raise SqlError(problem.errno, problem.sqlstate, renamed(problem.message)) from None
        return Applied(applied.affected, [replace(each, message=renamed(each.message)) for each in applied.warnings])

    def _distribute(self, after: Catalog) -> Table:
        """Copy the altered rows from shard 0 to a new table on their shards, and return that table."""
        new = self._alteration.new
        source, target, placement = staged(new), staged(new, _REBUILT), placement_of(new)
        run_step(self._runners[0], Step(f"USE {SHARED}"), {})
        definition = self._runners[0].run(f"SHOW CREATE TABLE {name_of(source)}").rows[0][1] or ""
        for runner in self._runners:
            run_step(runner, Step(definition.replace(f"`{STAGING}`", name_of(target), 1), database=SHARED), {}, self._stop)
        layout, owner = Layout(new, sharded=True), shard_of(after, placement)

        def place(row: Row) -> Sequence[int]:
            if new.row_key and not self._alteration.old.row_key:
                row[layout.width] = row_key_of(self._node.counters.row_id())
            if placement.kind != "HASH":
                return self._everywhere if placement.kind == "BROADCAST" else (0,)
            return (owner([row[at] for at in layout.shard_key] or [rowid_of(row[layout.width])]),)

        self._rows.insert(target, self._rows.scan(0, source), place)
        return target

    # ── foreign keys ──

    def check_references(self, holder: Table) -> None:
        """Raise error 1452 if a row lacks its parent under a new foreign key.  `holder` is the table or copy with the rows."""
        new = self._alteration.new
        for key, parent in self._alteration.references if self._settings["foreign_key_checks"] == "1" else ():
            if not self._has_parents(holder, key, parent):
                raise Violation("child", new, foreign_key=key).to_error(altering=True)

    def _has_parents(self, holder: Table, key: ForeignKey, parent: Table | None) -> bool:
        new = self._alteration.new
        own = _positions(new, key.columns, holder)
        for shard in self._shards_of(new):
            keys = (tuple([row[at] for at in own]) for row in self._rows.scan(shard, holder, own))
            while batch := set(islice(keys, _KEYS_AT_ONCE)):
                missing = [values for values in batch if None not in values]
                if parent is not None:
                    missing = self._missing(parent, holder if parent.id == new.id else parent, key, missing)
                if missing:
                    return False
        return True

    def _missing(self, parent: Table, holder: Table, key: ForeignKey, keys: list[tuple[Stored, ...]]) -> list[tuple[Stored, ...]]:
        layout = Layout(holder, sharded=True)
        codecs = [layout.codecs[at] for at in _positions(parent, key.ref_columns, holder)]
        for shard in self._shards_of(parent):
            conditions = [
                " AND ".join([f"{c.name} = {c.literal(v)}" for c, v in zip(codecs, each, strict=True)]) for each in keys
            ]
            tests = ", ".join([f"EXISTS (SELECT 1 FROM {layout.name} WHERE {each})" for each in conditions])
            found = self._rows.run(shard, layout, f"SELECT {tests}")[0] if keys else ()
            keys = [each for each, exists in zip(keys, found, strict=True) if exists != b"1"]
        return keys

    def _shards_of(self, table: Table) -> Sequence[int]:
        return self._everywhere if placement_of(table).kind == "HASH" else (0,)


def _positions(table: Table, names: Sequence[str], holder: Table) -> list[int]:
    """Return the positions of a table's columns in another version of it."""
    numbers = [column.number for column in holder.columns]
    return [numbers.index(table.by_name[name.lower()].number) for name in names]
