"""A sample database with every importable feature (types, keys, text, views), and a comparison of two databases."""

from __future__ import annotations

from typing import Any

from fauna.link.interface import Link

STATEMENTS = r"""
CREATE TABLE city (id INT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY, name VARCHAR(40) NOT NULL, UNIQUE KEY by_name (name)) AUTO_INCREMENT=70;
INSERT INTO city VALUES (1, 'Köln'), (5, '北京'), (9, 'Łódź');
CREATE TABLE person (
  id BIGINT NOT NULL AUTO_INCREMENT, name VARCHAR(60) DEFAULT 'nobody', city_id INT UNSIGNED, born DATE, seen DATETIME(6), at TIMESTAMP NULL,
  price DECIMAL(12,4), f FLOAT, d DOUBLE, flag BIT(5), kind ENUM('a','b ''c'), tags SET('x','y'), doc JSON, raw VARBINARY(40), pic BLOB,
  long_text LONGTEXT, t TIME(3), y YEAR, total DECIMAL(14,4) AS (price * 2) STORED, `odd ``name` INT DEFAULT 7 COMMENT 'it''s odd',
  PRIMARY KEY (id), KEY by_city (city_id, born), CONSTRAINT in_city FOREIGN KEY (city_id) REFERENCES city (id) ON DELETE SET NULL
) COMMENT='people; and more' AUTO_INCREMENT=1000;
INSERT INTO person (id, name, city_id, born, seen, at, price, f, d, flag, kind, tags, doc, raw, pic, long_text, t, y) VALUES
 (1, 'O''Hara \\ "x"', 1, '1980-01-31', '2024-01-31 10:11:12.123456', '2024-06-30 23:59:59', 12.5, 0.1, 1e100, b'10101', 'b ''c', 'x,y',
  '{"a": [1, "é"]}', X'00FF27225C0A0D1A', X'FFFE00', 'line one\nline two\r\n; -- no comment /* */', '-12:34:56.789', 1999),
 (2, '=1+1', 5, NULL, NULL, NULL, -99999999.9999, 16777217, 0.30000000000000004, NULL, NULL, '', NULL, '', X'', '', '00:00:00', NULL),
 (3, NULL, NULL, '0001-01-01', '1970-01-01', '1970-01-02', 0, -1.5, -0.0, b'0', 'a', 'y', 'null', '0x41', NULL, '''=quoted', '838:59:59', 2155);
CREATE TABLE link (a INT NOT NULL, b INT NOT NULL, note TEXT, PRIMARY KEY (a, b));
INSERT INTO link VALUES (1, 2, ' spaces '), (2, 1, '\\N'), (3, 3, '中文，和“引号”\t😀');
CREATE TABLE old (id INT PRIMARY KEY, v VARCHAR(20)) DEFAULT CHARSET=latin1;
INSERT INTO old VALUES (0, 'zero'), (1, 'é€');
CREATE TABLE nothing (id INT);
CREATE VIEW in_cities AS SELECT person.id, person.name, city.name AS city FROM person JOIN city ON city.id = person.city_id;
CREATE VIEW a_first AS SELECT COUNT(*) AS n FROM in_cities;
"""


def fill(link: Link, database: str) -> None:
    link.run(f"CREATE DATABASE `{database}`")
    link.run(f"USE `{database}`")
    for statement in STATEMENTS.split(";\n"):
        if statement.strip():
            link.run(statement)


def content(link: Link, database: str) -> dict[str, Any]:
    """Definitions and rows by table, as texts; what differs between servers is left out of the definitions."""
    link.run("SET time_zone = '+00:00'")
    link.run(f"USE `{database}`")
    found: dict[str, Any] = {}
    for (table,) in list(link.run("SHOW TABLES").rows):
        rows = link.run(f"SELECT * FROM `{table}`", as_text=True).rows
        floats = link.run(f"SELECT f + 0e0 FROM `{table}` ORDER BY 1").rows if table == "person" else []
        definition = next(iter(link.run(f"SHOW CREATE TABLE `{table}`").rows))[1]
        found[table] = (sorted(map(repr, rows)), list(floats), definition if isinstance(definition, str) else definition.decode())
    return found
