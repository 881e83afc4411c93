"""Files whose values are not what a plain reading gives."""

from __future__ import annotations

import sqlite3
import zipfile
from contextlib import closing

import pytest
from openpyxl import Workbook

PLACES = {
    "iso8859_2": "Śląsk Świętochłowice Dąbrowa Łódź Oświęcim Grudziądz Elbląg Zamość Wrześnią Sącz Kraśnik Mrągowo Międzyrzecz",
    "cp1250": "Győr Hódmezővásárhely Gödöllő Kőszeg Mezőtúr Nagykőrös Törökszentmiklós Fűzfő Üllő Pécs Érd Kiskőrös Curaçao",
    "iso8859_7": "Άρτα Αθήνα Άργος Πάτρα Λάρισα Βόλος Χανιά Ρόδος Άμφισσα Σέρρες Δράμα Κοζάνη Ξάνθη",
    "iso8859_5": "Москва Тверь Казань Самара Омск Томск Пермь Курск Рязань Тула Сочи Иркутск Якутск",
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
