"""Files whose values are not what a plain reading gives."""

from __future__ import annotations

import sqlite3
import zipfile
from contextlib import closing

import pytest
from openpyxl import Workbook

from fauna.foreign.portable import portable_table

PLACES = {
    "iso8859_2": "Śląsk Świętochłowice Dąbrowa Łódź Oświęcim Grudziądz Elbląg Zamość Wrześnią Sącz Kraśnik Mrągowo Międzyrzecz",
    "cp1250": "Győr Hódmezővásárhely Gödöllő Kőszeg Mezőtúr Nagykőrös Törökszentmiklós Fűzfő Üllő Pécs Érd Kiskőrös Curaçao",
    "iso8859_7": "Άρτα Αθήνα Άργος Πάτρα Λάρισα Βόλος Χανιά Ρόδος Άμφισσα Σέρρες Δράμα Κοζάνη Ξάνθη",
    "iso8859_5": "Москва Тверь Казань Самара Омск Томск Пермь Курск Рязань Тула Сочи Иркутск Якутск",
    "koi8_r": "Москва Казань Пермь",
    "cp852": "Třebíč Kroměříž",
    "cp850": "Köln Görlitz Fränkisch",
    "iso2022_jp": "東京 大阪 札幌",
}


@pytest.mark.parametrize("encoding", PLACES)
def test_a_character_set_is_detected_or_asked_for(importer, encoding):
    places = PLACES[encoding].split()
    importer.clear()
    text = "id;place\n" + "".join(f"{number};{place}\n" for number, place in enumerate(places))
    outcome = importer.run(importer.file("t.csv", text.encode(encoding)))
    if outcome.refused:
        assert f"--encoding {encoding}" in outcome.told
    else:
        assert [place for _, place in importer.texts()] == places


def with_formulas(importer, *results):
    """Import a workbook that asks for recalculation, and whose formulas have these saved results."""
    book, plain, path = Workbook(), importer.file("plain.xlsx"), importer.file("t.xlsx")
    for row in [["id", "total"], *[[number, "=1+2"] for number in range(len(results))]]:
        book.active.append(row)
    book.save(plain)
    with zipfile.ZipFile(plain) as source, zipfile.ZipFile(path, "w") as target:
        for name in source.namelist():
            content = source.read(name).replace(b"<v></v>", b"<v />").replace(b"<v/>", b"<v />")
            for result in results:
                content = content.replace(b"<v />", f"<v>{result}</v>".encode(), 1)
            target.writestr(name, content)
    importer.clear()
    return importer.run(path)


def test_placeholder_results_of_formulas_are_not_taken_for_values(importer):
    for results in ((0, 0), ("", 3)):
        outcome = with_formulas(importer, *results)
        assert outcome.refused and "no calculated value" in outcome.told
    told = with_formulas(importer, 3, 0).told
    assert "replaced by their saved results (line 2" in told and "may never have been calculated (line 3" in told


def test_sqlite_defaults_keep_their_text_and_pragmas_are_reported(importer):
    path = importer.file("t.sqlite")
    with closing(sqlite3.connect(path)) as source:
        source.executescript("PRAGMA user_version = 7; CREATE TABLE t (n INT, s TEXT DEFAULT 1.50); INSERT INTO t (n) VALUES (1)")
    importer.clear()
    assert "user_version = 7" in importer.run(path).told
    importer.db.execute("INSERT INTO x.t (n) VALUES (2)")
    assert importer.texts("SELECT s FROM x.t") == [("1.5",), ("1.5",)]


def test_a_database_with_only_a_routine_is_not_empty(importer):
    importer.clear("CREATE FUNCTION f() RETURNS INT RETURN 1")
    assert "contains f" in importer.run(importer.file("t.sql", "CREATE TABLE t (n INT);\nwrong;"), "--into", "x").told
    assert importer.texts("SELECT x.f()") == [("1",)]


def test_null_for_a_required_string_is_reported(importer):
    importer.clear("CREATE TABLE t (b INT, a VARCHAR(5) NOT NULL DEFAULT 'd')")
    assert "a: NULL and missing values are stored as ''" in importer.run(importer.file("t.json", '[{"b":1},{"a":"x"}]')).told


@pytest.mark.parametrize("verb", ["REPLACE", "INSERT IGNORE"])
@pytest.mark.parametrize("between", [",", "; {} INTO t VALUES "])
def test_rows_that_a_dump_loses_are_reported(importer, verb, between):
    importer.clear()
    dump = f"CREATE TABLE t (s CHAR(1) PRIMARY KEY);\n{verb} INTO t VALUES ('n'){between.format(verb)}('ñ');"
    assert f"t: 1 of the rows, which {verb} has" in importer.run(importer.file("t.sql", dump), "--into", "x").told


@pytest.mark.parametrize("version", ["8.4.3", "11.8.2-MariaDB"])
def test_utf8mb4_keeps_the_default_collation_of_its_server(importer, version):
    importer.clear()
    dump = f"""-- Server version\t{version}
CREATE TABLE `t` (
  `s` text COLLATE utf8mb4_bin,
  UNIQUE KEY `k` ((cast(`s` as char(30) charset utf8mb4)))
);
INSERT INTO t VALUES ('😀'), ('😁'), ('ß');
CREATE FUNCTION f(x varchar(9) CHARSET utf8mb4) RETURNS int DETERMINISTIC RETURN x = 'ss';
/*!50001 CREATE VIEW v AS SELECT cast(s as char charset utf8mb4) = 'ss' AS same FROM t */;
"""
    assert "dump with --databases" in importer.run(importer.file("t.sql", dump), "--into", "x").told
    importer.db.execute("ALTER TABLE t FORCE")
    importer.db.execute("INSERT IGNORE INTO t VALUES ('ss')")
    assert importer.texts("SELECT f('ß'), COUNT(*), SUM(same) FROM x.v") == [("1", "3", "1")]
    assert "/*M! collate utf8mb4_0900" in portable_table(importer.texts("SHOW CREATE TABLE t")[0][1]) or "MariaDB" in version


def test_an_ambiguous_delimiter_is_asked_for(importer):
    importer.clear()
    path = importer.file("t.csv", "item;price, EUR\ntea;1,50\nrice;2,25\n")
    assert "--delimiter ',' or ';'" in importer.run(path).told
    assert importer.run(path, "--delimiter", ";").names == ["item", "price, EUR"]
