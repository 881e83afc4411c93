"""Each column of a file reaches the column that its name or position selects, and a changed name is reported."""

import pytest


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
