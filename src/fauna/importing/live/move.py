"""The move itself. Each round makes the target's tables equal to a new snapshot, by copying the rows whose keys have changed.

Triggers and events are created after the last round, so that they do not act twice.
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.catalog.schema import is_reserved
from fauna.exporting.snapshot import Column, Snapshot, definer_clause
from fauna.foreign import Tree
from fauna.foreign.creation import run_in_dependency_order
from fauna.importing.live.accounts import AccountCopy, must_hold_everything
from fauna.importing.live.changed_keys import ChangedKeys, Name, condition
from fauna.importing.report import Report
from fauna.importing.server import snapshot as mysql_server
from fauna.importing.target import RefusedRow, insert, set_modes, value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link

_KEYS_AT_ONCE: Final = 200
_IDLE_S, _CAUGHT_UP_S = 0.1, 1.0
_INEXACT_KEYS: Final = frozenset({"float", "double", "enum", "set"})  # the stream's text may not find their rows
_PAST_EVENT: Final = "Event execution time is in the past"


class _Source(Snapshot):
    """A snapshot of all databases, whose definitions keep root as their definer too."""

    def use(self, database: str) -> None:
        self.database = database
        self.link.run(f"USE {quote_name(database)}")

    def definition(self, what: str, name: str, place: int = 1) -> str:
        return self.shown(what, name, place)

    def definer_clause(self, definer: str) -> str:
        return definer_clause(definer)

    def named(self, kind: str) -> list[str]:
        return [name for name, its in self.objects().items() if its == kind]


def _databases(link: Link) -> list[str]:
    return [row[0] for row in link.run("SHOW DATABASES").rows if not is_reserved(row[0])]


class Move:
    """One move. `source` and `stream` are two connections to the source; `tell` reports each step.

    checkpoint  after the move, the source's last checkpoint, which the cluster's chains name
    """

    def __init__(self, source: Link, stream: Link, target: Link, tell: Callable[[str], None]) -> None:
        must_hold_everything(source, "the source")
        must_hold_everything(target, "the cluster")
        if both := sorted({*_databases(source)} & {*_databases(target)}):
            raise InterfaceError(0, f"the cluster already has the databases {', '.join(both)}; drop them first")
        self.report = Report("the source", "a FaunaDB server", "")
        self._stream, self._target, self._tell = stream, target, tell
        self._changed = ChangedKeys(stream)
        self._source = _Source(source, "information_schema")
        self.checkpoint = ""
        self._created: list[str] = []
        self._accounts = AccountCopy(source, target, self.report.notes)
        self._sequences: set[Name] = set()
        self._columns: dict[Name, list[Column]] = {}
        self._generated: dict[Name, list[Column]] = {}
        self._keys: dict[Name, list[Column]] = {}
        source.run("SET mask_secrets = OFF")
        target.run("SET foreign_key_checks = 0")

    def run(self) -> None:
        """Return once the source is read-only and the cluster has all of it. A failure drops what it has created."""
        try:
            self._copy_tables()
            self._follow()
            self._stream.run("FLUSH TABLES WITH READ LOCK")  # waits for open transactions, and stops privileged writers
            self._round(is_last=True)
            self._finish()
            self._stream.run("UNLOCK TABLES")
        except BaseException:
            with suppress(Error):
                self._stream.close()
                for database in self._created:
                    self._target.run(f"DROP DATABASE {quote_name(database)}")
                self._accounts.take_back()
            raise

    def _use(self, database: str) -> None:
        self._source.use(database)
        self.report.database = database
        set_modes(self._target, backslash_escapes=True)
        if database not in self._created:
            self._target.run(self._source.shown("DATABASE", database))
            self._created.append(database)
        self._target.run(f"USE {quote_name(database)}")

    def _copy_tables(self) -> None:
        source, tables = self._source, list[Name]()
        for database in _databases(source.link):
            self._use(database)
            self._copy_sequences()
            tables += [(database, name) for name in source.named("BASE TABLE")]
        for name in tables:  # all first, so that a definition that a cluster refuses is found at once
            self._use(name[0])
            definition = source.table_definition(name[1], self.report.notes)
            try:
                self._target.run(definition)
            except Error as problem:
                raise InterfaceError(problem.errno, f"{'.'.join(name)} cannot be created: {problem.message}") from None
            self._columns[name] = source.columns(name[1])
            self._generated[name] = [each for each in source.columns(name[1], computed=True) if each.generated]
            tree = Tree(definition)
            if zone := tree.options.find("TIME_ZONE", "=").next.next:
                self.report.notes.append(f"{name[1]}: its expressions use each session's time zone on a cluster, not {zone.text}")
            self._keys[name] = self._key_of(name, tree)
        for name in tables:
            self._use(name[0])
            copied = mysql_server.copy_rows(self._target, source, name[1], self.report, lambda count: None, stable=True)
            self._tell(f"copied and verified {'.'.join(name)}: {copied.rows:,} rows")

    def _copy_database_options(self, database: str) -> None:
        query = "SELECT default_collation_name, schema_comment FROM information_schema.schemata WHERE schema_name = DATABASE()"
        theirs, ours = [tuple(*link.run(query).rows) for link in (self._source.link, self._target)]
        if theirs != ours:
            self._target.run(f"ALTER DATABASE {quote_name(database)} COLLATE {theirs[0]} COMMENT {quote_for_any_mode(theirs[1])}")

    def _copy_sequences(self) -> None:
        database, names = self._source.database, self._source.named("SEQUENCE")
        for gone in [each for each in self._sequences if each[0] == database and each[1] not in names]:
            self._target.run(f"DROP SEQUENCE {quote_name(*gone)}")
        self._sequences |= {(database, name) for name in names}
        for name in names:
            self._target.run(self._source.shown("SEQUENCE", name).replace("CREATE ", "CREATE OR REPLACE ", 1))
            self._target.run(self._source.position(name))

    def _key_of(self, name: Name, tree: Tree) -> list[Column]:
        """Return the columns of the primary key, or none if the change stream's values of them would not find a row."""
        names = [row[4] for row in self._source.link.run(f"SHOW KEYS FROM {quote_name(name[1])}").rows if row[2] == "PRIMARY"]
        key = [each for each in self._columns[name] if each.name in names and each.data_type not in _INEXACT_KEYS]
        is_secret = any(each.has("ENCRYPTED", "HASHED") for each in tree.columns if each.name.value in names)
        return key if len(key) == len(names) and not is_secret else []

    # ── rounds ──

    def _follow(self) -> None:
        has_reported = False
        while value_of(self._stream, "SELECT @@global.read_only") in ("0", "OFF"):
            began_s = time.monotonic()
            self._round(is_last=False)
            if (took_s := time.monotonic() - began_s) > _CAUGHT_UP_S:
                self._tell(f"{took_s:.1f} s behind the source; if this does not fall, reduce the source's writes")
                has_reported = False
            elif not has_reported:
                self._tell("caught up; to finish, run SET GLOBAL read_only = ON on the source")
                has_reported = True
            time.sleep(_IDLE_S)

    def _round(self, *, is_last: bool) -> None:
        changed, since_us = self._changed, self._changed.now_us()
        self._source.link.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        changed.read(self._keys)
        for name in [*changed.keys, *changed.whole]:
            if name in changed.keys:
                keys = list(changed.keys[name])
                parts = [keys[start : start + _KEYS_AT_ONCE] for start in range(0, len(keys), _KEYS_AT_ONCE)]
                self._replace(name, [condition(self._keys[name], part) for part in parts])
            elif is_last:
                self._replace(name, ())
            else:
                continue
            changed.forget_before(name, since_us)

    def _replace(self, name: Name, conditions: Sequence[str]) -> None:
        """Replace the rows that meet a condition, or all. All deletions come first, because unique values may have moved."""
        table, columns, target = quote_name(*name), self._columns[name], self._target
        set_modes(target)
        for statement in [f"DELETE FROM {table} WHERE {each}" for each in conditions] or [f"TRUNCATE {table}"]:
            target.run(statement)
        head = f"INSERT INTO {table} ({', '.join([quote_name(column.name) for column in columns])}) VALUES"
        query = f"SELECT {', '.join([column.selected for column in columns])} FROM {table} WHERE"
        run = self._source.link.run
        rows = (row for each in conditions or ["1"] for row in run(f"{query} {each}", stream=True, as_text=True).rows)
        try:
            deque(insert(target, head, mysql_server.literals(rows, columns)), maxlen=0)
        except RefusedRow as row:
            raise InterfaceError(0, f"a row of {'.'.join(name)} was refused: {row.problem.message}") from None
        if self._generated[name]:
            self._compare_generated(name, conditions or ["1"])

    def _compare_generated(self, name: Name, conditions: Sequence[str]) -> None:
        for each in conditions:
            rows, columns = f"{quote_name(*name)} WHERE {each}", self._generated[name]
            theirs, ours = [mysql_server.checksums_of(link, rows, columns) for link in (self._source.link, self._target)]
            mysql_server.note_differing_generated(name[1], ours.differing(theirs), self.report)

    # ── the end ──

    def _finish(self) -> None:
        source, target, views = self._source, self._target, dict[str, Name]()
        if dropped := {*self._created} - {*_databases(source.link)}:
            raise InterfaceError(0, f"the database {min(dropped)} was dropped during the import; run the import again")
        for database in _databases(source.link):
            self._use(database)
            self._copy_database_options(database)
            self._copy_sequences()
            for name in source.named("BASE TABLE"):
                self._finish_table(name)
            views |= {f"{database}.{name}": (database, name) for name in source.named("VIEW")}
        target.run("SET NAMES utf8mb4")
        self._accounts.create()
        for database in self._created:
            self._use(database)
            mysql_server.bring_programs(target, source, self.report)
        failed = run_in_dependency_order({each: each for each in views}, lambda label: self._create_view(views[label]))
        self.report.notes += [each for each in self.report.left_out if _PAST_EVENT in each]
        refused = [each for each in self.report.left_out if _PAST_EVENT not in each]
        if problems := [*refused, *[f"the view {label}: {why}" for label, why in failed.items()]]:
            raise InterfaceError(0, f"the cluster refused {'; '.join(problems)}")
        target.run("SET NAMES utf8mb4")
        self._accounts.grant()
        self.checkpoint = value_of(self._stream, "CALL fauna.checkpoint()") or ""
        target.run(f"CALL fauna.origin({quote_for_any_mode(self.checkpoint)})")

    def _finish_table(self, name: str) -> None:
        links, table = (self._source.link, self._target), quote_name(name)
        theirs, ours = [value_of(link, f"SELECT COUNT(*) FROM {table}") for link in links]
        if theirs != ours:
            raise InterfaceError(
                0,
                f"{self._source.database}.{name} has {theirs} rows, but the cluster has {ours} after copying it; "
                "run the import again",
            )
        self.report.notes += self._source.empty_members(name)
        trees = [Tree(next(iter(link.run(f"SHOW CREATE TABLE {table}").rows))[1]) for link in links]
        wanted, held = [tree.options.find("AUTO_INCREMENT", "=").next.next.text for tree in trees]
        if wanted and wanted != held:
            self._target.run(f"ALTER TABLE {table} AUTO_INCREMENT = {wanted}")

    def _create_view(self, name: Name) -> str:
        self._use(name[0])
        try:
            self._target.run(f"SET collation_connection = {quote_for_any_mode(self._source.shown('VIEW', name[1], 3))}")
            self._target.run(self._source.shown("VIEW", name[1]))
        except Error as problem:
            return problem.message
        return ""
