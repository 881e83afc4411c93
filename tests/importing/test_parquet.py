"""Parquet files, written by the export and by DuckDB."""

from __future__ import annotations

import sys
from pathlib import Path

import duckdb
import pyarrow
import pyarrow.parquet
import pytest

from fauna.cli import main
from tests.importing.importer import Importer

# The column's type, its type in DuckDB, and two values.
COLUMNS = [
    ("BOOLEAN", "BOOLEAN", "0", "1"),
    ("TINYINT(1)", "TINYINT", "-128", "2"),
    ("SMALLINT UNSIGNED ZEROFILL", "USMALLINT", "7", "65535"),
    ("MEDIUMINT", "INTEGER", "-8388608", "0"),
    ("BIGINT", "BIGINT", "-9223372036854775808", "9223372036854775807"),
    ("BIGINT UNSIGNED", "UBIGINT", "0", "18446744073709551615"),
    ("DECIMAL(38,10)", "DECIMAL(38,10)", "-9999999999999999999999999999.9999999999", "0.0000000001"),
    ("DECIMAL(65,2)", "DECIMAL(38,2)", "1.234e2", "0"),
    ("DECIMAL(65,30)", "VARCHAR", "9" * 35 + "." + "1" * 30, "0"),
    ("FLOAT", "FLOAT", "0.1", "3.40282e38"),
    ("FLOAT", "FLOAT", "123456789", "1e-40"),
    ("FLOAT(7,2)", "FLOAT", "0.1", "-12345.67"),
    ("DOUBLE", "DOUBLE", "0.1e0 + 0.2e0", "5e-324"),
    ("DOUBLE", "DOUBLE", "1.7976931348623157e308", "1.234"),
    ("BIT(64)", "UBIGINT", "0", "18446744073709551615"),
    ("YEAR", "SMALLINT", "0", "2155"),
    ("DATE", "DATE", "'0001-01-01'", "'9999-12-31'"),
    ("DATE", "VARCHAR", "'0000-00-00'", "'2024-01-31'"),
    ("DATETIME(6)", "TIMESTAMP", "'1000-01-01 00:00:00.000001'", "'9999-12-31 23:59:59.999999'"),
    ("TIMESTAMP(3) NULL", "TIMESTAMP WITH TIME ZONE", "'1970-01-02 00:00:01'", "'2038-01-18 03:14:07.999'"),
    ("TIME(6)", "TIME", "'00:00:00'", "'23:59:59.999999'"),
    ("TIME", "VARCHAR", "'-838:59:59'", "'24:00:00'"),
    ("CHAR(5)", "VARCHAR", "''", "'007'"),
    ("VARCHAR(20) CHARSET latin1", "VARCHAR", "'''=é '", "'NULL'"),
    ("TEXT", "VARCHAR", "'😀\\n\"'", "'\\\\N'"),
    ("VARBINARY(9)", "BLOB", "''", "'0x41'"),
    ("BLOB", "BLOB", "X'00FF'", "'a'"),
    ("ENUM('a','b')", "VARCHAR", "'a'", "'b'"),
    ("SET('a','b')", "VARCHAR", "''", "'a,b'"),
    ("JSON", "JSON", "'null'", "'{\"a\":  1.10}'"),
    ("UUID", "VARCHAR", "'123e4567-e89b-12d3-a456-426614174000'", "NULL"),
    ("INET6", "VARCHAR", "'::1'", "NULL"),
    ("POINT", "BLOB", "POINT(1, 2)", "NULL"),
]


def export(importer: Importer, path: Path, *options: str) -> int:
    return main(["export", "--path", str(importer.directory / "data"), "-D", "x", "-o", str(path), *options])


@pytest.mark.parametrize("text", ["a", "\\0"])
def test_every_type_goes_out_and_back_through_duckdb(importer: Importer, tmp_path: Path, text: str) -> None:
    columns = [*COLUMNS, ("TEXT", "VARCHAR", f"'{text}'", "NULL")]
    definition = ", ".join(f"c{at} {each[0]}" for at, each in enumerate(columns))
    rows = [", ".join(each[at] for each in columns) for at in (2, 3)]
    importer.clear(f"CREATE TABLE s ({definition})", f"INSERT INTO s VALUES ({rows[0]}), ({rows[1]})", "INSERT INTO s VALUES ()")
    importer.db.execute("CREATE TABLE t LIKE s")
    assert export(importer, out := tmp_path / "out.parquet", "s") == 0
    assert list(map(str, duckdb.sql(f"FROM '{out}'").types)) == [each[1] for each in columns]
    duckdb.sql(f"COPY (FROM '{out}') TO '{tmp_path}/t.parquet'")
    assert importer.run(tmp_path / "t.parquet").told == ""
    assert importer.db.query("SELECT * FROM t") == importer.db.query("SELECT * FROM s")

    assert importer.run(tmp_path / "t.parquet", "--into", "x.new").told == ""
    assert export(importer, again := tmp_path / "again.parquet", "new") == 0
    duckdb.sql("SET TimeZone = 'UTC'")
    assert not duckdb.sql(f"SELECT COUNT(*) FROM (FROM '{out}' EXCEPT ALL FROM '{again}')").fetchall()[0][0]


def test_an_interval_is_refused(importer: Importer, tmp_path: Path) -> None:
    duckdb.sql(f"COPY (SELECT 1 id, INTERVAL 3 DAY span) TO '{tmp_path / 't.parquet'}'")
    importer.clear()
    assert "span is an INTERVAL" in importer.run(tmp_path / "t.parquet").told


def test_types_that_sql_lacks(importer: Importer, tmp_path: Path) -> None:
    importer.clear()
    values = "[1.10, NULL] a, {'k': 'é', 'd': DATE '2024-01-31'} b, MAP {1: 2} c, '123e4567-e89b-12d3-a456-426614174000'::UUID d"
    duckdb.sql(f"COPY (SELECT {values}, 'x'::ENUM('x') e, INTERVAL 90 MINUTE::VARCHAR f) TO '{tmp_path}/t.parquet'")
    assert importer.run(tmp_path / "t.parquet").types == ["JSON", "JSON", "JSON", "UUID", "VARCHAR(255)", "VARCHAR(255)"]
    assert importer.texts() == [
        ("[1.10, null]", '{"k": "é", "d": "2024-01-31"}', '{"1": 2}', "123e4567-e89b-12d3-a456-426614174000", "x", "01:30:00")
    ]


@pytest.mark.parametrize(
    ("values", "told"),
    [(pyarrow.array([1], pyarrow.timestamp("ns")), "--round"), (pyarrow.array([float("inf")]), "no such value")],
)
def test_a_value_that_would_change_is_refused(importer: Importer, tmp_path: Path, values: object, told: str) -> None:
    importer.clear()
    pyarrow.parquet.write_table(pyarrow.table({"v": values}), path := tmp_path / "t.parquet")
    outcome = importer.run(path)
    assert outcome.refused and told in outcome.told
    path.write_bytes(path.read_bytes()[:-9])
    assert "cannot read the Parquet file" in importer.run(path).told


@pytest.mark.parametrize("what", [["t"], ["--query", "SELECT * FROM t"]])
def test_an_export_as_of_a_moment(importer: Importer, tmp_path: Path, what: list[str]) -> None:
    importer.clear("CREATE TABLE t (a INT, b DECIMAL(4,1), c BLOB)", "INSERT INTO t VALUES (1, 2.5, 'c')")
    [(then,)] = importer.texts("SELECT UTC_TIMESTAMP(6)")
    for sql in ("UPDATE t SET a = 5", "ALTER TABLE t DROP b, ADD d INT"):
        importer.db.execute(sql)
    assert export(importer, tmp_path / "t.parquet", *what, "--as-of", then) == 0
    assert pyarrow.parquet.read_table(tmp_path / "t.parquet").to_pylist() == [{"a": 1, "b": 2.5, "c": b"c"}]
    assert export(importer, tmp_path / "u.parquet", *what, "--as-of", "yesterday") == 1


def test_a_directory_of_parquet_files(importer: Importer, tmp_path: Path) -> None:
    importer.clear("CREATE TABLE t (a INT PRIMARY KEY)", "CREATE TABLE empty (b DATE)", "INSERT INTO t VALUES (1)")
    assert main(["export", "--path", str(importer.directory / "data"), "-D", "x", "-o", f"{tmp_path}/", "--format=parquet"]) == 0
    importer.clear()
    assert importer.run(tmp_path).told == "" and importer.texts() == [("1",)]


def test_without_pyarrow(importer: Importer, tmp_path: Path, monkeypatch, capsys) -> None:
    importer.clear("CREATE TABLE t (a INT)")
    monkeypatch.setitem(sys.modules, "pyarrow", None)
    assert "faunasql[arrow]" in importer.run(importer.file("t.parquet", b"PAR1\x15")).told
    assert export(importer, tmp_path / "t.parquet", "t") == 1 and "faunasql[arrow]" in capsys.readouterr().err
    assert not any(tmp_path.iterdir())
