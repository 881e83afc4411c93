"""Catalog serialization: the catalog makes the round trip, and unchanged parts are not written."""

from __future__ import annotations

from dataclasses import replace
from typing import get_args

import pytest

from fauna.catalog.events import Event
from fauna.catalog.lineage import continues, successors
from fauna.catalog.policies import RowSecurity
from fauna.catalog.schema import Catalog, Parameter, Procedure, Secret, Table
from fauna.catalog.sqlite import store
from fauna.catalog.triggers import Trigger
from fauna.errors import SqlError, StartError
from fauna.parser import ast, parse
from fauna.sql.information_schema.objects import extra
from fauna.sql.show.create import show_create_table
from fauna.sqltypes import BIGINT_TYPE, NULL_TYPE
from tests.unit.catalog.ddl_harness import Server


@pytest.fixture
def server() -> Server:
    made = Server()
    made.ddl("create table p(id int primary key, u bigint unsigned default 18446744073709551615, b binary(3) default x'00ff01')")
    made.ddl(
        "create table t(id int auto_increment primary key, d decimal(30,4) default 1.5, e enum('a','b,c') default 'b,c', f json, "
        "g int as (k2 + 1) stored, k2 int, h datetime(3) default now(3) on update now(3), i varchar(20) default (concat('a', 'b')), "
        "j char(3) collate utf8mb4_bin invisible, key k (j(2) desc) comment 'kc', foreign key (id) references p(id) on delete cascade, "
        "check (d > 0)) comment 'tc' row_format = compact partition by key (id)"
    )
    made.ddl("create sequence s start with 5 increment by 2 cycle")
    return made


def test_round_trip(server: Server) -> None:
    assert server.reload() == server.catalog
    server.ddl("create database other charset latin1 comment 'é'")
    server.ddl("rename table t to other.t2")
    assert server.reload() == server.catalog
    server.ddl("drop database other")
    server.ddl("drop sequence s")
    assert server.reload() == server.catalog


def test_triggers_and_events_are_kept(server: Server) -> None:
    trigger = Trigger(
        "g", "BEFORE", "INSERT", "SET @a = 'é'", "TRIGGER g BEFORE INSERT ON ", "p", " FOR EACH ROW ", sql_mode="ANSI"
    )
    event = Event("d", "E", "SELECT 1", interval="1", unit="HOUR", preserve=True, status="DISABLED")
    before = server.catalog.with_relation(replace(server.table("p"), triggers=(trigger,)))
    before = before.with_database(replace(before.databases["d"], events={"e": event}))
    rows = [(*params[:3], params[3]) for sql, params in store.save_statements(Catalog(), before) if sql.startswith("INSERT")]
    after = store.load((before.version, before.next_id), rows)
    assert after == before
    assert after.trigger("d", "g") == (after.relation("d", "p"), trigger)
    assert after.event("d", "E") == event
    gone = after.with_database(replace(after.databases["d"], events={}))
    assert [params[:3] for sql, params in store.save_statements(after, gone) if sql.startswith("DELETE")] == [("event", "d", "e")]


def test_parameters_are_kept(server: Server) -> None:
    parameters = (
        Parameter("a", BIGINT_TYPE, "BIGINT"),
        Parameter("b", BIGINT_TYPE, "BIGINT", "OUT"),
        Parameter("c", NULL_TYPE, "TYPE OF p.id", "IN", ("p", "id")),
    )
    procedures = {"q": Procedure("d", "q", parameters, "DO 1")}
    before = server.catalog.with_database(replace(server.catalog.databases["d"], procedures=procedures))
    rows = [(*params[:3], params[3]) for sql, params in store.save_statements(Catalog(), before) if sql.startswith("INSERT")]
    assert store.load((before.version, before.next_id), rows) == before


def test_only_changes_are_written(server: Server) -> None:
    before = server.catalog
    server.ddl("alter table p comment 'x'")
    script = store.save_statements(before, server.catalog)
    assert len(script) == 2
    assert script[0][1][:3] == ("table", "d", "p")
    assert store.save_statements(before, before) == ()


def test_a_newer_format_is_refused() -> None:
    with pytest.raises(StartError):
        store.load((1, 1), [("database", "d", "", '{"format": 999, "collation": "x", "comment": ""}')])


def test_expressions_of_older_data_lose_the_names_of_their_table(server: Server) -> None:
    """Older releases stored table names in expressions, so a renamed table's CHECK referred to a table that no longer existed."""
    server.ddl("create table q(id int primary key, g int as (id * 2), check (id > 0))")
    script = store.save_statements(store.load((0, 1), [("database", "d", "", '{"format":1,"collation":"binary","comment":""}')]),
                                   server.catalog)  # fmt: skip
    saved = next(str(values[3]) for _, values in script if values[:3] == ("table", "d", "q"))
    older = saved.replace("`id`", "`d`.`old name`.`id`")
    assert older != saved
    assert store.load_table("d", "q", older) == server.table("q")


# Which definitions without an origin, as older releases stored them, belong to one table.
FIRST = Table(id=1, schema="d", name="t", columns=(), created="2026-01-01 00:00:00")
ALTERED = replace(FIRST, id=2, comment="altered")
SECURED = replace(FIRST, row_security=RowSecurity(enabled=True))


@pytest.mark.parametrize(
    ("earlier", "later", "expected"),
    [
        (FIRST, ALTERED, True),
        (FIRST, replace(ALTERED, created="2026-01-01 00:00:01"), False),
        (FIRST, replace(ALTERED, origin=2), False),
        (SECURED, replace(SECURED, id=2), True),
        (SECURED, ALTERED, False),
    ],
)
def test_a_table_continues_another_of_its_creation_time(earlier, later, expected):
    assert continues(earlier, later) == expected
    assert successors([earlier], [later]) == ({1: 2} if expected else {})


def test_a_swap_of_names_continues_no_table():
    before = [FIRST, replace(ALTERED, name="new")]
    assert successors(before, [replace(FIRST, name="old"), ALTERED]) == {}


# The attributes HASHED and ENCRYPTED of a column, as they are kept and shown.
@pytest.mark.parametrize("secret", get_args(Secret)[1:])
def test_is_kept_and_shown(secret: Secret) -> None:
    """FaunaDB parses the attribute that SHOW CREATE TABLE prints, and MariaDB treats it as a comment."""
    server = Server()
    server.ddl("create table t (a int, s varchar(200) not null comment 'x')")
    table = server.table("t")
    table = replace(table, columns=(table.columns[0], replace(table.columns[1], secret=secret)))
    saved = store.save_statements(server.catalog, server.catalog.with_relation(table))
    definition = next(str(values[3]) for _, values in saved if len(values) == 4)
    assert store.load_table("d", "t", definition) == table
    assert extra(table.columns[1]) == secret
    shown = show_create_table(table)
    assert f"NOT NULL COMMENT 'x' /*!999999 {secret} */\n" in shown
    again = parse(shown)
    assert isinstance(again, ast.CreateTable)
    assert [each.secret for each in again.elements if isinstance(each, ast.ColumnDef)] == ["", secret]


def test_one_attribute() -> None:
    with pytest.raises(SqlError, match="Incorrect usage of HASHED and ENCRYPTED"):
        parse("create table t (s varchar(200) hashed encrypted)")
