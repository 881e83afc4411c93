"""Proofs, undo and history of a table whose primary key is not its row id. One shard reuses the id of a deleted row."""

import pytest

import fauna
from fauna import database


@pytest.fixture
def db():
    with database.connect(path=":memory:", database="d") as made:
        made.execute("CREATE TABLE p (name VARCHAR(9) PRIMARY KEY, user VARCHAR(9))")
        made.execute("INSERT INTO p VALUES ('elf', 'ann'), ('ogre', 'bo')")
        yield made


@pytest.mark.parametrize(
    "commit",
    [
        ["DELETE FROM p WHERE name = 'ogre'", "INSERT INTO p VALUES ('wizard', 'cy')"],
        ["REPLACE INTO p VALUES ('elf', 'cy')"],
        ["DELETE FROM p", "INSERT INTO p VALUES ('ogre', 'cy'), ('elf', 'di')"],
        ["UPDATE p SET name = 'troll' WHERE name = 'elf'"],
    ],
)
def test_the_proofs_of_an_event_have_its_old_and_new_row(db, commit):
    for statement in ("BEGIN", *commit, "COMMIT"):
        db.execute(statement)
    for event in db.changes(tables=["p"]):
        if event["op"] in ("c", "u", "d"):
            proved = [fauna.verify_proof(*row).change for row in db.query("CALL fauna.change_proof(%s)", (event.position,))]
            assert event["after"] in (None, proved[0].values_after)
            assert event["before"] in (None, proved[-1].values_before)


def test_a_deletion_is_undone_after_another_row_has_taken_its_id(db):
    db.execute("DELETE FROM p")
    undo = f"FLASHBACK TRANSACTION '{db.query('SELECT @@last_commit').scalar()}'"
    db.execute("INSERT INTO p VALUES ('wizard', 'cy')")
    total = db.query(f"{undo} DRY RUN").first()
    assert (total.rows, total.conflicts) == (2, 0)
    db.execute(f"{undo} EXPECT '{total.digest}'")
    with pytest.raises(fauna.Error):
        db.execute(undo)
    assert db.query("SELECT * FROM p ORDER BY name") == [("elf", "ann"), ("ogre", "bo"), ("wizard", "cy")]


def test_history_keeps_a_column_named_user(db):
    [version] = db.history("p", "elf")
    assert (version.user, version.user_2) == ("root@localhost", "ann")


def test_an_undo_follows_a_replaced_row(db):
    db.execute("INSERT INTO p VALUES ('x', 'cy'), ('y', 'di')")
    undo = f"FLASHBACK TRANSACTION '{db.query('SELECT @@last_commit').scalar()}'"
    db.execute("REPLACE INTO p VALUES ('x', 'other')")
    assert "other" in db.query(f"{undo} DRY RUN")[2].current
    db.execute("REPLACE INTO p VALUES ('x', 'cy')")
    db.execute(undo)
    assert db.query("SELECT name FROM p ORDER BY name") == [("elf",), ("ogre",)]
