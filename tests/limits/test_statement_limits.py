"""Statement limits that protect the server: time, memory, and work that is linear in the input."""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest
from pymysql.constants import COMMAND

from fauna.long_strings import PIECE
from tests.harness import Server
from tests.limits import sweep
from tests.limits.capped import CAP_BYTES, capped_server, peak_bytes

MEMORY_MAX = 48 << 20
DOUBLING = "SELECT " + "(SELECT " * 40 + "i" + " FROM n GROUP BY 1 ORDER BY 1 LIMIT 1)" * 40  # each level doubles the binding
ENDLESS = {
    "regular expression": "SELECT REPEAT('a', 1000000) REGEXP 'a*a*[bc]'",
    "regular expressions of many rows": "SELECT COUNT(*) FROM n a, n b, n c WHERE REPEAT('a', 30 + c.i % 2) REGEXP '^(a+)+[bc]'",
    "one long call": "SELECT FIND_IN_SET(REPEAT('a', 1000000), REPEAT('b,', 1000000))",
    "JSON_TABLE": "SELECT COUNT(*) FROM JSON_TABLE(CONCAT('[', REPEAT('\"\\\\n\",', 3000000), '1]'), '$[*]' COLUMNS (a JSON PATH '$')) t",
    "LIKE": "SELECT REPEAT('a', 2000000) LIKE CONCAT('%', REPEAT('a_', 5000), 'b%')",
    "XPath": "SELECT ExtractValue(CONCAT(REPEAT('<a>', 90), REPEAT('</a>', 90)), 'count(//a[//a[//a[//a]]])')",
    "binding": DOUBLING,
    "a value of an INSERT": "INSERT INTO n VALUES (REPEAT('a', 1000000) REGEXP 'a*a*[bc]')",
    "a value of SET": "SET @n = (SELECT SUM(a.i + b.i + c.i + d.i) FROM n a, n b, n c, n d)",
    "a time of the past": "SELECT * FROM n FOR SYSTEM_TIME AS OF NOW() - INTERVAL (REPEAT('a', 1000000) REGEXP 'a*a*[bc]') SECOND",
    "full-text indexing": "INSERT INTO words VALUES (REPEAT('cät dog ', 1000000))",
    "a CHECK": "INSERT INTO checked (v) VALUES ('a')",
    "a full-text search": "SELECT MATCH (v) AGAINST (REPEAT('a* b* (+cat) ', 100000) IN BOOLEAN MODE) FROM words",
    "partitions": "CREATE TABLE parts (a INT) PARTITION BY LIST (a) ("
    + ", ".join(f"PARTITION p{n} VALUES IN ({n})" for n in range(8000))
    + ")",
    "many medium calls": "SELECT COUNT(*) FROM n a, n b WHERE SOUNDEX(REPEAT('bc', 30000 + a.i + b.i)) = ''",
}


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with capped_server("--max-statement-memory", str(MEMORY_MAX)) as found:
        found.query("CREATE DATABASE d")
        found.query("CREATE TABLE d.n (i INT PRIMARY KEY)")
        found.query("INSERT INTO d.n VALUES " + ", ".join(f"({number})" for number in range(300)))
        found.query("CREATE TABLE d.words (v LONGTEXT, FULLTEXT (v))")
        found.query("INSERT INTO d.words VALUES ('cat')")
        found.query("CREATE TABLE d.checked (id SERIAL, v TEXT, CHECK (REPEAT(v, 1000000) REGEXP 'a*a*[bc]'))")
        yield found


@pytest.fixture
def cursor(server: Server) -> Iterator[Any]:
    with server.connect(database="d", autocommit=True, read_timeout=120) as connection:
        yield connection.cursor()


def answer(cursor: Any, text: str) -> tuple[Any, list[int]]:
    """Return the first value or the error's number, and the warnings that the reply has announced."""
    try:
        cursor.execute(text)
    except pymysql.MySQLError as problem:
        return problem.args[0], []
    row = cursor.fetchone()
    return row and row[0], [each[1] for each in cursor.connection.show_warnings()] if cursor.warning_count else []


@pytest.mark.parametrize("kind", ENDLESS)
def test_the_time_limit_ends_it(cursor: Any, kind: str) -> None:
    assert answer(cursor, f"SET STATEMENT max_statement_time = 0.1 FOR {ENDLESS[kind]}") == (1969, [])
    assert answer(cursor, "SELECT REPEAT('a', 5000) REGEXP '^a+$'") == (1, [])


@pytest.mark.parametrize(
    "kind",
    ["regular expression", "one long call", "binding", "a value of an INSERT", "a value of SET", "a time of the past", "a CHECK"],
)
def test_a_neighbour_can_kill_it(server: Server, cursor: Any, kind: str) -> None:
    found: list[Any] = []
    thread = threading.Thread(target=lambda: found.append(answer(cursor, ENDLESS[kind])))
    thread.start()
    while thread.is_alive():
        time.sleep(0.1)
        server.query(f"KILL QUERY {cursor.connection.thread_id()}")
    assert found == [(1317, [])]


@pytest.mark.parametrize("call", ["ST_Union(@g, @g)", "ST_Contains(@g, @g)", "ST_Buffer(@g, 1)"])
def test_a_geometry_that_overlaps_itself_too_often_is_refused(cursor: Any, call: str) -> None:
    pytest.importorskip("shapely")
    cursor.execute("SET @g = ST_GeomFromText(CONCAT('LINESTRING(', REPEAT('0 0, 9 9, ', 500), '0 0)'))")
    assert answer(cursor, f"SELECT {call} IS NULL") == (1210, [])
    zigzag = ", ".join(f"{n} {n % 2}" for n in range(1000))
    cursor.execute(f"SET @g = ST_GeomFromText('LINESTRING({zigzag})')")
    assert answer(cursor, f"SELECT {call} IS NULL") == (0, [])


def test_a_text_that_is_indexed_in_pieces_keeps_its_words_and_phrases(cursor: Any) -> None:
    cursor.execute("CREATE TABLE long_text (v LONGTEXT, FULLTEXT (v))")
    for padding in range(PIECE - 12, PIECE + 2):
        cursor.execute("INSERT INTO long_text VALUES (CONCAT(SPACE(%s), 'first second third'))", (padding,))
    search = """SELECT COUNT(*) FROM long_text WHERE MATCH (v) AGAINST ('"first second third"' IN BOOLEAN MODE)"""
    assert answer(cursor, search) == (14, [])


def test_a_long_pattern_of_names_is_not_parsed_in_vain(cursor: Any) -> None:
    cursor.execute("SET max_statement_time = 5")
    count = "SELECT COUNT(*) FROM information_schema.columns WHERE table_schema = 'd' AND table_name LIKE %s"
    assert answer(cursor, cursor.mogrify(count, ("_%a" * 500_000,))) == (0, [])
    assert answer(cursor, cursor.mogrify(count, ("%" * 500_000 + "word_",))) == (1, [])
    assert answer(cursor, "SET sql_mode = REPEAT('ANSI,', 3000000)") == (1231, [])


def test_the_time_limit_ends_the_parser(cursor: Any) -> None:
    """Error 1064 would come at the end."""
    cursor.execute("SET max_statement_time = 0.01")
    assert answer(cursor, "DO " + "a+" * 400_000) == (1969, [])


def test_the_time_limit_ends_a_prepare(cursor: Any) -> None:
    cursor.execute("SET max_statement_time = 0.1")
    cursor.connection._execute_command(COMMAND.COM_STMT_PREPARE, DOUBLING)
    with pytest.raises(pymysql.MySQLError, match="1969"):
        cursor.connection._read_packet()
    assert answer(cursor, "SELECT COUNT(*) FROM n") == (300, [])


@pytest.mark.parametrize("row", ["(1)", "(1 + 1)"])
def test_an_insert_of_many_rows_is_stopped_and_undone(cursor: Any, row: str) -> None:
    cursor.execute("CREATE TABLE IF NOT EXISTS many (i INT)")
    cursor.execute(f"INSERT INTO many VALUES {row}, {row}")
    cursor.execute("DELETE FROM many")
    cursor.execute("SET max_statement_time = 0.001")
    assert answer(cursor, "INSERT INTO many VALUES " + ", ".join([row] * 20_000)) == (1969, [])
    cursor.execute("SET max_statement_time = 0")
    assert answer(cursor, "SELECT COUNT(*) FROM many") == (0, [])


@pytest.mark.parametrize("form", ["derived tables", "common table expressions"])
def test_subqueries_that_each_name_a_column_twice_are_not_all_merged(cursor: Any, form: str) -> None:
    first, levels = "SELECT i * 1e0 AS a FROM n WHERE i = 1", range(30)
    nested = "SELECT a + a AS a FROM (" * len(levels) + first + ") q" * len(levels)
    named = f"WITH q0 AS ({first}), " + ", ".join(f"q{n + 1} AS (SELECT a + a AS a FROM q{n})" for n in levels)
    assert answer(cursor, nested if form == "derived tables" else f"{named} SELECT a FROM q{len(levels)}") == (2**30, [])


def test_common_table_expressions_that_nest_too_deeply_are_a_clear_error(cursor: Any) -> None:
    levels = ", ".join(f"c{level + 1} AS (SELECT a.i FROM c{level} a, c{level} b)" for level in range(40))
    assert answer(cursor, f"WITH c0 AS (SELECT 1 i), {levels} SELECT * FROM c40") == (1436, [])


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("CONCAT(REPEAT('a', 40), '!') REGEXP '^([a-z0-9]+[._-]?)+@[a-z]+[.][a-z]+$'", (0, [])),
        ("CONCAT(REPEAT('a', 40), '!') REGEXP '^([a-z0-9]+[._-]?)+$'", (0, [1139])),
        ("LEFT(REGEXP_REPLACE(CONCAT('b', REPEAT('a', 40), '!'), 'b|([a-z0-9]+[._-]?)+$', 'x'), 2)", ("xa", [1139])),
        ("REGEXP_REPLACE(REPEAT('x', 100000), 'x', REPEAT('y', 100000))", (None, [1301])),
        ("CONCAT(REPEAT('a', 9000), 'b') REGEXP '^a+b'", (1, [])),
        ("CONCAT(REPEAT('a', 9000), 'b') REGEXP '^a+$'", (0, [])),
        ("CONCAT(REPEAT('a', 9000), 'b') REGEXP '^a+[[:>:]]'", (0, [])),
        ("CONCAT(REPEAT('a', 9000), 'b') REGEXP '^a++(?!b)'", (0, [])),
        ("(SELECT GROUP_CONCAT(i ORDER BY i LIMIT 298, 5) FROM n)", ("298,299", [])),
        ("(SELECT LENGTH(GROUP_CONCAT(DISTINCT LPAD(i % 200, 500, '-') ORDER BY i LIMIT 50, 100)) FROM n)", (50099, [])),
        ("REGEXP_INSTR(CONCAT(REPEAT('ä', 9000), 'bb'), 'b+')", (9001, [])),
        ("REGEXP_SUBSTR(CONCAT(REPEAT('ä', 9000), 'bb'), 'b+')", ("bb", [])),
        ("RIGHT(REGEXP_REPLACE(CONCAT(REPEAT('ä', 9000), 'bb'), '(b+)', '<\\\\1>'), 5)", ("ä<bb>", [])),
        ("JSON_SEARCH(JSON_ARRAY(REPEAT('a', 200)), 'one', '%a%a%a%a%a%a%a%a%a%a%b')", (None, [])),
        ("JSON_EXTRACT('[1]', CONCAT('$', REPEAT('[0]', 32)))", (None, [4043])),
        ("JSON_LENGTH(JSON_EXTRACT(CONCAT(REPEAT('[', 30), REPEAT(']', 30)), CONCAT('$', REPEAT('**[0]', 15))))", (15, [])),
        ("SUBSTRING_INDEX(CONCAT(REPEAT('a,,', 40000), 'b,,c'), ',,', -2)", ("b,,c", [])),
        ("SUBSTRING_INDEX(CONCAT('b,c,', REPEAT('a,', 40000)), ',', 2)", ("b,c", [])),
        ("SUBSTRING_INDEX(BINARY CONCAT(REPEAT('a,', 40000), 'b,c'), ',', -2)", (b"b,c", [])),
        ("REPLACE(REPEAT('aaa', 100001), 'aa', 'b') = CONCAT(REPEAT('b', 150001), 'a')", (1, [])),
        ("BINARY LOWER(REPEAT('ÄΣ ', 100000)) = BINARY REPEAT('äσ ', 100000)", (1, [])),
        ("LPAD('ä', 60000000) IS NULL", (1, [1301])),
        ("LPAD('x', 600003, 'abc') = CONCAT(REPEAT('abc', 200000), 'abx')", (1, [])),
        ("JSON_UNQUOTE(JSON_QUOTE(REPEAT('a\\n', 140000))) = REPEAT('a\\n', 140000)", (1, [])),
        ("RIGHT(NATURAL_SORT_KEY(CONCAT(REPEAT('x', 300000), '10')), 4)", ("x110", [])),
        ("SFORMAT('order 12345: {} {{}}', 'x')", ("order 12345: x {}", [])),
        ("FIND_IN_SET('b', CONCAT(REPEAT('aaaaaaaaa,', 9000), 'b'))", (9001, [])),
        ("DAY(CONCAT(SPACE(20000), '2020-01-31 10:00:00', SPACE(20000), 'x'))", (31, [1292])),
        ("TRIM(BOTH 'ab' FROM CONCAT(REPEAT('ab', 200000), 'c', REPEAT('ab', 200000)))", ("c", [])),
        ("JSON_LENGTH(CONCAT('[', REPEAT('1,', 5000000), '1]'))", (1041, [])),
        ("LENGTH(CONCAT_WS('', " + ", ".join(f"REPEAT('a', 900000{n})" for n in range(10)) + "))", (1041, [])),
    ],
    ids=lambda value: value[:40] if isinstance(value, str) else "",
)
def test_expression(cursor: Any, expression: str, expected: tuple[Any, list[int]]) -> None:
    assert answer(cursor, f"SELECT {expression} FROM n WHERE i = 1") == expected


def test_results_are_bounded_by_max_allowed_packet() -> None:
    with capped_server("--max-allowed-packet", "1M") as server, server.connect() as connection:
        cursor = connection.cursor()
        assert answer(cursor, "SELECT CONCAT(REPEAT('x', 600000), REPEAT('y', 600000))") == (None, [1301])
        assert answer(cursor, "SELECT HEX(REPEAT('x', 600000))") == (None, [1301])
        assert answer(cursor, "SELECT LENGTH(CAST('a' AS BINARY(4000000000)))") == (1 << 20, [1301])
        assert answer(cursor, "SELECT JSON_EXTRACT(JSON_QUOTE(REPEAT('x', 600000)), '$', '$')") == (None, [1301])
        deep = "CONCAT(REPEAT('[', 30), REPEAT('1,', 10000), '1', REPEAT(']', 30))"
        assert answer(cursor, f"SELECT JSON_DETAILED({deep})") == (None, [1301])
        doubling = "BEGIN NOT ATOMIC DECLARE s LONGTEXT DEFAULT 'x'; LOOP SET s = CONCAT(s, s); END LOOP; END"
        assert answer(cursor, doubling) == (1301, [])
        cursor.execute("SET GLOBAL max_allowed_packet = 16384")
        with server.connect() as later:
            assert answer(later.cursor(), "SELECT CONCAT(REPEAT('a', 16000), REPEAT('a', 16000))") == (None, [1301])


def test_an_interrupted_do_is_undone_and_says_so(cursor: Any) -> None:
    cursor.execute("CREATE TABLE calls (i INT)")
    cursor.execute("CREATE FUNCTION noted(x INT) RETURNS INT BEGIN INSERT INTO calls VALUES (x); RETURN x; END")
    for beginning, kept in ("COMMIT", 1), ("BEGIN", 2):
        cursor.execute(beginning)
        cursor.execute("DO noted(0)")
        assert answer(cursor, "SET STATEMENT max_statement_time = 0.1 FOR DO noted(1), SLEEP(9), noted(2)") == (None, [1969])
        assert answer(cursor, "SELECT COUNT(*) FROM calls") == (kept, [])


def test_what_the_geometry_library_refuses_is_no_internal_error(cursor: Any) -> None:
    pytest.importorskip("shapely")
    line = "LINESTRING(POINT(0, 0), POINT(1, 1))"
    assert answer(cursor, f"SELECT ST_BUFFER({line}, 1e308)") == (1210, [])
    assert answer(cursor, f"SELECT ST_RELATE({line}, {line}, 'ab')") == (None, [])


@pytest.mark.parametrize("form", ["{}", "CONCAT({})", "ELT(id, {})", "GREATEST({})"])
@pytest.mark.parametrize("pair", ["@large, @large", "a, b", "IF(id, a, b), COALESCE(b, a)"])
def test_a_list_of_long_values_is_stopped_before_it_is_copied(server: Server, cursor: Any, form: str, pair: str) -> None:
    cursor.execute("SET @large = REPEAT('a', 2000000)")
    cursor.execute("CREATE TEMPORARY TABLE long_values SELECT 1 AS id, @large AS a, @large AS b")
    peak_bytes(server)
    before = peak_bytes(server)
    assert answer(cursor, f"SELECT {form.format(', '.join([pair] * 90))} FROM long_values") == (1041, [])
    assert peak_bytes(server) - before < 2 * MEMORY_MAX


def test_a_list_of_long_values_is_counted_for_each_row(cursor: Any) -> None:
    cursor.execute("SET @large = REPEAT('a', 100000)")
    items = ", ".join(["IF(i < 0, '', @large)"] * 12)
    assert answer(cursor, f"SELECT SUM(LENGTH(CONCAT({items}))) FROM n WHERE i < 50") == (50 * 12 * 100_000, [])


def test_an_aggregate_that_needs_too_much_is_stopped(cursor: Any) -> None:
    text = "SELECT GROUP_CONCAT(REPEAT('x', 1000000 + i)) OVER () FROM n WHERE i < 70"
    assert answer(cursor, text) == (1041, [])


@pytest.mark.parametrize("start", ["SELECT COUNT(*) FROM n", "UPDATE n SET i = -i", "INSERT INTO n SELECT -i FROM n"])
def test_few_steps_on_large_values_are_stopped(cursor: Any, start: str) -> None:
    cursor.execute("SET @large = REPEAT('a', 1000000), max_statement_time = 0.05")
    assert answer(cursor, f"{start} WHERE @large LIKE CONCAT('%aa', i)") == (1969, [])


def test_a_statement_that_frees_its_memory_is_not_stopped(cursor: Any) -> None:
    assert answer(cursor, "SELECT COUNT(*) FROM n WHERE LENGTH(REPEAT('x', 1000000 + i)) > 0") == (300, [])


@pytest.mark.parametrize(
    "text",
    [
        "CREATE TABLE p (a INT) PARTITION BY HASH (a) PARTITIONS 100000000",
        "CREATE TABLE p (a INT PRIMARY KEY) PARTITION BY KEY (a) PARTITIONS 100000000",
        "ALTER TABLE hashed ADD PARTITION PARTITIONS 100000000",
        "CREATE TABLE p (a INT) PARTITION BY RANGE (a) SUBPARTITION BY HASH (a) SUBPARTITIONS 100000000 "
        "(PARTITION p0 VALUES LESS THAN (1))",
    ],
)
def test_partitions_are_counted_before_they_are_built(cursor: Any, text: str) -> None:
    cursor.execute("CREATE TABLE IF NOT EXISTS hashed (a INT) PARTITION BY HASH (a) PARTITIONS 2")
    assert answer(cursor, text) == (1499, [])


def test_json_functions_are_linear(cursor: Any) -> None:
    """Quadratic work would make each call take minutes."""
    numbers = range(12_000)
    array, others = json.dumps([*numbers]), json.dumps([-1 - number for number in numbers])
    members, new = json.dumps(dict.fromkeys(numbers, 1)), json.dumps(dict.fromkeys([f"n{number}" for number in numbers], 1))
    cursor.execute("SET @a = %s, @b = %s, @m = %s, @n = %s", (array, others, members, new))
    cursor.execute(
        "SELECT JSON_CONTAINS(@a, @a), JSON_OVERLAPS(@a, @b), JSON_CONTAINS(@m, @m), JSON_OVERLAPS(@m, @n), "
        "JSON_LENGTH(JSON_MERGE_PRESERVE(@m, @n)), JSON_LENGTH(JSON_MERGE_PATCH(@m, @n))"
    )
    assert cursor.fetchone() == (1, 0, 1, 0, 24_000, 24_000)


def test_a_helper_ends_with_its_server() -> None:
    with capped_server() as server, server.connect() as connection:
        connection._execute_command(3, ENDLESS["regular expression"])  # type: ignore[attr-defined]
        deadline = time.monotonic() + 30
        while not (helpers := _busy_children(server.pid)):
            assert time.monotonic() < deadline
            time.sleep(0.05)
        server.kill()
        while _state(helpers[0])[:1] not in ([], ["Z"]):
            assert time.monotonic() < deadline
            time.sleep(0.05)


def _state(pid: int) -> list[str]:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return []


def _busy_children(parent: int) -> list[int]:
    states = {int(name): _state(int(name)) for name in os.listdir("/proc") if name.isdigit()}
    return [pid for pid, state in states.items() if state and int(state[1]) == parent and int(state[11]) > 15]


def test_extreme_numbers(server: Server) -> None:
    found = list(sweep.outcomes(server, sweep.calls(0)[::7], 10))
    assert [each for each in found if not each.is_clear] == []


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("size", [100_000, 16_000_000])
def test_every_function_with_extreme_arguments(size: int) -> None:
    limit_s = 0.5
    with capped_server() as server:
        found = list(sweep.outcomes(server, sweep.calls(size), limit_s))
        assert peak_bytes(server) < CAP_BYTES
    print(sweep.summary(found))
    assert [each for each in found if not each.is_clear or each.cpu_s > limit_s + 1 or each.peak_bytes > CAP_BYTES] == []


def test_group_concat_keeps_only_its_result(cursor: Any) -> None:
    """The aggregate's input is four times the memory limit."""
    assert answer(cursor, "SELECT LENGTH(GROUP_CONCAT(REPEAT('x', 700000 + i))) FROM n") == (1 << 20, [1260])


def test_large_rows_are_streamed(server: Server) -> None:
    with server.connect(database="d", cursorclass=pymysql.cursors.SSCursor) as connection, connection.cursor() as cursor:
        cursor.execute("SELECT REPEAT('x', 4000000 + i) FROM n WHERE i < 20")
        assert sum(len(row[0]) >= 4_000_000 for row in cursor) == 20


def test_a_regular_expression_without_enough_memory_is_an_error_and_no_mismatch(cursor: Any) -> None:
    assert answer(cursor, "SELECT REPEAT('a', 400000) REGEXP '^(a|b)*$'") == (1139, [])


def test_a_short_sleep_meets_the_time_limit(cursor: Any) -> None:
    assert answer(cursor, "SET STATEMENT max_statement_time = 0.02 FOR DO SLEEP(0.09)") == (None, [1969])
