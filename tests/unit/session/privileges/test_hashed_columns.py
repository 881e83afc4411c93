"""HASHED columns: what is stored, what is equal, and what is refused."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from fauna.access.secrets.hashed_text import Cost, hash_of, is_hash
from fauna.catalog.schema import MASK
from fauna.errors import SqlError
from fauna.scheduler.blocking_calls import BlockingCalls
from fauna.session import session as session_module
from fauna.session.session import Session
from fauna.sqltypes import MustWait, varbinary, varchar
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on

CHEAP = Cost(memory_kib=64, passes=1)


@pytest.fixture
def users(session: Session, monkeypatch: pytest.MonkeyPatch) -> Session:
    """A session with a table of users."""
    monkeypatch.setattr(session.instance.means.hashing, "cost", CHEAP)
    run_on(session, "CREATE TABLE users (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50), password VARCHAR(50) HASHED)")
    return session


def hashes(session: Session, table: str = "users") -> list[str]:
    return [value for (value,) in rows(session, f"SELECT password FROM {table} WHERE password IS NOT NULL")]


def found(session: Session, condition: str) -> list[str]:
    return [name for (name,) in rows(session, f"SELECT name FROM users WHERE {condition}")]


# ── what is stored ──


def test_every_way_of_writing(users: Session) -> None:
    """Every row has its own hash, even if the texts are equal."""
    run_on(users, "INSERT INTO users (name, password) VALUES ('a', 'x')")
    run_on(users, "INSERT INTO users (name, password) VALUES ('b', 'x'), ('c', 'x'), ('d', NULL)")
    run_on(users, "INSERT INTO users SET name = 'e', password = CONCAT('x', '')")
    run_on(users, "REPLACE INTO users VALUES (6, 'f', 'x')")
    run_on(users, "INSERT INTO users (name, password) SELECT 'g', 'x'")
    run_on(users, "INSERT INTO users (name, password) SELECT CONCAT(name, '2'), 'x' FROM users WHERE id < 3")
    run_on(users, "INSERT INTO users (id, name, password) VALUES (1, 'a', 'y') ON DUPLICATE KEY UPDATE password = 'x'")
    run_on(
        users, "INSERT INTO users (id, name, password) VALUES (2, 'b', 'x') ON DUPLICATE KEY UPDATE password = VALUES(password)"
    )
    made = hashes(users)
    assert len(made) == len(set(made)) == 8 and all(is_hash(each) for each in made)
    assert found(users, "password = 'x'") == ["a", "b", "c", "e", "f", "g", "a2", "b2"]
    run_on(users, "UPDATE users SET password = 'new' WHERE id < 4")
    made = hashes(users)
    assert len(set(made)) == 8
    assert found(users, "password = 'new'") == ["a", "b", "c"]


def test_a_selected_column_keeps_its_default(users: Session) -> None:
    run_on(users, "CREATE TABLE a (id INT, password VARCHAR(9) HASHED NOT NULL DEFAULT '')")
    run_on(users, "CREATE TABLE b AS SELECT * FROM a")
    for table in "ab":
        run_on(users, f"INSERT INTO {table} (id) VALUES (1)")
    assert rows(users, "SELECT password = '' FROM a") == rows(users, "SELECT password = '' FROM b") != [(None,)]


def test_rows_that_are_copied_keep_their_hashes(users: Session) -> None:
    run_on(users, "INSERT INTO users (name, password) VALUES ('a', 'x'), ('b', 'y')")
    before = hashes(users)
    run_on(users, "CREATE TABLE copy AS SELECT * FROM users")
    run_on(users, "CREATE TABLE twin LIKE users")
    run_on(users, "INSERT INTO twin SELECT * FROM users")
    assert hashes(users, "copy") == hashes(users, "twin") == before
    run_on(users, "UPDATE users u JOIN twin t ON u.id = t.id + 1 SET u.password = t.password")
    assert hashes(users) == [before[0], before[0]]
    run_on(users, "UPDATE users SET password = COALESCE(NULL, password), name = 'c' WHERE id = 2")
    assert hashes(users) == [before[0], before[0]]
    run_on(users, "UPDATE users SET password = COALESCE('z', password) WHERE id = 2")
    assert found(users, "password = 'z'") == ["c"]


def test_altered_to_hashed(users: Session) -> None:
    run_on(users, "CREATE TABLE old (id INT PRIMARY KEY, password VARCHAR(20) NOT NULL)")
    assert rows(users, "SHOW WARNINGS")[0][:2] == ("Note", 1105)
    run_on(users, "INSERT INTO old VALUES (1, 'a'), (2, ''), (3, 'a')")
    run_on(users, "ALTER TABLE old MODIFY password VARCHAR(20) NOT NULL HASHED")
    assert any("still in the history" in text for _, _, text in rows(users, "SHOW WARNINGS"))
    assert len(set(hashes(users, "old"))) == 3
    assert rows(users, "SELECT id, password = 'a', password = '' FROM old") == [(1, 1, 0), (2, 0, 1), (3, 1, 0)]
    run_on(users, "ALTER TABLE old CHANGE password secret VARCHAR(200) NOT NULL HASHED, ADD other VARCHAR(9) HASHED")
    assert rows(users, "SELECT id, other FROM old WHERE secret = ''") == [(2, None)]
    with pytest.raises(SqlError, match="without HASHED"):
        run_on(users, "ALTER TABLE old MODIFY secret VARCHAR(200)")


def test_a_failed_statement_leaves_nothing(users: Session) -> None:
    run_on(users, "BEGIN")
    run_on(users, "INSERT INTO users VALUES (1, 'a', 'x')")
    with pytest.raises(SqlError):
        run_on(users, "INSERT INTO users VALUES (2, 'b', 'x'), (1, 'c', 'x')")
    run_on(users, "UPDATE users SET password = 'y'")
    assert found(users, "password = 'y'") == ["a"]
    run_on(users, "ROLLBACK")
    assert rows(users, "SELECT * FROM users") == []


def test_the_text_is_in_no_file(users: Session, tmp_path: Path) -> None:
    run_on(users, "INSERT INTO users (name, password) VALUES ('a', 'correct horse battery')")
    run_on(users, "UPDATE users SET password = 'staple under the bed' WHERE password = 'correct horse battery'")
    run_on(users, "INSERT INTO users (name, password) SELECT name, CONCAT('staple', ' over the bed') FROM users")
    users.instance.close()
    for file in tmp_path.rglob("*"):
        if file.is_file():
            content = file.read_bytes()
            assert not any(text in content for text in (b"horse", b"staple", b"the bed")), file


# ── what is equal ──


@pytest.mark.parametrize("text", ["pw", "", "Pw ", "pässwörd", "密码🙂", "x" * 100, "it''s", "12"])
def test_equal_to_its_text_alone(users: Session, text: str) -> None:
    run_on(users, f"INSERT INTO users (name, password) VALUES ('a', '{text}'), ('b', 'other'), ('c', NULL)")
    assert found(users, f"password = '{text}'") == ["a"]
    assert found(users, f"password <> '{text}'") == ["b"]
    assert found(users, f"NOT password <=> '{text}'") == ["b", "c"]
    assert found(users, f"'{text}' = BINARY password AND password COLLATE utf8mb4_bin = '{text}'") == ["a"]
    assert found(users, f"password IN ('no', '{text}')") == ["a"]
    assert found(users, f"(name, password) = ('a', '{text}')") == ["a"]
    assert found(users, f"password = '{text} '") == found(users, f"password = '{text.swapcase()}1'") == []


def test_whatever_its_type_is(users: Session) -> None:
    run_on(users, "INSERT INTO users (name, password) VALUES ('a', 1234), ('b', ?)", [(varbinary(9), "é".encode())])
    assert found(users, "password = '1234'") == found(users, "password = 1234") == ["a"]
    assert found(users, "password = 'é'") == found(users, "password = _latin1 x'E9'") == ["b"]
    assert found(users, "password = NULL") == found(users, "password IS NULL") == []
    assert rows(users, "SELECT password <=> NULL FROM users") == [(0,), (0,)]
    user = run_on(users, "SELECT name FROM users WHERE password = ?", [(varchar(9), "1234")])
    assert list(user.rows) == [("a",)]


def test_wherever_the_column_goes(users: Session) -> None:
    run_on(users, "INSERT INTO users (name, password) VALUES ('a', 'x'), ('b', 'y'), ('c', NULL)")
    run_on(users, "CREATE VIEW v AS SELECT id, password AS secret FROM users")
    assert rows(users, "SELECT id FROM v WHERE secret = 'x'") == [(1,)]
    assert rows(users, "SELECT id FROM (SELECT id, password p FROM users LIMIT 3) d WHERE p = 'x'") == [(1,)]
    assert rows(users, "WITH w AS (SELECT * FROM users) SELECT id FROM w WHERE password = 'y'") == [(2,)]
    assert rows(users, "SELECT COUNT(*), COUNT(password) FROM users") == [(3, 2)]
    assert rows(users, "SELECT IF(password = 'x', 1, 0), CASE password WHEN 'y' THEN 2 END FROM users") == [
        (1, None), (0, 2), (0, None),
    ]  # fmt: skip
    assert rows(users, "SELECT EXISTS(SELECT 1 FROM users WHERE name = 'a' AND password = 'x')") == [(1,)]
    assert found(users, "id IN (SELECT id FROM users WHERE password = 'x') OR password = 'y'") == ["a", "b"]
    run_on(users, "DELETE FROM users WHERE name = 'a' AND password = 'y'")
    run_on(users, "DELETE FROM users WHERE name = 'a' AND password = 'x'")
    assert found(users, "TRUE") == ["b", "c"]


def test_within_other_statements(users: Session) -> None:
    run_on(users, "INSERT INTO users (name, password) VALUES ('a', 'x'), ('b', 'y')")
    run_on(users, "SET @name = 'a', @password = 'x'")
    run_on(users, "PREPARE p FROM 'SELECT id FROM users WHERE name = ? AND password = ?'")
    assert rows(users, "EXECUTE p USING @name, @password") == [(1,)]
    run_on(users, "CREATE PROCEDURE login(n VARCHAR(50), p VARCHAR(50)) SELECT id FROM users WHERE name = n AND password = p")
    assert rows(users, "CALL login('b', 'y')") == [(2,)] and rows(users, "CALL login('b', 'x')") == []
    insert = "INSERT INTO users (name, password) VALUES (n, 'same');"
    run_on(users, f"CREATE PROCEDURE register(n VARCHAR(50)) BEGIN {insert} {insert} END")
    run_on(users, "CALL register('c')")
    assert found(users, "name = 'c' AND password = 'same'") == ["c", "c"] and len(set(hashes(users))) == 4
    for number in range(120):  # more than one statement may compare
        run_on(users, f"SET @same = (SELECT password = 'x{number}' FROM users WHERE id = 1)")
    assert rows(users, "SELECT @same") == [(0,)]
    assert rows(users, "SELECT id FROM users WHERE name = 'a' AND password = 'x' FOR UPDATE") == [(1,)]


def test_many_at_once(users: Session) -> None:
    """MariaDB's bulk operations."""
    statement = users.prepare("INSERT INTO users (name, password) VALUES (?, ?)")
    given = [[(varchar(9), name), (varchar(9), "x")] for name in "abc"]
    BlockingCalls().result(partial(users.execute_bulk, statement.statement_id, given, inline=False))
    assert found(users, "password = 'x'") == ["a", "b", "c"] and len(set(hashes(users))) == 3
    statement = users.prepare("UPDATE users SET password = ? WHERE name = ?")
    given = [[(varchar(9), "y"), (varchar(9), name)] for name in "abc"]
    BlockingCalls().result(partial(users.execute_bulk, statement.statement_id, given, inline=False))
    assert found(users, "password = 'y'") == ["a", "b", "c"] and len(set(hashes(users))) == 3


def test_asked_last(users: Session) -> None:
    """A hash is compared when all other conditions hold, whether there is an index for them or not."""
    run_on(users, "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'")
    run_on(users, f"INSERT INTO users (name, password) SELECT CONCAT('n', seq), '{hash_of('x', CHEAP)}' FROM seq_1_to_150")
    run_on(users, "SET sql_mode = DEFAULT")
    run_on(users, "UPDATE users SET password = 'y' WHERE id < 140")
    run_on(users, "CREATE TABLE orders (id INT PRIMARY KEY, name VARCHAR(50))")
    run_on(users, "INSERT INTO orders VALUES (1, 'n150'), (2, 'n2')")
    assert found(users, "password = 'x' AND name = 'n150'") == ["n150"]
    assert found(users, "password = 'x' AND id > 60") == [f"n{number}" for number in range(140, 151)]
    joined = "SELECT u.name FROM users u JOIN orders o ON o.name = u.name WHERE u.password = 'x'"
    assert rows(users, joined) == rows(users, joined + " AND o.id < 3") == [("n150",)]
    assert run_on(users, "UPDATE users SET name = 'found' WHERE password = 'x' AND name LIKE 'n15%'").affected_rows == 1
    for text in ("SELECT 1 FROM users WHERE password = 'x'", "DELETE FROM users WHERE password = 'x' AND id > 1"):
        with pytest.raises(SqlError, match="More than 100 rows.*no unique key to look up a user by, such as UNIQUE .`name`."):
            run_on(users, text)
    run_on(users, "ALTER TABLE users ADD UNIQUE (name)")
    with pytest.raises(SqlError, match="add a condition on `id` or `name` of `users`"):
        run_on(users, "SELECT 1 FROM users WHERE password = 'x'")


# ── hashes that are given ──


def test_a_hash_from_a_dump(users: Session) -> None:
    given = hash_of("x", CHEAP)
    with pytest.raises(SqlError, match="is already a hash") as caught:
        run_on(users, f"INSERT INTO users (name, password) VALUES ('a', '{given}')")
    assert given not in caught.value.message
    run_on(users, "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'")
    run_on(users, f"INSERT INTO users (name, password) VALUES ('a', '{given}'), ('b', 'y')")
    run_on(users, "SET sql_mode = DEFAULT")
    assert hashes(users)[0] == given and found(users, "password = 'x'") == ["a"] and found(users, "password = 'y'") == ["b"]
    assert found(users, f"password = '{given}'") == []


def test_masked(users: Session, open_session: Callable[[], Session], monkeypatch: pytest.MonkeyPatch) -> None:
    """An account that may not see hashes can still compare and copy them."""
    run_on(users, "INSERT INTO users (name, password) VALUES ('a', 'x'), ('b', NULL)")
    run_on(users, "CREATE VIEW v AS SELECT * FROM users")
    monkeypatch.setattr(session_module, "may_decrypt", lambda session, *column: False)
    other = open_session()
    for shown in ("password", "IFNULL(password, NULL)", "(SELECT password FROM v WHERE id = users.id)"):
        assert rows(other, f"SELECT {shown} FROM users") == [(MASK,), (None,)]
    assert rows(other, "SELECT password FROM v UNION ALL SELECT password FROM users") == [(MASK,), (None,)] * 2
    assert rows(other, "SELECT name FROM v WHERE password = 'x'") == [("a",)]
    run_on(other, "CREATE TABLE copy AS SELECT * FROM v")
    with pytest.raises(SqlError, match="DECRYPT"):
        run_on(other, f"INSERT INTO users (password) VALUES ('{MASK}')")
    assert hashes(users, "copy") == hashes(users)


def test_the_past_is_masked_too(users: Session, open_session: Callable[[], Session], monkeypatch: pytest.MonkeyPatch) -> None:
    """Also from before the column was HASHED."""
    run_on(users, "CREATE TABLE old (id INT PRIMARY KEY, pw VARCHAR(20))")
    run_on(users, "INSERT INTO old VALUES (1, 'first')")
    run_on(users, "UPDATE old SET pw = 'plain'")
    run_on(users, "ALTER TABLE old MODIFY pw VARCHAR(20) HASHED")
    run_on(users, "UPDATE old SET pw = 'later'")
    monkeypatch.setattr(session_module, "may_decrypt", lambda session, *column: False)
    other = open_session()
    assert {value for (value,) in rows(other, "SELECT pw FROM old FOR SYSTEM_TIME ALL")} == {MASK}
    assert {row[-1] for row in rows(other, "CALL fauna.history('old', 1)")} == {MASK}
    assert [row[0] for row in rows(other, "CALL fauna.history('old', 1)")] == ["UPDATE", "UPDATE", "INSERT"]
    changes = "".join([str(row) for row in rows(users, "CALL fauna.changes('start', 100, 0, 'd.old')")])
    assert "argon2id" not in changes and MASK in changes
    sealed = str(rows(other, "SELECT * FROM fauna.changes WHERE `table` = 'old'"))
    assert "argon2id" not in sealed and MASK in sealed


def test_texts_that_others_see(users: Session) -> None:
    run_on(users, "CREATE TABLE m (id INT, pin VARCHAR(128) HASHED)")
    run_on(users, "CREATE VIEW w AS SELECT * FROM m")
    for text in ("INSERT INTO m VALUES (1, 'hunter2')", "SELECT 1 FROM w WHERE id = 'hunter2'"):
        users.statement.text, users.statement.runs = text, True
        (shown,) = [process.info for process in users.instance.sessions.processes(users.storage.catalog) if process.info]
        assert "hunter2" not in shown and MASK in shown
    with pytest.raises(SqlError, match="near 'foo '<secret>''") as caught:
        users.execute("INSERT INTO m VALUES (1, 'a') foo 'hunter2'", inline=False)
    assert caught.value.errno == 1064
    with pytest.raises(SqlError, match="near 'foo '<secret>''"):
        users.prepare("INSERT INTO m VALUES (?, 'a') foo 'hunter2'")


# ── what is refused ──


@pytest.mark.parametrize(
    "text",
    [
        "SELECT LENGTH(password) FROM users",
        "SELECT UPPER(CONCAT('a', password)) FROM users",
        "SELECT password + 1 FROM users",
        "SELECT CAST(password AS BINARY) FROM users",
        "SELECT MAX(password) FROM users",
        "SELECT GROUP_CONCAT(password) FROM users",
        "SELECT COUNT(DISTINCT password) FROM users",
        "SELECT 1 FROM users ORDER BY password",
        "SELECT * FROM users ORDER BY 3",
        "SELECT COUNT(*) FROM users GROUP BY password",
        "SELECT 1 FROM users WHERE password LIKE 'a%'",
        "SELECT 1 FROM users WHERE password > 'a'",
        "SELECT 1 FROM users WHERE password BETWEEN 'a' AND 'b'",
        "SELECT 1 FROM users WHERE password REGEXP 'a'",
        "SELECT 1 FROM users WHERE 'a' IN (SELECT password FROM users)",
        "SELECT 1 FROM users WHERE password = (SELECT password FROM users)",
        "SELECT 1 FROM users a JOIN users b ON a.password = b.password",
        "SELECT 1 FROM users a JOIN users b USING (password)",
        "SELECT 1 FROM (SELECT password p FROM users UNION SELECT password FROM users) u WHERE p = 'a'",
        "ALTER TABLE users ADD KEY (password)",
        "ALTER TABLE users ADD UNIQUE (name, password)",
        "ALTER TABLE users ADD CHECK (LENGTH(password) > 8)",
        "ALTER TABLE users ADD g INT AS (LENGTH(password))",
        "ALTER TABLE users ADD p2 VARCHAR(9) DEFAULT 'secret' HASHED",
        "ALTER TABLE users ALTER password SET DEFAULT 'secret'",
        "CREATE TABLE t (p INT HASHED)",
        "CREATE TABLE t (p VARCHAR(200) HASHED PRIMARY KEY)",
        "CREATE TABLE t (id INT, p VARCHAR(200) HASHED) PARTITION BY KEY (p)",
    ],
)
def test_refused(users: Session, text: str) -> None:
    with pytest.raises(SqlError, match="HASHED|comparing a hash") as caught:
        run_on(users, text)
    assert caught.value.errno == 1235


# ── how it is done ──


def test_nothing_is_locked_meanwhile(users: Session, open_session: Callable[[], Session]) -> None:
    """A statement goes away until its hashes are made, and others write."""
    texts = ", ".join([f"('a', 'x{number}')" for number in range(40)])
    with pytest.raises(MustWait) as waiting:
        users.execute(f"INSERT INTO users (name, password) VALUES {texts}", inline=False)
    other = open_session()
    run_on(other, "INSERT INTO users (name) VALUES ('other')")
    waiting.value.ticket.wait()
    run_on(users, f"INSERT INTO users (name, password) VALUES {texts}")
    assert len(hashes(users)) == 40
