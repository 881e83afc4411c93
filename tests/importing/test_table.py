"""Imports of delimited text files, as people, spreadsheets and programs write them."""

from __future__ import annotations

import gzip
import json
from collections.abc import Callable, Iterator
from datetime import date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

from fauna import database
from fauna.cli import main
from fauna.exporting.snapshot import Column
from fauna.importing.server.checksums import Checksums
from tests.harness import Server

PEOPLE = '''\
id,name,born,price,active,note
1,Jürgen Müller,1980-01-31,12.50,true,"a, ""b"""
2,Anaïs,1990-02-28,3.25,false,"two
lines"
3,Zoë,2001-12-01,1000.00,true,
'''
ROWS = [
    (1, "Jürgen Müller", date(1980, 1, 31), Decimal("12.50"), 1, 'a, "b"'),
    (2, "Anaïs", date(1990, 2, 28), Decimal("3.25"), 0, "two\nlines"),
    (3, "Zoë", date(2001, 12, 1), Decimal("1000.00"), 1, None),
]

Import = Callable[..., dict[str, Any]]


class Refused(Exception):
    pass


@pytest.fixture
def bring(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Import:
    """Import a file of this text with these options; its report, or Refused with the message."""

    def bring(text: str | bytes, *options: str, name: str = "people.csv") -> dict[str, Any]:
        (tmp_path / name).write_bytes(text.encode() if isinstance(text, str) else text)
        code = main(["import", str(tmp_path / name), "--path", str(tmp_path / "data"), "-D", "shop", "--json", *options])
        out, err = capsys.readouterr()
        if code:
            raise Refused(err)
        report: dict[str, Any] = json.loads(out)
        return report

    return bring


@pytest.fixture
def stored(tmp_path: Path) -> Iterator[Callable[..., Any]]:
    """Return all rows of a table, and with `types=True` its column types."""

    def stored(table: str = "people", *, types: bool = False) -> Any:
        with database.connect(path=tmp_path / "data", database="shop") as db:
            if types:
                return [row[1] for row in db.query(f"SHOW COLUMNS FROM `{table}`")]
            return [tuple(row) for row in db.query(f"SELECT * FROM `{table}`")]

    yield stored


def test_a_table(bring: Import, stored: Callable[..., Any]) -> None:
    report = bring(PEOPLE)
    assert stored() == ROWS
    assert stored(types=True) == ["int(11)", "varchar(255)", "date", "decimal(10,2)", "tinyint(1)", "varchar(255)"]
    assert report["tables"][0]["rows"] == 3 and report["recognised"]["delimiter"] == "comma"


def test_into_a_server(server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "people.csv").write_text(PEOPLE)
    uri = f"mysql://root:{server.password}@127.0.0.1:{server.port}"
    assert main(["import", str(tmp_path / "people.csv"), "--uri", uri, "--into", "bring_in.people"]) == 0
    assert "bring_in.people: 3 rows" in capsys.readouterr().out
    with database.connect(uri=uri) as db:
        assert [tuple(row) for row in db.query("SELECT * FROM bring_in.people")] == ROWS
        db.execute("DROP DATABASE bring_in")


@pytest.mark.parametrize(
    "change",
    [
        lambda text: text.encode("utf-8-sig"),
        lambda text: text.encode("utf-16"),
        lambda text: gzip.compress(text.encode()),
        lambda text: text.replace("\n", "\r\n").replace("two\r\n", "two\n").encode(),
        lambda text: text.replace("\n", "\r").replace("two\r", "two\n").encode(),
        lambda text: text.rstrip("\n").encode(),
        lambda text: ("A report,,,,,\n,,,,,\n" + text).encode(),
        lambda text: ("# Exported: today\n" + text + "\n\n,,,,,\n,,,,,\n").encode(),
        lambda text: ("sep=,\n" + text).encode(),
        lambda text: text.replace("Müller,", " Müller , ").replace("Jürgen  Müller", "Jürgen Müller").encode(),
        lambda text: f"```csv\n{text}```\n".encode(),
        lambda text: text.replace("1980-01-31", "31.01.1980").replace("1990-02-28", "28.02.1990").replace("2001-12-01", "01.12.2001").encode(),
        lambda text: text.replace("1980-01-31", "1/31/1980").replace("1990-02-28", "2/28/1990").replace("2001-12-01", "12/1/2001").encode(),
        lambda text: text.replace("1000.00", '"1,000.00"').encode(),
        lambda text: text.replace("true", "TRUE").encode(),
        lambda text: text.replace('""b""', '\\"b\\"').encode(),
    ],
)  # fmt: skip
def test_written_otherwise(change: Callable[[str], bytes], bring: Import, stored: Callable[..., Any]) -> None:
    bring(change(PEOPLE))
    assert stored() == ROWS


def test_windows_1252(bring: Import, stored: Callable[..., Any]) -> None:
    with pytest.raises(Refused, match="--encoding cp1252 reads '2,Anaïs"):
        bring(PEOPLE.encode("cp1252"))
    bring(PEOPLE.encode("cp1252"), "--encoding", "cp1252")
    assert stored() == ROWS


def test_decimal_commas(bring: Import, stored: Callable[..., Any]) -> None:
    bring("a;b;c\n1;2,5;1.234,50\n2;1.234;7,1\n")
    assert stored() == [(1, Decimal("2.5"), Decimal("1234.50")), (2, Decimal(1234), Decimal("7.10"))]


@pytest.mark.parametrize(
    ("text", "message", "option", "first"),
    [
        ("a;b\n1;1.234\n2;5.678\n", "b, line 2: 1.234 can be 1.234 or 1234", ["--decimal", ","], 1234),
        ("a;b\n1;1.234\n2;5.678\n", "--decimal", ["--decimal", "."], Decimal("1.234")),
        ("a,b\n1,01/02/2024\n", "b, line 2: 01/02/2024 can be 2024-02-01 or 2024-01-02", ["--dates", "mdy"], date(2024, 1, 2)),
        ("a,ordered_on\n1,45322\n", "2024-01-31", ["--type", "ordered_on=date"], date(2024, 1, 31)),
        ("a,日期\n1,45322.5\n", "2024-01-31 12:00:00", ["--type", "日期=date"], datetime(2024, 1, 31, 12)),
        ("a,b\n1,5 kg\n2,7 m\n", "different units", ["--type", "b=text"], "5 kg"),
    ],
)
def test_two_meanings(text: str, message: str, option: list[str], first: Any, bring: Import, stored: Callable[..., Any]) -> None:
    with pytest.raises(Refused) as refused:
        bring(text)
    assert message in str(refused.value) and option[0] in str(refused.value)
    bring(text, *option)
    assert stored()[0][1] == first


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ("4,Tom,1999-01-01,about 5,true,", "line 6: price is 'about 5'"),
        ("4,Tom,1999-01-01,#DIV/0!,true,", "line 6: price is '#DIV/0!', a spreadsheet's error"),
        ("4,Tom,1999-02-30,5.00,true,", "line 6: born is '1999-02-30'"),
        ("4,Tom,1999-01-01", "line 6: expected 6 cells, got 3"),
        ('4,"Tom" Thumb,1999-01-01,5.00,true,', "line 6: unexpected 'Thumb' after a closing quote"),
    ],
)
def test_bad_rows(row: str, message: str, bring: Import, stored: Callable[..., Any]) -> None:
    with pytest.raises(Refused) as refused:
        bring(PEOPLE + row + "\n")
    assert message in str(refused.value)
    with pytest.raises(database.ProgrammingError):
        stored()
    report = bring(PEOPLE + row + "\n", "--skip-bad")
    assert stored() == ROWS and len(report["left_out"]) == 1


def test_sums_below(bring: Import, stored: Callable[..., Any]) -> None:
    with pytest.raises(Refused, match="line 4: this row looks like a totals row"):
        bring("name,n\na,1\nb,2\nTotal,\n")
    bring("name,n\na,1\nb,2\nTotal,\n", "--skip-lines", "4")
    assert stored() == [("a", 1), ("b", 2)]


def test_units_below_the_names(bring: Import) -> None:
    with pytest.raises(Refused, match="line 2: this row has only dashes"):
        bring("name,weight,length\n,-,-\na,1,2\n")
    with pytest.raises(Refused, match="line 2: weight is 'kg'"):
        bring("name,weight,length\n,kg,m\na,1,2\nb,2,3\n")


def test_times_with_zones_are_in_utc(bring: Import, stored: Callable[..., Any]) -> None:
    bring("at\n2024-01-31T10:00:00Z\n2024-01-31T10:00:00+05:30\n2024-01-31T10:00:00.25-0500\n")
    noon = datetime(2024, 1, 31, 10)
    expected = [noon, noon - timedelta(hours=5, minutes=30), noon + timedelta(hours=5, microseconds=250_000)]
    assert [row[0] for row in stored()] == expected


def test_codes_stay_text(bring: Import, stored: Callable[..., Any]) -> None:
    report = bring("zip,phone\n01234,+49 30\n99999,+49170\n")
    assert stored() == [("01234", "+49 30"), ("99999", "+49170")]
    assert any("begin with a zero" in note for note in report["notes"])


def test_into_a_table_that_is_there(bring: Import, stored: Callable[..., Any]) -> None:
    bring(PEOPLE)
    with pytest.raises(Refused, match="is not empty"):
        bring(PEOPLE)
    report = bring("NOTE,Name,ID\n007,x,4\n", "--add")
    assert stored()[3] == (4, "x", None, None, None, "007")
    assert report["notes"] == ["columns that are not in the file get their default values: born, price, active"]


def test_columns_of_one_side_only(tmp_path: Path, bring: Import, stored: Callable[..., Any]) -> None:
    with database.connect(path=tmp_path / "data", database="shop") as db:
        db.execute(
            "CREATE TABLE people (id INT AUTO_INCREMENT PRIMARY KEY, first_name VARCHAR(9), n INT AS (price * 2) STORED, price DECIMAL(9,3))"
        )
    report = bring("Price,First Name,remarks\n1.5,Ann,checked\n")
    assert stored() == [(1, "Ann", 3, Decimal("1.500"))] and "does not have them: remarks" in report["notes"][0]
    with pytest.raises(
        Refused, match="no column 'frist_name', and no column of the file goes to 'first_name': rename the column"
    ):
        bring("price,frist_name\n2,Tom\n", "--add")
    bring("price,frist_name\n2,Tom\n", "--add", "--type", "frist_name=skip")
    assert stored()[1] == (2, None, 4, Decimal(2))
    with pytest.raises(Refused, match="no column of the file matches the table"):
        bring("other\n1\n", "--add")


def test_types_that_are_said(bring: Import, stored: Callable[..., Any]) -> None:
    bring(
        "a,b,c,d\n1,2.5,2024-01-31,x\n",
        "--type",
        "a=text",
        "--type",
        "b=DECIMAL(12,4)",
        "--type",
        "c=DATETIME",
        "--type",
        "d=skip",
    )
    assert stored(types=True) == ["varchar(255)", "decimal(12,4)", "datetime"]
    assert stored() == [("1", Decimal("2.5000"), datetime(2024, 1, 31))]


def test_the_server_refuses_a_row(tmp_path: Path, bring: Import, stored: Callable[..., Any]) -> None:
    with database.connect(path=tmp_path / "data", database="shop") as db:
        db.execute("CREATE TABLE people (id INT PRIMARY KEY, name VARCHAR(3) NOT NULL)")
    text = "id,name\n" + "".join(f"{number},x\n" for number in range(9_000)) + "7,y\n9001,long\n9002,\n"
    with pytest.raises(Refused, match="line 9002: Duplicate entry '7'"):
        bring(text)
    assert stored() == []
    report = bring(text, "--skip-bad")
    assert len(stored()) == 9_001 and len(report["left_out"]) == 2


def test_an_open_quote_is_named(bring: Import) -> None:
    with pytest.raises(Refused, match="line 3: the quote opened on this line is never closed"):
        bring('a,b\n1,2\n3,"x\n4,5\n')


def test_chinese_text_in_gbk(bring: Import, stored: Callable[..., Any]) -> None:
    report = bring("姓名,城市\n张三,北京\n李四,上海\n".encode("gbk"), "--header")
    assert stored() == [("张三", "北京"), ("李四", "上海")]
    assert report["recognised"]["encoding"].startswith("gb18030")


def test_without_a_server(tmp_path: Path, silent_port: int, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "a.csv").write_text("a\n1\n")
    assert main(["import", str(tmp_path / "a.csv"), "-P", str(silent_port), "--into", "shop.a"]) == 1
    assert "open a data directory with --path DIR" in capsys.readouterr().err


def checksums(rows):
    found = Checksums([Column(name, "int", "int", generated=name == "g") for name in "abg"])
    list(found.passing(map(tuple, rows.split())))
    return found


@pytest.mark.parametrize(("rows", "names"), [("456 123", ""), ("126 453", "g"), ("153 426", "ab"), ("123 457", "g")])
def test_values_in_other_rows(rows, names):
    """The checksums of an import ignore the order of rows, but not which row a value is in."""
    assert [column.name for column in checksums("123 456").differing(checksums(rows))] == list(names)


# Each column of a file reaches the column that its name or position selects, and a changed name is reported.
@pytest.mark.parametrize(
    ("header", "names", "note"),
    [
        ("a,a,a_2", ["a", "a_3", "a_2"], "'a' is a_3"),
        (",column_1,b", ["column_1_2", "column_1", "b"], "column_1_2"),
        ("# a,b,c", ["a", "b", "c"], "'# a' is a"),
        ("'=a,b,c", ["=a", "b", "c"], "apostrophe"),
        ('" a",b,c', ["a", "b", "c"], "' a' is a"),
        ("\ufeffa,b,c", ["a", "b", "c"], ""),
        ("BZh,b,c", ["BZh", "b", "c"], ""),
    ],
)
def test_names_of_a_new_table(importer, header, names, note):
    importer.clear()
    outcome = importer.run(importer.file("t.csv", f"{header}\n1,2,3\n4,5,6\n"), "--encoding=utf-8")
    assert outcome.names == names and note in outcome.told and bool(note) == bool(outcome.told)


def test_an_empty_column_named_like_a_generated_one(importer):
    importer.clear()
    assert importer.run(importer.file("t.csv", "a,column_2,c\n1,,3\n")).names == ["a", "column_2", "c"]


@pytest.mark.parametrize(("written", "column"), [("Rh-", "Rh"), ("x²", "x2"), ("t-1", "t1")])
def test_a_match_that_ignores_a_sign_is_reported(importer, written, column):
    importer.clear(f"CREATE TABLE t (id INT, {column} INT)")
    assert f"is imported into {column!r}" in importer.run(importer.file("t.csv", f"id,{written}\n1,2\n")).told


def test_a_file_without_a_header_is_matched_by_position_on_request(importer):
    importer.clear("CREATE TABLE t (a INT, b INT DEFAULT 7, c TEXT)")
    path = importer.file("t.csv", "1,,x\n2,,y\n")
    assert importer.run(path).refused
    assert "by position: a, b, c" in importer.run(path, "--no-header").told
    assert importer.texts() == [("1", None, "x"), ("2", None, "y")]


@pytest.mark.parametrize("option", ["--dates=T=dmy", "--decimal=T=,"])
def test_an_option_does_not_select_a_column_in_another_case(importer, option):
    importer.clear()
    assert "'T' is renamed to T_2" in importer.run(importer.file("t.csv", "id,t,T\n1,5,300\n"), option).told
