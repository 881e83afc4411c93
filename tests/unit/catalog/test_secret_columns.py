"""The attributes HASHED and ENCRYPTED of a column, as they are kept and shown."""

from __future__ import annotations

from dataclasses import replace
from typing import get_args

import pytest

from fauna.catalog.schema import Secret
from fauna.catalog.sqlite import store
from fauna.errors import SqlError
from fauna.parser import ast, parse
from fauna.sql.information_schema.objects import extra
from fauna.sql.show.create import show_create_table
from tests.unit.catalog.ddl_harness import Server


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
