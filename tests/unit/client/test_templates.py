"""Template strings as queries, on MariaDB, on a server and embedded."""

from __future__ import annotations

import asyncio
import random
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any

import pytest

import fauna
from fauna import aio, database

PIECES = ["'", '"', "`", "\\", "%", "%s", "%%", "%(a)s", "?", "-- ", "/*", "*/", "#", "\n", ";", "é", "{", "a", ") OR (1"]


@pytest.mark.parametrize("sql_mode", ["", "NO_BACKSLASH_ESCAPES", "ANSI_QUOTES"])
def test_a_value_never_becomes_sql(db: database.Database, sql_mode: str) -> None:
    db.execute(t"SET sql_mode = {sql_mode}")
    dice = random.Random(sql_mode)
    for _ in range(60):
        bound, merged, name = ("".join(dice.choices(PIECES, k=dice.randint(1, 5))) for _ in range(3))
        name = f"c{name}c"
        inner = t"{merged:l} AS {name:i}, '100% %s %% ?', 7 % 4"
        for rows, more in ((db.query(t"SELECT {inner:q}"), ()), (db.query(t"SELECT {inner:q}, {bound}"), (bound,))):
            assert (rows.columns[0], rows[0]) == (name, (merged, "100% %s %% ?", 3, *more))


def test_a_literal_equals_its_parameter(db: database.Database) -> None:
    values = [
        None,
        True,
        -5,
        2**64 - 1,
        1.5,
        -1e300,
        Decimal("-1E-20"),
        Decimal("1E+3"),
        b"",
        b"\0'\xff",
        "😀",
        date(2024, 2, 29),
    ]
    for value in [*values, datetime(1999, 1, 2, 3, 4, 5, 6), -timedelta(hours=100, microseconds=1)]:
        assert db.query(t"SELECT {value:l} <=> {value}, 1 -{1:l}, 2 IN {[1, 2]:l}, 2 IN {[1, 2]}")[0] == (1, 0, 1, 1), value


def test_every_method_takes_a_template(db: database.Database, connect_args: dict[str, Any]) -> None:
    table, note, key = (connect_args["database"], "100%%s ?"), "it's 5%s", 2
    db.execute(t"CREATE TABLE {table:i} (id INT PRIMARY KEY, note VARCHAR(20) DEFAULT {note:l})")
    assert db.execute_many(t"INSERT INTO {table:i} (id) VALUES (%s)", [(1,), (2,)]) == 2
    with db.transaction() as tx:
        assert tx.execute_many(t"INSERT INTO {table:i} VALUES (%s, {note})", [(3,), (4,)]) == 2
    select = t"SELECT COUNT(*) FROM {table:i} WHERE note = {note} AND id >= {key}"
    assert db.query(select) == list(db.stream(select)) == [(3,)]
    with fauna.connect(**connect_args) as connection:
        for kind in (None, fauna.StreamCursor):
            assert connection.cursor(kind).execute(select).fetchall() == [(3,)]

    async def awaited() -> Any:
        async with aio.pool(**connect_args) as pool, pool.connection() as other:
            return await other.query(select)

    assert asyncio.run(awaited()) == [(3,)]
    if "FaunaDB" in db.query("SELECT VERSION()").scalar():
        assert db.as_of(db.query("SELECT NOW(6)").scalar()).query(select) == [(3,)]


def test_a_template_is_prepared_once(faunadb_server: Any) -> None:
    server = faunadb_server
    with database.connect(host=server.host, port=server.port, user=server.user, password=server.password) as db:
        assert [db.query(t"SELECT {number} + 1 AS {'n':i}").scalar() for number in range(3)] == [1, 2, 3]
        assert db.query("SHOW SESSION STATUS LIKE 'Com_stmt_prepare'")[0][1] == "1"


def test_mistakes_are_named() -> None:
    x, part = "a", t"1"
    mistakes = {
        "inside quotes": [t"SELECT '%{x}%'", t"SELECT '{x:l}'", t"SELECT `{x:i}`", t"SELECT 1 -- {x:l}", t"SELECT /*!1 {x:l} */",
                          t"SELECT 'a\\' {x:l}", t"SELECT /* {x:l}"],
        "no \\? placeholders": [t"SELECT ?, {x}"], "conversion": [t"SELECT {x!r}"], "format must be": [t"SELECT {x:>5}"],
        "format :q": [t"SELECT {x:q}", t"SELECT {part}"], "an identifier must": [t"SELECT {1:i}", t"SELECT {'':i}"],
        "cannot be a parameter": [t"SELECT {object():l}"], "a string or a template": [b"SELECT 1"],
    }  # fmt: skip
    with database.connect(path=":memory:") as db:
        for message, templates in mistakes.items():
            for template in templates:
                with pytest.raises(fauna.ProgrammingError, match=message):
                    db.query(template)
        with pytest.raises(fauna.ProgrammingError, match="no further parameters"):
            db.query(part, (1,))
