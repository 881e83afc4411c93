"""The spellings of INET6 values, and the stored forms that must not depend on them."""

from __future__ import annotations

from itertools import product

from fauna import database
from fauna.catalog import inet6
from fauna.catalog.schema import Column
from fauna.catalog.shard_slots import slot_function
from fauna.sql.runtime.collation import casefold_key
from fauna.sql.runtime.declared import DECLARED

ADDRESSES = [":".join(groups) for other in ("10", "ffff") for groups in product(("0", other), repeat=8)]


def test_the_spelling_is_that_of_mariadb(mariadb_server):
    with mariadb_server.connect() as connection, connection.cursor() as cursor:
        cursor.execute("SELECT " + ", ".join([f"CAST('{each}' AS INET6)" for each in ADDRESSES]))
        assert list(cursor.fetchone()) == [inet6.mariadb_text(each) for each in ADDRESSES]


def test_slots_do_not_depend_on_the_spelling(monkeypatch):
    def slots() -> list[int]:
        slot = slot_function([Column("ip", 1, DECLARED["INET6"], False, declared="inet6")], casefold_key)
        return [slot((inet6.text(each),)) for each in ADDRESSES]

    embedded = slots()
    monkeypatch.setattr(inet6, "_follows_mariadb", True)
    assert slots() == embedded


def test_ciphertexts_do_not_depend_on_the_spelling(monkeypatch, tmp_path):
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "11" * 32)
    query = "SELECT e, d FROM shop.t WHERE e = '::1.2.3.4' AND d = '::1.2.3.4'"
    with database.connect(path=tmp_path / "data") as db:
        db.execute("CREATE DATABASE shop")
        db.execute("CREATE TABLE shop.t (id INT PRIMARY KEY, e INET6 ENCRYPTED, d INET6 ENCRYPTED DETERMINISTIC UNIQUE)")
        db.execute("INSERT INTO shop.t VALUES (1, '::1.2.3.4', '::1.2.3.4')")
        assert [tuple(row) for row in db.query(query)] == [("::102:304",) * 2]
    monkeypatch.setattr(inet6, "_follows_mariadb", True)
    with database.connect(path=tmp_path / "data") as db:
        assert [tuple(row) for row in db.query(query)] == [("::1.2.3.4",) * 2]
