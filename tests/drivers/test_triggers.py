"""A film list that triggers keep searchable, compared with MariaDB: directly, after a reload, and with prepared statements."""

from __future__ import annotations

import shutil
import subprocess
from typing import Any

import mysql.connector
import pytest

from tests.harness import Server

SCHEMA = """
CREATE TABLE film (
  film_id INT AUTO_INCREMENT PRIMARY KEY, title VARCHAR(100) NOT NULL, description TEXT, length INT, rating CHAR(5) DEFAULT 'G',
  changed INT NOT NULL DEFAULT 0
);
CREATE TABLE film_words (film_id INT, word VARCHAR(50), PRIMARY KEY (word, film_id));
CREATE TABLE copy (copy_id INT AUTO_INCREMENT PRIMARY KEY, film_id INT NOT NULL, FOREIGN KEY (film_id) REFERENCES film (film_id));
CREATE TABLE loan (loan_id INT AUTO_INCREMENT PRIMARY KEY, copy_id INT NOT NULL, back TINYINT NOT NULL DEFAULT 0);
DELIMITER //
CREATE PROCEDURE index_film(IN id INT, IN words TEXT)
BEGIN
  DECLARE word VARCHAR(50);
  DELETE FROM film_words WHERE film_id = id;
  SET words = CONCAT(LOWER(words), ' ');
  WHILE words <> '' DO
    SET word = SUBSTRING_INDEX(words, ' ', 1);
    IF word <> '' THEN
      INSERT IGNORE INTO film_words VALUES (id, word);
    END IF;
    SET words = SUBSTRING(words, CHAR_LENGTH(word) + 2);
  END WHILE;
END//
CREATE FUNCTION copies_in(film INT) RETURNS INT READS SQL DATA
BEGIN
  RETURN (SELECT COUNT(*) FROM copy WHERE film_id = film)
    - (SELECT COUNT(*) FROM loan JOIN copy USING (copy_id) WHERE film_id = film AND NOT back);
END//
CREATE TRIGGER film_new AFTER INSERT ON film FOR EACH ROW CALL index_film(NEW.film_id, CONCAT_WS(' ', NEW.title, NEW.description))//
CREATE TRIGGER film_touch BEFORE UPDATE ON film FOR EACH ROW SET NEW.changed = OLD.changed + 1//
CREATE TRIGGER film_change AFTER UPDATE ON film FOR EACH ROW
BEGIN
  -- only what is searched
  IF NOT (OLD.title <=> NEW.title AND OLD.description <=> NEW.description) THEN
    CALL index_film(NEW.film_id, CONCAT_WS(' ', NEW.title, NEW.description));
  END IF;
END//
CREATE TRIGGER film_gone AFTER DELETE ON film FOR EACH ROW DELETE FROM film_words WHERE film_id = OLD.film_id//
CREATE TRIGGER loan_new BEFORE INSERT ON loan FOR EACH ROW
BEGIN
  IF copies_in((SELECT film_id FROM copy WHERE copy_id = NEW.copy_id)) < 1 THEN
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'all copies are out; try ''tomorrow''';
  END IF;
END//
CREATE EVENT yearly ON SCHEDULE EVERY 1 YEAR STARTS '2031-01-01 00:00:00' DISABLE COMMENT 'old loans' DO DELETE FROM loan WHERE back//
DELIMITER ;
INSERT INTO film (title, description) VALUES ('The Lighthouse', 'a keeper and the sea'), ('Sea of Été', NULL), ('Nothing', '');
INSERT INTO copy (film_id) VALUES (1), (1), (2);
"""
WORDS = "SELECT word, GROUP_CONCAT(film_id ORDER BY film_id) FROM film_words GROUP BY word ORDER BY word"


def run(server: Server, database: str, sql: str) -> str:
    command = [
        "mariadb", "--no-defaults", f"--host={server.host}", f"--port={server.port}", "--user=root", f"--password={server.password}",
        "--default-character-set=utf8mb4", "--skip-column-names", database,
    ]  # fmt: skip
    done = subprocess.run(command, input=sql, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


def dump(server: Server, database: str) -> str:
    command = [
        "mariadb-dump", "--no-defaults", f"--host={server.host}", f"--port={server.port}", "--user=root",
        f"--password={server.password}", "--routines", "--events", "--skip-comments", database,
    ]  # fmt: skip
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def used(server: Server, database: str) -> str:
    """Run a day's work at the film library and return the results."""
    return run(
        server,
        database,
        f"""
        {WORDS};
        UPDATE film SET title = 'The Lighthouse at Sea' WHERE film_id = 1;
        UPDATE film SET length = 90;
        DELETE FROM film WHERE film_id = 3;
        REPLACE INTO film (film_id, title) VALUES (9, 'One'), (9, 'Two');
        INSERT INTO film (film_id, title) VALUES (9, 'x') ON DUPLICATE KEY UPDATE title = CONCAT(title, ' and Three');
        {WORDS};
        SELECT film_id, title, length, changed, copies_in(film_id) FROM film ORDER BY film_id;
        INSERT INTO loan (copy_id) VALUES (1), (2);
        SELECT copies_in(1), copies_in(2);
        INSERT INTO loan (copy_id) VALUES (3), (1);
        """,
    )


@pytest.mark.skipif(shutil.which("mariadb-dump") is None, reason="mariadb-dump is not installed")
def test_film_list_through_a_dump_and_back(server: Server) -> None:
    with server.database("films"), server.database("films_again"):
        assert run(server, "films", SCHEMA) == ""
        first = dump(server, "films")
        assert run(server, "films_again", first) == ""
        assert dump(server, "films_again") == first
        expected = used(server, "films")
        assert "Lighthouse at Sea\t90\t2\t2" in expected and "ERROR 1644" in expected and "try 'tomorrow'" in expected
        assert expected.splitlines()[0] == "a\t1" and "three\t9" in expected and "nothing" not in expected.split("\n", 10)[10]
        assert used(server, "films_again") == expected


@pytest.mark.skipif(shutil.which("mariadb") is None, reason="the mariadb client is not installed")
def test_film_list_answers_as_mariadb(mariadb_server: Server, faunadb_server: Server) -> None:
    answers = []
    for server in (mariadb_server, faunadb_server):
        with server.database("films"):
            answers.append(run(server, "films", SCHEMA) + used(server, "films"))
    assert answers[0] == answers[1]


def test_prepared_writes_meet_a_trigger_that_is_made_later(database: Server) -> None:
    options: dict[str, Any] = {
        "host": database.host, "port": database.port, "user": "root", "password": database.password, "database": "drivers",
    }  # fmt: skip
    with mysql.connector.connect(**options, autocommit=True) as connection, connection.cursor(prepared=True) as cursor:
        plain = connection.cursor()
        plain.execute("CREATE TABLE t (id INT PRIMARY KEY, v INT)")
        plain.execute("CREATE TABLE log (n INT AUTO_INCREMENT PRIMARY KEY, what VARCHAR(20))")
        for met in (False, True):
            if met:
                for event, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
                    plain.execute(
                        f"CREATE TRIGGER t_{event} AFTER {event} ON t FOR EACH ROW "
                        f"INSERT INTO log (what) VALUES (CONCAT('{event} ', {row}.id))"
                    )
            for begin in ("DO 1", "START TRANSACTION"):
                plain.execute(begin)
                for number in range(4):
                    cursor.execute("INSERT INTO t VALUES (?, ?)", (number, 1))
                for number in range(4):
                    cursor.execute("UPDATE t SET v = ? WHERE id = ?", (5 + number, number))
                for number in range(4):
                    cursor.execute("DELETE FROM t WHERE id = ?", (number,))
                connection.commit()
        plain.execute("SELECT what, COUNT(*) FROM log GROUP BY what ORDER BY what")
        expected = [(f"{event} {number}", 2) for event in ("DELETE", "INSERT", "UPDATE") for number in range(4)]
        assert plain.fetchall() == expected
