"""Definitions as a cluster without the stored catalog prints them."""

from argon2 import PasswordHasher

from fauna import database
from fauna.cli import main


def test_the_check_of_a_dump_means_hashed(tmp_path):
    (tmp_path / "d.sql").write_text(
        "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO';\n"
        "CREATE TABLE u (`pw` varchar(128) DEFAULT NULL CHECK (`pw` = '' or `pw` like '$argon2id$%'));\n"
        f"INSERT INTO u VALUES ('{PasswordHasher(2, 19456, 1).hash('abc')}');\n"
    )
    assert main(["import", str(tmp_path / "d.sql"), "--path", str(tmp_path / "data"), "-D", "d"]) == 0
    with database.connect(path=tmp_path / "data", database="d") as db:
        db.execute("INSERT INTO u VALUES ('abc'), ('other')")
        assert db.query("SELECT COUNT(*) FROM u WHERE pw = 'abc'")[0][0] == 2
