"""Catalog records from MariaDB's own definitions, for a migration and for DDL that only MariaDB understands."""

from __future__ import annotations

import contextlib
import logging
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import Any, Final

from fauna.catalog.literals import quote_name, quote_text
from fauna.catalog.mariadb import ROW_KEY, UNREADABLE_VIEW
from fauna.catalog.policies import RowSecurity
from fauna.catalog.schema import Catalog, Column, Database, Table, View
from fauna.ddl.drop import with_new_id
from fauna.ddl.mariadb.programs import may_copy
from fauna.ddl.mariadb.script import Name
from fauna.ddl.plan_ddl import plan_ddl
from fauna.ddl.planned import DdlPlan, DefinerPrivileges
from fauna.errors import SqlError, unsupported
from fauna.link.exact_definition import decoded, exact_table
from fauna.parser import ast, parse
from fauna.parser.deparse import deparse_query
from fauna.parser.lexer import AS_SENT
from fauna.parser.trees import rebuilt
from fauna.router.metadata.intents import Ask, show_create, view_facts
from fauna.router.metadata.mariadb_only import UNSUPPORTED_LOCALLY
from fauna.router.metadata.probed_values import ProbedValues
from fauna.session.client_info import ClientInfo
from fauna.session.ddl.ddl_context import columns_in, ddl_context
from fauna.session.ddl.stored_expressions import independent_of_session
from fauna.session.instance.instance import Instance
from fauna.session.session import Session

log = logging.getLogger("fauna")
_NAME: Final = r"`(?:[^`]|``)+`"
_HASH_CHECK: Final = re.compile(rf" CHECK \(({_NAME}) = '' or \1 like '\$argon2id\$%'\)")
_ROW_KEY: Final = re.compile(
    rf",\n  (?:`{ROW_KEY}` binary\(16\) NOT NULL INVISIBLE|(?:PRIMARY KEY|KEY `{ROW_KEY}`) \(`{ROW_KEY}`\))[^\n]*?(?=,?\n)"
)
_COUNTER: Final = re.compile(r"(?<=\n\) ENGINE=InnoDB) AUTO_INCREMENT=\d+")
_COLUMN: Final = re.compile(rf"({_NAME}) (\w+(?:\((?:[^')]|'(?:[^'\\]|\\.)*')*\))?(?: unsigned)?)")
_TWO_DIGIT_YEAR: Final = re.compile(rf"\n  {_NAME} year\(2\)")
_COLLATION: Final = re.compile(r" CHARACTER SET \w+ COLLATE \w+")
_TABLE_COLLATION: Final = re.compile(r"\n\) ENGINE=\w+ DEFAULT CHARSET=\w+( COLLATE=\w+)")
_OWN_FIELDS: Final = ("row_security", "retention", "placement", "dropped_secrets")
_VIEW: Final = re.compile(
    rf"CREATE ALGORITHM=(\w+) .*? VIEW (?:{_NAME}\.)?{_NAME} AS (.*?)(?: WITH (CASCADED|LOCAL) CHECK OPTION)?", re.DOTALL
)


@contextlib.contextmanager
def importer(instance: Instance, ask: Ask) -> Iterator[Importer]:
    session = Session(instance, ClientInfo(0, "root", "localhost", None))
    try:
        session.execute("SET sql_mode = '', time_zone = '+00:00', foreign_key_checks = 0", inline=False)
        yield Importer(session, ask)
    finally:
        session.close()


def _renewed_if_changed(catalog: Catalog, known: Table) -> Catalog:
    """Make an adopted table a new one, with a new history, unless its columns are those that the history has.

    The columns of an adopted table are numbered by their places, so a number no longer identifies an earlier column."""
    table = catalog.relation(known.schema, known.name)
    assert isinstance(table, Table)
    forms = [
        [(each.number, each.name, each.sql_type, each.generated, each.stored) for each in one.columns] for one in (known, table)
    ]
    if table.mariadb_only or not known.mariadb_only and forms[0] == forms[1]:
        return catalog
    table = replace(with_new_id(table, catalog.next_id), origin=catalog.next_id, dropped_secrets=())
    return replace(catalog.without_relation(known.schema, known.name).with_relation(table), next_id=table.id + 1)


class Importer:
    """The reader of MariaDB's definitions.  Each method returns the catalog with one more object; nothing is executed."""

    def __init__(self, session: Session, ask: Ask) -> None:
        self.session = session
        self._ask = ask

    @cached_property
    def server_functions(self) -> frozenset[str]:
        return server_functions(self._ask)

    def plan(self, statement: ast.Statement, catalog: Catalog, database: str | None, **settings: Any) -> DdlPlan:
        """Plan a statement without privilege checks.  `settings` are fields of `DdlContext`."""
        self.session.new_context(storing=False)
        context = replace(
            ddl_context(self.session), database=database, definer_privileges=DefinerPrivileges(),
            select_columns=partial(columns_in, self.session, catalog, database), **settings,
        )  # fmt: skip
        return plan_ddl(statement, catalog, context)

    def adopt(self, catalog: Catalog, names: Sequence[Name]) -> Catalog:
        """Record the tables and views that MariaDB has just created or altered."""
        for name in names:
            known, text = catalog.relation(*name), show_create(self._ask, name)
            if text is None:
                catalog = catalog.without_relation(*name) if known is not None else catalog
            elif isinstance(known, View):
                catalog = catalog.with_relation(replace(known, result_columns=self.columns_of(catalog, name)))
            elif isinstance(known, Table):
                catalog = _renewed_if_changed(self.table(catalog, name, text, known), known)
            else:
                catalog = self.table(catalog, name, text, None)
        return catalog

    def database(self, catalog: Catalog, name: str) -> Catalog:
        try:
            return self.plan(parse(show_create(self._ask, (name, "")) or ""), catalog, None).catalog
        except SqlError as problem:
            log.warning("New tables in %s get the default collation, because its own is unknown: %s", quote_name(name), problem)
            return catalog.with_database(Database(name))

    def sequence(self, catalog: Catalog, name: Name, text: str) -> Catalog:
        return self.plan(parse(text), catalog, name[0]).catalog

    # ── tables ──

    def table(self, catalog: Catalog, name: Name, text: str, known: Table | None, options: str | None = None) -> Catalog:
        """Record a table from SHOW CREATE TABLE.  It continues `known`, whose options it keeps unless `options` has others."""
        values = ProbedValues(self._ask, name)
        text = self._exact(name, text, values)
        has_row_key = f"`{ROW_KEY}` binary(16) NOT NULL INVISIBLE DEFAULT unhex(" in text
        text = _HASH_CHECK.sub(" HASHED", _COUNTER.sub("", _ROW_KEY.sub("", text) if has_row_key else text))
        without = catalog.without_relation(*name) if catalog.relation(*name) is not None else catalog
        try:
            if _TWO_DIGIT_YEAR.search(text):  # FaunaDB would read it as YEAR(4)
                raise unsupported("YEAR(2)")
            if values.has_binary_member:
                raise unsupported("an ENUM or SET member that is not text")
            table = self._table(without, name, _with_options(text, options or ""))
        except SqlError as problem:
            log.info("Only MariaDB understands the table %s: %s", quote_name(*name), problem)
            table = replace(self._approximation(without, name, text, options or ""), mariadb_only=text.partition(" (\n")[2])
        table = replace(table, row_key=has_row_key)
        if known is None:
            return replace(without.with_relation(table), next_id=table.id + 1)
        table = replace(with_new_id(table, known.id), origin=known.origin, created=known.created, triggers=known.triggers)
        unknown_to_server = {name: getattr(known, name) for name in _OWN_FIELDS if options is None}
        return without.with_relation(replace(table, **unknown_to_server))

    def _exact(self, name: Name, text: str, values: ProbedValues) -> str:
        """Correct the values that MariaDB misprints, because planned writes take them from the catalog."""
        doubts: list[str] = []
        text = decoded(text.encode("utf-8", "surrogateescape"))
        try:
            text = exact_table(values, text, doubts, exact_texts=False)
        except SqlError as problem:
            doubts.append(f"its exact defaults cannot be read: {problem}")
        if "WITH SYSTEM VERSIONING" in text:
            doubts.append("FOR SYSTEM_TIME reads the chain instead of MariaDB's row versions")
        for doubt in doubts:
            log.warning("Check the table %s: %s.", quote_name(*name), doubt)
        return text

    def _table(self, catalog: Catalog, name: Name, text: str) -> Table:
        table = self.plan(parse(text), catalog, name[0]).catalog.relation(*name)
        assert isinstance(table, Table)
        return table

    def _approximation(self, catalog: Catalog, name: Name, text: str, options: str) -> Table:
        """Return the table with the nearest column types that FaunaDB has, and with the keys that it can have."""

        def made(lines: Sequence[str], options: str = "") -> Table | None:
            try:
                return self._table(catalog, name, f"CREATE TABLE {quote_name(name[1])} ({', '.join(lines)}){options}")
            except SqlError:
                return None

        lines = [line.strip().removesuffix(",") for line in text.split("\n") if line.startswith("  ")]
        columns = [line for line in lines if line.startswith("`")]
        kept = [next(each for each in _simpler(line) if made([each, "`fauna spare` INT"])) for line in columns]
        if made(kept) is None:
            kept = [[*_simpler(line)][-1] for line in columns]
        for line in [line for line in lines if not line.startswith("`")]:
            kept += [line] if made([*kept, line]) else []
        collation = found[1] if (found := _TABLE_COLLATION.search(text)) else ""
        table = made(kept, collation + options) or made(kept, options) or made(kept)
        assert table is not None
        if options and table.row_security == RowSecurity():
            log.warning("The row policies of %s cannot be read, so it shows no rows: %s", quote_name(*name), options)
            table = replace(table, row_security=RowSecurity(enabled=True))
        counted = [" AUTO_INCREMENT" in line.partition(" COMMENT '")[0] for line in columns]
        return replace(table, columns=tuple([replace(c, auto_increment=a) for c, a in zip(table.columns, counted, strict=False)]))

    # ── views ──

    def view(self, catalog: Catalog, name: Name, text: str, header: ast.CreateView, user: tuple[str, str]) -> Catalog:
        """Record a view from SHOW CREATE VIEW, with the algorithm and security of `header`; raise SqlError if it is invalid."""
        settings = self._creator_settings(name)
        scope = replace(self.session.current_scope().settings, client=settings.get("character_set_client", "utf8mb4"))
        statement = independent_of_session(parse(text, AS_SENT), scope)
        assert isinstance(statement, ast.CreateView)
        algorithm = statement.algorithm if header.keeps_algorithm else header.algorithm
        statement = replace(statement, algorithm=algorithm, security=header.security)
        try:
            planned = self.plan(statement, catalog, name[0], user=user, **settings)
        except SqlError:
            restored = rebuilt(statement, _with_star)
            if restored == statement:
                raise
            assert isinstance(restored, ast.CreateView)
            planned = self.plan(restored, catalog, name[0], user=user, **settings)
        view = planned.catalog.relation(*name)
        assert isinstance(view, View)
        return planned.catalog.with_relation(replace(view, on_server=algorithm == statement.algorithm and may_copy(view)))

    def _creator_settings(self, name: Name) -> dict[str, Any]:
        """Return the settings that give a view's literals their collation."""
        settings = "character_set_client", "collation_connection"
        return dict(zip(settings, next(iter(view_facts(self._ask, name, ", ".join(settings))), ()), strict=False))

    def unbound_view(self, catalog: Catalog, view: View, text: str, problem: SqlError) -> Catalog:
        """Record a view whose query cannot be bound: it is MariaDB-only, or it names something that no longer exists."""
        found = _VIEW.fullmatch(text)
        assert found is not None
        try:
            statement = parse(found[2])
            assert isinstance(statement, ast.QueryStatement)
            own, is_mariadb_only = deparse_query(statement.query), problem.errno in UNSUPPORTED_LOCALLY
        except SqlError:
            own, is_mariadb_only = UNREADABLE_VIEW, True
        changes: dict[str, Any] = {"algorithm": found[1], "check_option": found[3] or ""}
        changes |= self._creator_settings((view.schema, view.name))
        columns = self.columns_of(catalog, (view.schema, view.name))
        view = replace(
            view, text=own, mariadb_only=found[2] * is_mariadb_only, on_server=is_mariadb_only, result_columns=columns, **changes
        )
        return catalog.with_relation(view)

    def columns_of(self, catalog: Catalog, name: Name) -> tuple[Column, ...]:
        rows = self._ask(
            "SELECT COLUMN_NAME, COLUMN_TYPE FROM information_schema.COLUMNS "
            f"WHERE TABLE_SCHEMA = {quote_text(name[0])} AND TABLE_NAME = {quote_text(name[1])} ORDER BY ORDINAL_POSITION"
        )
        text = "\n".join([f"  {quote_name(column or '')} {type_text}" for column, type_text in rows])
        empty = Catalog(databases={name[0]: Database(name[0], catalog.databases[name[0]].collation)})
        return self._approximation(empty, name, text, "").columns if rows else ()


def _with_star(node: object) -> object:
    """Restore the stars of an unused WITH query, which MariaDB prints as columns."""
    match node:
        case ast.SelectItem(ast.Name((*table, "*")), "*"):
            return ast.SelectItem(ast.Star(tuple(table)), None, "*")
    return node


def server_functions(ask: Ask) -> frozenset[str]:
    return frozenset([(name or "").upper() for [name] in ask("SELECT `FUNCTION` FROM information_schema.SQL_FUNCTIONS")])


def _simpler(line: str) -> Iterator[str]:
    """Yield a column's definition, then ever simpler ones.  HASHED and INVISIBLE always stay."""
    found = _COLUMN.match(line)
    assert found is not None
    attributes = line[found.end() :].partition(" COMMENT '")[0]
    kept = " INVISIBLE" * (" INVISIBLE" in attributes) + " HASHED" * line.endswith(" HASHED")
    line = line.replace(" AUTO_INCREMENT", "", 1)
    yield from (line, _COLLATION.sub("", line, count=1), found[0] + kept, f"{found[1]} longtext{kept}")


def _with_options(definition: str, options: str) -> str:
    """Add table options to SHOW CREATE TABLE, in which a line break in a string is always escaped."""
    head, mark, partitions = definition.partition("\n PARTITION BY ")
    return f"{head}{options}{mark}{partitions}"
