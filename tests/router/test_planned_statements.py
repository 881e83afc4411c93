"""Planned statements on the row store: paged scans, joins, locks and ids agree with the same text passed through."""

from __future__ import annotations

import contextlib
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pymysql
import pytest

from fauna.rowstore.query_snapshot import PageUnion
from tests.harness.statements import errno
from tests.router.cluster import Cluster
from tests.router.shards.support import answer, run, until
from tests.unit.wire.raw_client import RawClient

_VALUES = {
    "n INT": ["-5", "0", "7", "2147483647"],
    "u BIGINT UNSIGNED": ["0", "9", "9223372036854775808", "18446744073709551615"],
    "d DECIMAL(30,3)": ["-1.5", "0", "0.001", "123456789012345678901234.5"],
    "f FLOAT": ["-1.1", "0", "1.1", "3e30"],
    "s VARCHAR(10) CHARSET latin1": ["''", "'a'", "'A '", "'ä'", "'it''s'"],
    "b VARBINARY(4)": ["''", "x'00'", "x'61'", "x'ff'"],
    "e ENUM('z','3','a')": ["'z'", "'3'", "'a'"],
    "y YEAR": ["0", "1901", "2005"],
    "t TIME(2)": ["'-838:00:00'", "'-00:00:00.5'", "'10:00:00'"],
    "m TIMESTAMP(3) NULL": ["'1999-01-01 00:00:00'", "'2024-02-29 12:00:00.125'"],
    "g DATE": ["'0000-00-00'", "'1000-01-01'", "'2024-02-29'"],
}
_COLUMNS = {definition.split()[0]: values for definition, values in _VALUES.items()}


def rows(connection: pymysql.Connection, *statements: str) -> tuple:
    with connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return tuple(cursor.fetchall())


def condition(chance: random.Random, alias: str) -> str:
    name = chance.choice(list(_COLUMNS))
    one, other = chance.choices(_COLUMNS[name], k=2)
    test = chance.choice([f"= {one}", f"< {one}", f">= {one}", f"IN ({one}, {other})", "IS NULL", f"<=> {one}"])
    return f"{alias}.{name} {test}"


@pytest.mark.parametrize(
    "key",
    ["PRIMARY KEY (part, id DESC)", *[pytest.param(key, marks=pytest.mark.long) for key in ("PRIMARY KEY (id)", "KEY (id)")]],
)
def test_scans_return_what_mariadb_returns(group: Cluster, client: pymysql.Connection, key: str) -> None:
    """The table is several pages long, and each column has many equal values and NULLs at the page boundaries."""
    chance = random.Random(key)
    indexes = ", ".join(f"KEY ({name})" for name in _COLUMNS)
    rows(client, f"CREATE TABLE t (id INT NOT NULL, part CHAR(1) NOT NULL, {', '.join(_VALUES)}, {key}, {indexes})")
    listed = [
        f"({number}, '{chance.choice('aB')}', {', '.join(chance.choice([*values, 'NULL']) for values in _COLUMNS.values())})"
        for number in range(1500)
    ]
    rows(client, f"INSERT INTO t VALUES {', '.join(listed)}")
    with group.node.connect(database="relay", init_command="SET plan_all_statements = ON") as planning:
        for name in _COLUMNS:
            direction = chance.choice(["", " DESC"])
            for query in (
                f"SELECT id, {name} FROM t WHERE {condition(chance, 't')} ORDER BY {name}{direction}, id LIMIT 5 OFFSET 300",
                f"SELECT COUNT(*), SUM(id) FROM (SELECT id FROM t ORDER BY {name}{direction} LIMIT 2000) x",
                f"SELECT COUNT(*), SUM(id) FROM t WHERE {condition(chance, 't')} OR {condition(chance, 't')}",
                f"SELECT COUNT(*), SUM(b.id) FROM t a JOIN t b ON a.{name} = b.{name} WHERE a.id < 20 AND {condition(chance, 'b')}",
            ):
                assert rows(planning, query) == rows(client, query), query


def test_a_statement_gets_consecutive_ids_among_other_writers(group: Cluster, client: pymysql.Connection) -> None:
    """Drivers derive the ids of a multi-row INSERT from the first one."""
    rows(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, writer INT, place INT)")
    rows(client, "CREATE TRIGGER placed BEFORE INSERT ON t FOR EACH ROW SET NEW.place = NEW.place + 0")

    def write(writer: int) -> list[tuple[int, int, int]]:
        expected = []
        with group.node.connect(database="relay") as connection, connection.cursor() as cursor:
            for _ in range(10):
                cursor.execute(f"INSERT INTO t (writer, place) VALUES {', '.join(f'({writer}, {n})' for n in range(5))}")
                expected += [(cursor.lastrowid + place, writer, place) for place in range(5)]
        return expected

    with ThreadPoolExecutor(4) as threads:
        expected = sorted(row for written in threads.map(write, range(4)) for row in written)
    assert list(rows(client, "SELECT * FROM t ORDER BY id")) == expected


@pytest.mark.parametrize("level", ["REPEATABLE READ", "READ COMMITTED"])
def test_concurrent_upserts_lose_no_update(group: Cluster, client: pymysql.Connection, level: str) -> None:
    rows(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(9) UNIQUE, hits INT)")

    def count(writer: int) -> None:
        with group.node.connect(database="relay") as connection:
            rows(connection, f"SET SESSION TRANSACTION ISOLATION LEVEL {level}", f"SET plan_all_statements = {min(writer, 1)}")
            for number in range(40):
                upsert = f"INSERT INTO t (name, hits) VALUES ('n{number // 4}', 1) ON DUPLICATE KEY UPDATE hits = hits + 1"
                try:
                    rows(connection, upsert)
                except pymysql.OperationalError as problem:
                    # The node repeats only planned statements when InnoDB makes them the victim of a deadlock.
                    assert (writer, problem.args[0]) == (0, 1213)
                    rows(connection, upsert)

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(count, range(4)))
    assert rows(client, "SELECT COUNT(*), MIN(hits), MAX(hits) FROM t") == ((10, 16, 16),)


def test_skip_locked_locks_only_the_rows_that_it_returns(group: Cluster, client: pymysql.Connection) -> None:
    rows(client, "CREATE TABLE jobs (id INT PRIMARY KEY, state INT, KEY (state))", "INSERT INTO jobs VALUES (1,0), (2,0), (3,0)")
    take = "SELECT id FROM jobs WHERE state = @waiting ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
    with group.node.connect(database="relay") as other:
        assert rows(client, "SET @waiting = 0", "BEGIN", take) == ((1,),)
        assert rows(other, "SET @waiting = 0", "BEGIN", take) == ((2,),)
        rows(other, "ROLLBACK")
    rows(client, "ROLLBACK")


def test_named_locks_exclude_the_clients_of_other_nodes(group: Cluster, client: pymysql.Connection) -> None:
    with group.start_node("locks") as node, node.connect() as other:
        ((got, holder),) = rows(client, "SELECT GET_LOCK('Job', 0) + GET_LOCK('job', 0), CONNECTION_ID()")
        assert got == 2
        assert rows(other, "SELECT GET_LOCK('JOB', 0), IS_USED_LOCK('job'), RELEASE_LOCK('job')") == ((0, holder, 0),)
        assert rows(client, "SELECT RELEASE_ALL_LOCKS()") == ((2,),)
        assert rows(other, "SELECT GET_LOCK('job', 0)") == ((1,),)


def test_reads_during_ddl_never_use_the_wrong_definition(group: Cluster, client: pymysql.Connection) -> None:
    """A value that is fetched with another scale than the plan expects would be off by a factor."""
    rows(client, "CREATE TABLE t (id INT PRIMARY KEY, price DECIMAL(10,2))", "INSERT INTO t VALUES (1, 12.5)")
    done = threading.Event()

    def read() -> set[tuple]:
        seen = set()
        with group.node.connect(database="relay", init_command="SET plan_all_statements = ON") as connection:
            while not done.is_set():
                seen.add(rows(connection, "SELECT price = 12.5 FROM t"))
        return seen

    with ThreadPoolExecutor(2) as threads:
        readers = [threads.submit(read) for _ in range(2)]
        try:
            for scale in (4, 1, 3, 2) * 2:
                rows(client, f"ALTER TABLE t MODIFY price DECIMAL(10,{scale})")
        finally:
            done.set()
        assert [reader.result() for reader in readers] == [{((1,),)}] * 2


def test_a_request_that_ddl_overtakes_is_planned_again(group: Cluster, client: pymysql.Connection) -> None:
    rows(client, "CREATE TABLE t (id INT PRIMARY KEY, price DECIMAL(10,2))", "INSERT INTO t VALUES (1, 12.5)")
    alter = "ALTER TABLE t MODIFY price DECIMAL(10,{})".format
    with group.start_node("overtaken") as other:
        for node in (group.node, other):
            assert group.overtaken(node, "SELECT price = 12.5 FROM t WHERE id = 1", b"`price`", alter(4)) == ((1,),)
            group.overtaken(node, "INSERT INTO t VALUES (2, 1.125)", b"`price`", alter(3))
            assert group.overtaken(node, "SELECT price * 8 FROM t ORDER BY id", b"`price`", alter(2)) == (
                (100,),
                (Decimal("9.04"),),
            )
            rows(client, "DELETE FROM t WHERE id = 2")


def test_a_prepared_show_does_not_block_the_event_loop(group: Cluster, client: pymysql.Connection) -> None:
    """Its columns come from running it, which asks MariaDB for the table's size."""
    rows(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    with RawClient(group.node.port, group.node.user, group.node.password) as raw:
        assert raw.prepare("SHOW INDEX FROM relay.t WHERE Key_name = ?")


@pytest.mark.parametrize(
    ("charset", "stored", "twin"),
    [("cp932", "8790", "81E0"), ("ascii", "E9", "3F"), ("sjis", "5C", "815F"), ("cp1251", "98", "3F")],
)
def test_a_key_without_an_exact_unicode_form_is_refused(group, client, charset: str, stored: str, twin: str) -> None:
    """Both keys convert to one Unicode text, so a write by that text would change the other row."""
    rows(client, f"CREATE TABLE t (k VARCHAR(4) CHARSET {charset} PRIMARY KEY, v INT, KEY (v))", "SET @one = 1")
    group.server.query(f"INSERT INTO relay.t VALUES (x'{stored}', 1), (x'{twin}', 2)")
    for statement in ("DELETE FROM t WHERE v = @one", "UPDATE t SET v = v + @one", "CREATE TEMPORARY TABLE c SELECT k FROM t"):
        with pytest.raises(pymysql.MySQLError, match="1235.*exact Unicode form"):
            rows(client, statement)
    rows(client, "UPDATE t SET v = 3 WHERE v = @one + 1")
    assert rows(client, "SELECT HEX(k), v FROM t ORDER BY v") == ((stored, 1), (twin, 3))


def test_load_data_follows_character_set_database(group: Cluster, client: pymysql.Connection, tmp_path) -> None:
    ((database,),) = rows(client, "SELECT DATABASE()")
    rows(client, "CREATE TABLE t (s VARCHAR(8) CHARSET utf8mb4)")
    changes = [
        ("SET character_set_database = latin1", "latin1"),
        (f"ALTER DATABASE {database} CHARSET cp1250", "cp1250"),
        (f"ALTER DATABASE {database} CHARSET utf8mb4", "utf8"),
    ]
    with group.node.connect(database=database, local_infile=True, autocommit=True) as loader:
        for change, codec in changes:
            (tmp_path / "rows").write_bytes("café\n".encode(codec))
            rows(loader, "DELETE FROM t", change, f"LOAD DATA LOCAL INFILE '{tmp_path / 'rows'}' INTO TABLE t")
            assert rows(loader, "SELECT s FROM t") == (("café",),), change


@pytest.mark.parametrize(
    ("setup", "statement"),
    [
        ("DO 0", "INSERT INTO t (n) SELECT MAX(n) + 1 + @zero FROM t"),
        ("DO 0", "INSERT INTO t (n) VALUES ((SELECT MAX(n) + 1 + @zero FROM t x))"),
        (
            "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = (SELECT MAX(n) + 1 FROM t)",
            "INSERT INTO t (n) VALUES (0)",
        ),
        ("DO 0", "REPLACE INTO t SELECT id, n + 1 + @zero FROM t WHERE id = 1"),
    ],
)
def test_an_autocommit_write_locks_what_it_reads(group: Cluster, client: pymysql.Connection, setup: str, statement: str) -> None:
    rows(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 0)", setup)

    def write(_: int) -> None:
        with group.node.connect(database="relay") as connection:
            rows(connection, "SET @zero = 0", *[statement] * 8)

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(write, range(4)))
    assert rows(client, "SELECT MAX(n) FROM t") == ((32,),)


def test_a_key_that_ignore_has_refused_still_belongs_to_its_own_row(client: pymysql.Connection) -> None:
    with client.cursor() as cursor:
        cursor.execute("CREATE TABLE refused (a VARCHAR(8), b INT, PRIMARY KEY (a, b))")
        cursor.execute("INSERT INTO refused VALUES ('x', 3), ('x', 4)")
        cursor.execute("SET plan_all_statements = ON")
        assert cursor.execute("UPDATE IGNORE refused SET b = b + 1 ORDER BY a, b") == 1
        cursor.execute("SELECT b FROM refused ORDER BY b")
        assert cursor.fetchall() == ((3,), (5,))


def test_syntax_that_mariadb_reads_differently_keeps_its_meaning(client: pymysql.Connection) -> None:
    rows(client, "CREATE TABLE t (id INT PRIMARY KEY, j JSON)", "CREATE VIEW v AS SELECT id, j->'$' n FROM t")
    rows(client, """INSERT INTO t VALUES (1, '9'), (2, '10'), (3, '"9"')""")
    for query, expected in {
        "SELECT id FROM t ORDER BY j->'$'": [1, 2, 3],
        "SELECT id FROM v ORDER BY n": [1, 2, 3],
        "SELECT id FROM t WHERE j->'$' = 9": [1],
        "SELECT REGEXP_REPLACE(j, '(9)', '$1$1') FROM t WHERE id = 1": ["99"],
        "SELECT id FROM t GROUP BY id WITH ROLLUP ORDER BY id DESC": [3, 2, 1, None],
        "SELECT (SELECT n FROM (SELECT t.id n) d) FROM t ORDER BY id": [1, 2, 3],
        "SELECT COUNT(*) OVER () FROM t GROUP BY id WITH ROLLUP": [4, 4, 4, 4],
        "SELECT ANY_VALUE(id) FROM t ORDER BY id": [1, 2, 3],
    }.items():
        assert [value for (value,) in rows(client, query)] == expected, query


@pytest.mark.parametrize(
    ("column", "key"),
    [
        ("VARCHAR(4) COLLATE utf8mb4_unicode_ci", "k(2)"),
        ("TEXT COLLATE utf8mb4_uca1400_as_cs", "k(2)"),
        ("CHAR(4) COLLATE utf8mb4_0900_ai_ci", "k"),
        ("CHAR(4) COLLATE utf8mb4_nopad_bin", "k DESC"),
    ],
)
def test_pages_have_each_row_once_where_the_index_order_is_not_the_collation(client, column, key) -> None:
    chance = random.Random(column)
    texts = ["".join(chance.choices("sß \t\u0301\xa0", k=chance.randint(0, 4))) for _ in range(2500)]
    rows(client, f"CREATE TABLE t (k {column}, n INT, PRIMARY KEY ({key}, n))")
    client.cursor().executemany("INSERT INTO t (n, k) VALUES (%s, %s)", list(enumerate(texts)))
    assert sorted(rows(client, "SET plan_all_statements = ON", "SELECT n FROM t")) == [(n,) for n in range(2500)]


def test_an_upsert_finds_its_own_row_among_prefixes_that_only_mariadb_tells_apart(client) -> None:
    rows(client, "CREATE TABLE t (k TEXT COLLATE utf8mb4_0900_ai_ci, v INT, PRIMARY KEY (k(100)))")
    keys = ["Ꞵ", "ꞵ", "a", "a\0b"]
    client.cursor().executemany("INSERT INTO t VALUES (%s, 0)", [(key,) for key in keys])
    rows(client, "SET plan_all_statements = ON")
    for number, key in enumerate(keys):
        client.cursor().execute("INSERT INTO t VALUES (%s, %s) ON DUPLICATE KEY UPDATE v = VALUES(v)", (key, number))
    assert rows(client, "SELECT v, k FROM t ORDER BY v") == tuple(enumerate(keys))


def test_a_query_node_identifies_itself(client) -> None:
    assert rows(client, "SHOW VARIABLES LIKE 'query_node'") == (("query_node", "ON"),)
    assert rows(client, "SELECT @@query_node") == ((1,),)


@pytest.mark.parametrize(("stored", "literals"), [("latin1", "utf8mb4"), ("utf8mb4", "latin1")])
def test_a_list_of_rows_finds_text_in_another_character_set(client: pymysql.Connection, stored: str, literals: str) -> None:
    rows(client, f"CREATE TABLE t (v VARCHAR(9) CHARSET {stored}, id INT, PRIMARY KEY (v, id))")
    rows(client, "INSERT INTO t VALUES ('Köln', 1), ('Bonn', 2)", "CREATE VIEW whole AS SELECT * FROM t")
    listed = "WHERE (v, id) IN (('Köln', 1), ('Bonn', 3))"
    rows(client, f"CREATE VIEW part AS SELECT * FROM t {listed}", f"SET character_set_connection = {literals}")
    for source in [f"t {listed}", f"whole {listed}", "part"] * 3:
        assert [value for (value,) in rows(client, f"SELECT id FROM {source}")] == [1], source


@pytest.mark.parametrize(
    "read",
    [
        "INSERT INTO paid SELECT id, USER() FROM due WHERE code = 1",
        "SET @id = (SELECT id FROM due WHERE code = 1)",
        "IF EXISTS (SELECT 1 FROM due WHERE code = 1) THEN DO 0; END IF",
    ],
)
def test_copied_rows_stay_locked_until_the_transaction_ends(group, client, read):
    run(client, "CREATE TABLE due (id INT PRIMARY KEY, code INT UNIQUE)", "CREATE TABLE paid (id INT, who TEXT)")
    run(client, "INSERT INTO due VALUES (1, 1), (2, 2)", "BEGIN", read)
    with group.node.connect(database="relay") as other:
        run(other, "SET innodb_lock_wait_timeout = 0")
        assert errno(other, "DELETE FROM due WHERE code = 1") == 1205
    run(client, "COMMIT")


def test_the_backslash_of_an_sjis_client_is_neither_missed_nor_duplicated(client: pymysql.Connection) -> None:
    rows(client, "CREATE TABLE t (k VARCHAR(9) CHARSET sjis PRIMARY KEY, v INT)", "SET NAMES sjis")
    rows(client, r"INSERT INTO t VALUES ('C:\\tmp', 1)")
    for statement in (r"INSERT INTO t VALUES ('C:\\tmp', @v)", r"SELECT @v FROM t WHERE k = 'C:\\tmp'"):
        with pytest.raises(pymysql.MySQLError, match="1235.*sjis"):
            rows(client, statement)


def test_a_range_finds_char_values_that_their_index_orders_with_padding(client: pymysql.Connection) -> None:
    rows(client, "CREATE TABLE t (a CHAR(5) COLLATE utf8mb4_general_nopad_ci NOT NULL, n INT, UNIQUE (a))")
    rows(client, r"INSERT INTO t VALUES ('A', 1), ('b', 2), ('b\t', 4), ('c', 8)", "SET plan_all_statements = ON")
    for test, total in {r"a <= 'a\t'": 1, "a > 'b'": 12, r"a BETWEEN 'b' AND 'b\t'": 6, "NOT a = 'c '": 15, "a = 'B'": 2}.items():
        assert sum([n for (n,) in rows(client, f"SELECT n FROM t WHERE {test}")]) == total, test
        assert rows(client, f"SELECT SUM(n) FROM t WHERE {test}") == ((total,),), test


def test_a_batch_of_changed_rows_is_one_statement_with_their_exact_values(group: Cluster, client: pymysql.Connection) -> None:
    copies = ", ".join([f"copy_{name}" for name in _COLUMNS])
    rows(client, f"CREATE TABLE t (id INT PRIMARY KEY, {', '.join([*_VALUES, *[f'copy_{each}' for each in _VALUES]])})")
    listed = [f"({n}, {', '.join([*each, 'NULL'][n % (len(each) + 1)] for each in _COLUMNS.values())})" for n in range(20)]
    rows(client, f"INSERT INTO t (id, {', '.join(_COLUMNS)}) VALUES {', '.join(listed)}")

    def writes() -> int:
        return int(group.server.query("SHOW GLOBAL STATUS LIKE 'Com_update'")[0][1])

    before = writes()
    rows(client, f"UPDATE t SET {', '.join(f'copy_{name} = {name}' for name in _COLUMNS)} WHERE @x IS NULL")
    assert rows(client, f"SELECT {copies} FROM t") == rows(client, f"SELECT {', '.join(_COLUMNS)} FROM t")
    with group.node.connect(database="relay") as other:
        rows(other, "BEGIN", "DELETE FROM t WHERE id = 19")
        rows(client, "SET innodb_lock_wait_timeout = 0", "UPDATE t SET n = 1 WHERE id < 17 AND @x IS NULL")
        assert rows(client, "SELECT ROW_COUNT()") == ((17,),)
    assert writes() - before < 15


_SOURCES = (
    "CREATE TABLE price (id INT PRIMARY KEY, v INT)",
    "CREATE TABLE o (id INT PRIMARY KEY, v INT)",
    "CREATE TABLE seat (id INT, v INT)",
    "INSERT INTO price VALUES (1, 10)",
    "INSERT INTO o VALUES (1, 0)",
    "CREATE VIEW priced AS SELECT o.v, price.v AS price FROM o JOIN price USING (id)",
    "CREATE FUNCTION f() RETURNS INT RETURN (SELECT v FROM price WHERE id = 1)",
    "CREATE TRIGGER g BEFORE INSERT ON seat FOR EACH ROW SET NEW.v = (SELECT SUM(v) FROM price)",
)
_WAIT_FOR_SOURCES = {
    "UPDATE o JOIN price USING (id) SET o.v = price.v": True,
    "UPDATE priced SET v = price": True,
    "DELETE FROM o WHERE id IN (SELECT id FROM price)": True,
    "INSERT INTO o VALUES (3, (SELECT v FROM price WHERE id = 1))": True,
    "INSERT INTO o VALUES (3, f())": True,
    "INSERT INTO seat VALUES (1, 0)": True,
    "SET @v = (SELECT SUM(v) FROM price)": True,
    "SET @v = f()": True,
    "IF EXISTS (SELECT 1 FROM price) THEN DO 0; END IF": True,
    "UPDATE o SET v = (SELECT v FROM price WHERE id = 1) + f()": False,
    "REPLACE INTO o SELECT id, v + f() FROM price": False,
    "INSERT INTO seat SELECT 1, 0": False,
    "SELECT f()": False,
}


@pytest.mark.parametrize("begin", [("BEGIN",), ()])
def test_read_committed_locks_the_sources_that_mariadb_locks(group: Cluster, client: pymysql.Connection, begin: tuple) -> None:
    run(client, "SET plan_all_statements = ON")
    group.server.query("CREATE OR REPLACE DATABASE plain")
    with group.server.connect(database="plain") as plain:
        for server, connection, database in ((group.server, plain, "plain"), (group.node, client, "relay")):
            run(connection, *_SOURCES, "SET innodb_lock_wait_timeout = 0")
            with server.connect(database=database) as other:
                run(other, "BEGIN", "UPDATE price SET v = 20")
                for statement, waits in _WAIT_FOR_SOURCES.items():
                    run(connection, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED", *begin)
                    needs_locks = server is group.node and bool(begin) and not statement.startswith("SELECT")  # no snapshot
                    assert (answer(connection, statement) == 1205) == (waits or needs_locks), (database, statement)
                    run(connection, "ROLLBACK")
    group.server.query("DROP DATABASE plain")


@pytest.mark.parametrize("begin", ["BEGIN", "DO 0"])
@pytest.mark.parametrize(
    "statement",
    [
        "REPLACE INTO total SELECT 1, (SELECT v FROM debit WHERE id = 1) + (SELECT v FROM credit WHERE id = 1)",
        "UPDATE total SET v = (SELECT v FROM debit WHERE id = 1) + (SELECT v FROM credit WHERE id = 1)",
        "UPDATE total SET v = balance()",
        "UPDATE checked SET v = v + 1",
        "CREATE OR REPLACE TABLE total SELECT 1 AS id, debit.v + credit.v AS v FROM debit JOIN credit USING (id)",
    ],
)
def test_a_read_committed_write_reads_one_state(group: Cluster, client: pymysql.Connection, begin: str, statement: str) -> None:
    for name in ("debit", "credit", "total", "checked"):
        run(client, f"CREATE TABLE {name} (id INT PRIMARY KEY, v INT)", f"INSERT INTO {name} VALUES (1, 0)")
    run(
        client,
        "CREATE FUNCTION balance() RETURNS INT RETURN (SELECT v FROM debit WHERE id = 1) + (SELECT v FROM credit WHERE id = 1)",
        "CREATE TRIGGER g AFTER UPDATE ON checked FOR EACH ROW UPDATE total SET v = balance()",
        "SET plan_all_statements = ON, tx_isolation = 'READ-COMMITTED'",
    )
    done = threading.Event()

    def transfer() -> None:
        with group.node.connect(database="relay") as other:
            while not done.is_set():
                assert answer(
                    other, "UPDATE debit JOIN credit USING (id) SET debit.v = debit.v - 1, credit.v = credit.v + 1"
                ) in ([], 1213)

    with ThreadPoolExecutor(1) as threads:
        transfers = threads.submit(transfer)
        try:
            for _ in range(10 if statement.startswith("CREATE") else 40):
                run(client, begin)
                if (outcome := answer(client, statement)) != 1213:
                    assert (outcome, run(client, "COMMIT", "SELECT v FROM total")) == ([], [(0,)])
        finally:
            done.set()
        transfers.result()


def test_a_union_of_pages_has_the_bytes_and_the_order_of_each(group: Cluster, client: pymysql.Connection) -> None:
    more = {
        "c CHAR(3) CHARSET sjis": ["'a'"], "x DOUBLE(6,2)": ["1.25"], "z INT(5) ZEROFILL": ["7"], "i INET6": ["'::1'"],
        "o UUID": ["UUID()"], "p POINT": ["POINT(1, 2)"], "k BIT(64)": ["~0"], "l LONGTEXT": ["REPEAT('😀', 99)"],
        "w BINARY(3)": ["'a'"], "`a, ( FROM ``` DATETIME(6)": ["NOW(6)", "0"], "h DOUBLE": ["1e-300", "0.1e0 + 0.2e0"],
    }  # fmt: skip
    columns, chance = _VALUES | more, random.Random(0)
    rows(client, "SET sql_mode = ''", f"CREATE TABLE t ({', '.join(columns)})")
    for _ in range(20):
        rows(client, f"INSERT INTO t VALUES ({', '.join(chance.choice([*values, 'NULL']) for values in columns.values())})")
    selected = [f"CAST({name} AS DOUBLE)" for name in "fxh"] + ["CAST(k AS UNSIGNED)", "`a, ( FROM ```", *"nudsbytmgcziopl", "w"]
    queries = [
        f"SELECT {each}, n FROM t WHERE {test} ORDER BY {each} DESC, n LIMIT 99" for each in selected for test in ("n", "u")
    ]
    queries += ["SELECT SUM(d), SUM(u), MIN(t), COUNT(*) FROM t GROUP BY n ORDER BY n DESC LIMIT 99", "SELECT 1 FROM t LIMIT 0"]
    union = PageUnion(queries)
    with group.server.connect(database="relay", conv={}, use_unicode=False) as server:
        for query, page in zip(queries, union.pages(rows(server, union.text)), strict=True):
            unfilled = [tuple(b"7" if cell == b"00007" else cell for cell in row) for row in rows(server, query)]
            assert page == unfilled, query  # a UNION drops the zeros of ZEROFILL, which decoding ignores


def test_set_transaction_applies_to_one_autocommit_query(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 1)")
    with group.node.connect(database="relay") as other:
        run(other, "BEGIN", "UPDATE t SET v = 2")
        assert run(client, "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED", "SELECT v FROM t") == [(2,)]
        assert run(client, "SELECT v FROM t") == [(1,)]
        assert run(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED", "SELECT v, @x FROM t") == [(2, None)]


@pytest.mark.parametrize("planned", ["SELECT v, @planned FROM t", "INSERT INTO t VALUES (2, @planned)"])
@pytest.mark.parametrize("write", ["UPDATE t SET v = v + 1 WHERE id = 1", "UPDATE t SET v = v + @one WHERE id = 1"])
@pytest.mark.parametrize(("setting", "expected"), [("OFF", []), ("ON", 1213)])
def test_snapshot_isolation_is_kept_across_planned_statements(group, client, planned, write, setting, expected):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 1)")
    run(client, f"SET innodb_snapshot_isolation = {setting}, @one = 1", "BEGIN", "SELECT * FROM t", planned)
    with group.node.connect(database="relay") as other:
        run(other, "UPDATE t SET v = 10 WHERE id = 1")
    assert answer(client, write) == expected
    run(client, "ROLLBACK")


def test_snapshot_isolation_follows_each_change_of_the_setting(group: Cluster, client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 1)", "SET plan_all_statements = ON")
    for is_on in (0, 1, 0, 0, 1):
        run(client, f"SET innodb_snapshot_isolation = {is_on}", "BEGIN", "SELECT * FROM t")
        group.server.query("UPDATE relay.t SET v = v + 1")
        assert answer(client, "UPDATE t SET v = v + 1") == (1213 if is_on else [])
        run(client, "COMMIT")


def test_regular_expressions_keep_the_case_of_a_0900_collation(client: pymysql.Connection) -> None:
    cased = "COLLATE utf8mb4_0900_as_cs"
    rows(client, f"CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9) {cased}, plain VARCHAR(9) CHARSET utf8mb4)")
    rows(client, "INSERT INTO t VALUES (1, 'a', 'a'), (2, 'A', 'A')", "CREATE TABLE u (id INT PRIMARY KEY, plain TEXT)")
    rows(client, "INSERT INTO u SELECT id, plain FROM t", "CREATE VIEW matching AS SELECT id FROM t WHERE s REGEXP 'a'")
    rows(client, f"CREATE VIEW cased AS SELECT id, plain {cased} AS s FROM u")
    for source in (
        "t WHERE s REGEXP 'a'", "t WHERE s NOT RLIKE 'A'", "t WHERE REGEXP_INSTR(s, 'a')", "t WHERE REGEXP_SUBSTR(s, 'a') <> ''",
        f"u WHERE plain {cased} REGEXP 'a'", "matching", "cased WHERE s REGEXP 'a'",
    ):  # fmt: skip
        assert [rows(client, f"SELECT id FROM {source}") for _ in range(3)] == [((1,),)] * 3, source
    rows(client, "CREATE VIEW short AS SELECT id, plain COLLATE uca1400_ai_ci AS s FROM u")
    assert rows(client, "SELECT COUNT(*) FROM short WHERE (id, s) IN ((1, 'a'), (2, 'a'))") == ((2,),)
    assert rows(client, "DELETE FROM t WHERE s REGEXP 'a'", "SELECT id FROM t") == ((2,),)
    assert rows(client, "SELECT 'A' REGEXP 'a'") == ((1,),)
    assert rows(client, f"SET NAMES utf8mb4 {cased}", "SELECT 'A' REGEXP 'a'") == ((0,),)


def test_definitions_spell_weight_string_as_mariadb_does(client: pymysql.Connection) -> None:
    rows(client, "CREATE TABLE t (s CHAR(3) CHARSET latin1, w VARBINARY(9) DEFAULT (WEIGHT_STRING(s AS CHAR(2))))")
    assert rows(client, "INSERT INTO t (s) VALUES ('a')", "SELECT w FROM t") == ((b"A ",),)


def test_a_negative_fraction_of_a_second_bounds_a_time_key(client: pymysql.Connection) -> None:
    rows(client, "CREATE TABLE u (a TIME PRIMARY KEY)", "INSERT INTO u VALUES ('00:00:00'), ('-00:00:01')")
    rows(client, "CREATE TABLE b (b TIME(1))", "INSERT INTO b VALUES ('-00:00:00.5')", "SET plan_all_statements = ON")
    for operator in ("<", "<=", ">", ">="):
        assert rows(client, f"SELECT (SELECT COUNT(*) FROM u WHERE a {operator} b) FROM b") == ((1,),)


def test_an_unsupported_collation_is_refused(client: pymysql.Connection) -> None:
    rows(client, "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9) CHARSET utf8mb4)", "SET plan_all_statements = ON")
    assert errno(client, "SELECT id FROM t WHERE s COLLATE utf8mb4_myanmar_ci > 'd'") == 1235


def test_a_read_only_transaction_reads_a_temporary_table_whose_creation_was_rolled_back(client: pymysql.Connection) -> None:
    rows(client, "BEGIN", "CREATE TEMPORARY TABLE k (id INT PRIMARY KEY)", "ROLLBACK", "START TRANSACTION READ ONLY")
    assert rows(client, "SELECT * FROM k") == ()


def is_deadlock_victim(group: Cluster, client: pymysql.Connection, statement: str) -> bool:
    """Run a statement that takes the lock 'a' while its holder waits for the client.  MariaDB alternates between victims."""

    def wait(other):
        with contextlib.suppress(pymysql.MySQLError):
            rows(other, "SELECT GET_LOCK('b', 60)")
        rows(other, "DO RELEASE_ALL_LOCKS()")

    with group.node.connect(database="relay") as other, ThreadPoolExecutor(1) as threads:
        rows(client, "DO GET_LOCK('b', 0)")
        rows(other, "DO GET_LOCK('a', 0)")
        threads.submit(wait, other)
        until(lambda: group.server.query("SELECT 1 FROM information_schema.processlist WHERE state = 'User lock'"))
        try:
            rows(client, statement)
        except pymysql.MySQLError as problem:
            return problem.args[0] == 1213
        finally:
            rows(client, "DO RELEASE_ALL_LOCKS()")
    return False


@pytest.mark.parametrize("statement", ["SELECT GET_LOCK('a', 60)", "INSERT INTO log VALUES (3)"])
@pytest.mark.parametrize(
    ("begin", "end", "kept"), [("DO 0", "DO 0", ((1,),)), ("BEGIN", "COMMIT", ((1,),)), ("BEGIN", "ROLLBACK", ())]
)
def test_a_deadlock_of_named_locks_ends_only_the_statement(group, client, statement, begin, end, kept):
    body = "BEGIN INSERT INTO t VALUES (2); SET @got = GET_LOCK('a', 60); END"
    rows(client, "CREATE TABLE t (id INT)", "CREATE TABLE log (id INT)")
    rows(client, f"CREATE TRIGGER g BEFORE INSERT ON log FOR EACH ROW {body}")

    def attempt():
        rows(client, "ROLLBACK", "DELETE FROM t", "DELETE FROM log", begin, "INSERT INTO t VALUES (1)")
        return is_deadlock_victim(group, client, statement)

    until(attempt)
    assert rows(client, "SELECT @@in_transaction, id FROM t") == ((begin == "BEGIN", 1),)
    assert rows(client, end, "SELECT id FROM t UNION ALL SELECT id FROM log") == kept


@pytest.mark.parametrize(("to", "value"), [("DATETIME", "2020-07-01 01:00:00"), ("DATE", "2020-07-01")])
def test_a_converted_time_gets_the_sessions_date(client: pymysql.Connection, to: str, value: str) -> None:
    rows(client, "CREATE TABLE t (a TIME)", "INSERT INTO t VALUES ('01:00')", "SET time_zone = '+02:00', timestamp = 1593559800")
    assert rows(client, f"ALTER TABLE t MODIFY a {to}", "SELECT CONCAT(a) FROM t") == ((value,),)


def test_a_row_too_large_to_send_fails_alone(group, client):
    size = group.server.query("SELECT @@max_allowed_packet")[0][0] // 2
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, b LONGBLOB)", "SET plan_all_statements = ON", "BEGIN")
    run(client, "INSERT INTO t VALUES (1, '')")
    assert errno(client, f"INSERT INTO t VALUES (2, ''), (3, REPEAT(x'ff', {size}))") == 1153
    assert run(client, "COMMIT", "SELECT id FROM t") == [(1,)]


@pytest.mark.parametrize("key", ["PRIMARY KEY (id)", "UNIQUE (id, v)", "KEY (id)"])
@pytest.mark.parametrize("rename", ["CHANGE id old_id INT NOT NULL", "RENAME COLUMN id TO old_id"])
def test_a_key_stays_on_a_renamed_column_whose_name_is_reused(group, client, key, rename):
    run(client, f"CREATE TABLE t (id INT NOT NULL, v INT, {key})", "INSERT INTO t VALUES (1, 1), (2, 1)")
    run(client, f"ALTER TABLE t {rename}, ADD id INT NOT NULL FIRST")
    keyed = "SELECT column_name FROM information_schema.statistics WHERE table_schema = 'relay' AND column_name LIKE '%id'"
    assert run(client, keyed) == list(group.server.query(keyed)) == [("old_id",)]


def test_a_partitioning_column_cannot_swap_its_name(client):
    run(client, "CREATE TABLE q (a INT, b INT) PARTITION BY HASH (a) PARTITIONS 2", "INSERT INTO q VALUES (0, 1), (1, 0)")
    assert errno(client, "ALTER TABLE q RENAME COLUMN a TO b, RENAME COLUMN b TO a") == 1235
    run(client, *[f"ALTER TABLE q RENAME COLUMN {old} TO {new}" for old, new in ("ax", "ba", "xb")])
    assert run(client, "SELECT b, a FROM q PARTITION (p0)") == [(0, 1)]


@pytest.mark.parametrize("first", ["SELECT NEXTVAL(s)", "SELECT SETVAL(s, 9)", "SELECT * FROM s", "LOCK TABLES k WRITE"])
def test_commit_ends_what_a_statement_without_rows_has_begun(group: Cluster, client: pymysql.Connection, first: str) -> None:
    run(client, "CREATE TABLE k (v INT)", "INSERT INTO k VALUES (3)", "CREATE SEQUENCE s")
    run(client, "SET autocommit = 0", first, "COMMIT", "SET SESSION TRANSACTION READ ONLY")
    assert errno(client, "UPDATE k SET v = 9") == 1792
    run(client, "ROLLBACK", "SET SESSION TRANSACTION READ WRITE", "UNLOCK TABLES", first, "COMMIT", "UNLOCK TABLES")
    group.node.query("ALTER SEQUENCE relay.s INCREMENT 2", init_command="SET lock_wait_timeout = 5")
    run(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "SELECT v FROM k")
    group.node.query("UPDATE relay.k SET v = 50")
    assert run(client, "SELECT v FROM k") == [(50,)]


def test_ignore_does_not_hide_a_duplicate_that_an_upsert_cannot_find(client: pymysql.Connection) -> None:
    run(client, "CREATE TABLE u (id INT PRIMARY KEY, x CHAR(6) COLLATE utf8mb4_nopad_bin, n INT, UNIQUE (x(2)))")
    run(client, "INSERT INTO u VALUES (1, 'a b', 0)", "SET plan_all_statements = ON")
    assert errno(client, "INSERT IGNORE INTO u VALUES (2, 'a', 0) ON DUPLICATE KEY UPDATE n = n + 1") == 1062


# A planned statement that names a partition selects the rows that MariaDB stores in it.
_TEXTS = ["''", "' '", "'a'", "'A '", "'ab'", "'ba'", "' x'", "'a\\t'", "'Zebra'", "'0123456789'"]
_LATIN = [*_TEXTS, "'ä'", "'Straße'", "'€'"]
_DATES = ["'0000-00-00'", "'2019-12-31'", "'2020-00-00'", "'2020-01-01'", "'2020-02-00'", "'2020-02-31'", "'2020-03-01'",
          "'2020-03-02'", "'2021-00-09'", "'2021-01-01'", "'9999-12-31'"]  # fmt: skip
_HUGE = ["0", "9223372036854775807", "9223372036854775808", "9223372036854775809", "18446744073709551615"]


def numbers(bits, *, signed=True):
    chance, low = random.Random(bits), -(1 << bits - 1) if signed else 0
    spaces = int.from_bytes(b" " * (bits // 8), "little")  # MariaDB strips the bytes that look like trailing spaces
    return [*map(str, [0, 97, 65, spaces, low, *[low + chance.getrandbits(bits) for _ in range(12)]])]


def ranges(expression, *bounds):
    listed = [f"PARTITION p{at} VALUES LESS THAN ({bound})" for at, bound in enumerate(bounds)]
    return f"RANGE ({expression}) ({', '.join(listed)}, PARTITION p{len(bounds)} VALUES LESS THAN MAXVALUE)"


_CASES = [
    ("TINYINT", numbers(8), "KEY (a) PARTITIONS 3"),
    ("MEDIUMINT", numbers(24), "LINEAR KEY (a) PARTITIONS 3"),
    ("INT", numbers(32), "KEY (b, a) PARTITIONS 3"),
    ("BIGINT UNSIGNED", numbers(64, signed=False), "KEY (a) PARTITIONS 3"),
    ("DATE", _DATES, "KEY (a) PARTITIONS 3"),
    ("VARCHAR(10)", [*_LATIN, "'😀'", "'Ж'"], "KEY (a, b) PARTITIONS 3"),
    ("CHAR(10) CHARSET utf8mb3", [*_LATIN, "'Ж'"], "KEY (a) PARTITIONS 3"),
    ("CHAR(10) COLLATE utf8mb4_bin", [*_LATIN, "'😀'"], "KEY (a) PARTITIONS 3"),
    ("VARCHAR(10) CHARSET latin1", _LATIN, "KEY (a) PARTITIONS 3"),
    ("VARCHAR(10) COLLATE latin1_bin", _LATIN, "KEY (a) PARTITIONS 3"),
    ("CHAR(10) CHARSET ascii", _TEXTS, "KEY (a) PARTITIONS 3"),
    ("BINARY(10)", _TEXTS, "KEY (a) PARTITIONS 3"),
    ("VARBINARY(10)", [*_TEXTS, "x'ff00'"], "KEY (a) PARTITIONS 3"),
    ("BIGINT UNSIGNED", _HUGE, "HASH (a) PARTITIONS 3"),
    ("BIGINT UNSIGNED", _HUGE, "LINEAR HASH (a) PARTITIONS 3"),
    ("DATE", _DATES, ranges("TO_DAYS(a)", "TO_DAYS('2020-01-01')", "TO_DAYS('2020-03-02')")),
    ("DATETIME", _DATES, ranges("YEAR(a)", 2020, 2021)),
    ("INT", numbers(32), ranges("b", 5).replace("(b)", "(b) SUBPARTITION BY KEY (a) SUBPARTITIONS 2", 1)),
]


@pytest.mark.parametrize(("sql_type", "values", "method"), _CASES, ids=[f"{case[0]} by {case[2][:18]}" for case in _CASES])
def test_both_paths_find_the_same_rows(client, sql_type, values, method):
    run(client, "SET sql_mode = 'STRICT_ALL_TABLES,ALLOW_INVALID_DATES'")
    run(client, f"CREATE TABLE t (a {sql_type}, b INT) PARTITION BY {method}")
    run(client, f"INSERT INTO t VALUES {', '.join(f'({value}, {at})' for at, value in enumerate([*values, 'NULL']))}")
    names = ["p0sp0", "p0sp1", "p1sp1", "p1"] if "SUBPARTITION" in method else ["p0", "p1", "p2", "p1, p2"]
    queries = [f"SELECT b FROM t PARTITION ({name}) ORDER BY b" for name in names]
    stored = [run(client, query) for query in queries]
    run(client, "SET plan_all_statements = ON")
    assert [run(client, query) for query in queries] == stored
    run(client, f"DELETE FROM t PARTITION ({names[0]})")
    assert run(client, "SELECT COUNT(*) FROM t")[0][0] == len(values) + 1 - len(stored[0])
    run(client, "SET plan_all_statements = OFF")
    assert not run(client, queries[0])


def test_a_key_whose_hash_is_unknown_is_refused(client):
    run(client, "CREATE TABLE t (a DECIMAL(5, 2)) PARTITION BY KEY (a) PARTITIONS 2")
    run(client, "INSERT INTO t VALUES (1), (2), (3), (4)")
    assert len(run(client, "SELECT * FROM t PARTITION (p0, p1)")) == 4
    assert errno(client, "SELECT *, @a FROM t PARTITION (p0)") == 1235
    run(client, "CREATE TABLE archive (a DECIMAL(5, 2))")
    copied = run(client, "INSERT INTO archive SELECT * FROM t PARTITION (p1)", "SELECT * FROM archive ORDER BY a")
    assert copied == run(client, "SELECT * FROM t PARTITION (p1) ORDER BY a") != []


def test_a_query_that_compares_a_key_with_null_fixes_the_snapshot(group, root):
    run(root, "BEGIN", "SELECT v FROM t WHERE id = @unset")
    group.node.query("UPDATE relay.t SET v = 0")
    assert run(root, "SELECT SUM(v) FROM t") == [(60,)]


@pytest.mark.parametrize(
    "upsert", ["INSERT INTO t (id) VALUES ({}) ON DUPLICATE KEY UPDATE v = 1", "REPLACE INTO t (id) VALUES ({})"]
)
def test_a_planned_upsert_of_a_new_key_locks_no_gap(group, root, upsert):
    with group.node.connect(database="relay") as other:
        for turn, client in enumerate([root, other] * 2):
            if turn < 2:
                run(client, "SET plan_all_statements = ON, innodb_lock_wait_timeout = 1", "BEGIN")
            run(client, upsert.format(100 + turn))
        run(other, "COMMIT")
    assert run(root, "COMMIT", "SELECT COUNT(*) FROM t") == [(7,)]


def test_planned_upserts_of_one_key_take_turns(group, root):
    def count(_):
        with group.node.connect(database="relay") as client:
            run(client, "SET plan_all_statements = ON, innodb_snapshot_isolation = OFF")
            for _ in range(20):
                run(client, "BEGIN", "INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE v = v + 1", "COMMIT")

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(count, range(4)))
    assert run(root, "SELECT v FROM t WHERE id = 1") == [(90,)]


@pytest.mark.parametrize("collation", ["utf8mb4_nopad_bin", "utf8mb4_general_nopad_ci", "latin1_nopad_bin"])
def test_a_trailing_nul_does_not_misorder_a_planned_scan(root, collation):
    run(root, f"CREATE TABLE n (id INT, a VARCHAR(8) COLLATE {collation}, KEY (a))")
    run(root, "INSERT INTO n VALUES " + ", ".join(f"({n}, 'a{chr(0) * (n % 2)}')" for n in range(1, 3001)))
    run(root, "SET plan_all_statements = ON")
    assert run(root, "SELECT COUNT(*) FROM n WHERE @x IS NULL AND a >= 'a' GROUP BY a") == [(1500,), (1500,)]
    assert run(root, "SELECT HEX(a) FROM n ORDER BY a LIMIT 1") == [("61",)]
    assert run(root, "SELECT HEX(a) FROM n ORDER BY a DESC LIMIT 1") == [("6100",)]


def test_a_write_with_limit_finds_every_row_of_a_padded_key(root):
    run(root, "CREATE TABLE q (k CHAR(4) COLLATE utf8mb4_nopad_bin PRIMARY KEY, v INT)")
    run(
        root,
        "INSERT INTO q VALUES ('a', 1), ('a\\t', 2), ('b', 3)",
        "SET @n = 0",
        "UPDATE q SET v = v + 10 WHERE v > @n LIMIT 10",
    )
    assert run(root, "SELECT v FROM q ORDER BY v") == [(11,), (12,), (13,)]
