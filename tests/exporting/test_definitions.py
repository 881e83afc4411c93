"""An export keeps the meaning of views and programs, and refuses the name of a missing table."""

import pytest

from fauna import database
from fauna.cli import main

LITERALS = "CONCAT('a' = 'A', 'ä' = 'ae', LENGTH('ä'))"
COLLATIONS = {"utf8mb4_bin": "002", "latin1_german2_ci": "111", "utf8mb4_general_ci": "102"}


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    path = tmp_path_factory.mktemp("definitions") / "data"
    with database.connect(path=path, database="d") as db:
        for name in COLLATIONS:
            db.execute(f"SET collation_connection = {name}")
            db.execute(f"CREATE TABLE t_{name} (s TEXT) SELECT 'Ж' AS s")
            db.execute(f"CREATE VIEW v_{name} AS SELECT {LITERALS} AS s")
            db.execute(f"CREATE FUNCTION f_{name}() RETURNS TEXT RETURN {LITERALS}")
            db.execute(f"CREATE TRIGGER x_{name} BEFORE UPDATE ON t_{name} FOR EACH ROW SET NEW.s = {LITERALS}")
    return ["--path", str(path), "-D", "d"]


@pytest.mark.parametrize("output", ["all.sql", "all/"])
def test_literals_keep_their_collation(source, tmp_path, output):
    assert main(["export", *source, "-o", f"{tmp_path}/{output}"]) == 0
    assert main(["import", "--path", str(tmp_path / "copy"), "-D", "copy", f"{tmp_path}/{output}"]) == 0
    with database.connect(path=tmp_path / "copy", database="copy") as db:
        assert db.query("SELECT s FROM t_utf8mb4_bin").scalar() == "Ж"
        for name, expected in COLLATIONS.items():
            db.execute(f"UPDATE t_{name} SET s = ''")
            assert list(db.query(f"SELECT t.s, v.s, f_{name}() FROM t_{name} t, v_{name} v")[0]) == [expected] * 3


@pytest.mark.parametrize("output", ["some.sql", "some/", "some.xlsx"])
def test_a_missing_table_is_refused(source, tmp_path, capsys, output):
    assert main(["export", *source, "t_utf8mb4_bin", "typo", "-o", f"{tmp_path}/{output}"]) != 0
    assert "typo" in capsys.readouterr().err and not list(tmp_path.iterdir())
