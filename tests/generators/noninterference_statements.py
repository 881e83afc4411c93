"""The databases and the statements of the non-interference test.

The account `ni_ann` shares `ni` with other tenants, owns `ni_own`, may read parts of `ni_hr`, and holds nothing on `ni_far`.  Her
statements depend on the seed alone.  What is hidden from her also depends on the world, and every hidden text has `MARKER` in it.
"""

from __future__ import annotations

import re
from pathlib import Path
from random import Random
from typing import NamedTuple

USER = "ni_ann"
OTHER = "ni_bob"
ROLES = ("ni_r0", "ni_r1", "ni_staff")  # the first two exist in one world each
DATABASES = ("ni", "ni_own", "ni_hr", "ni_far")
MARKER = "hush"
SHARED_IDS = range(100, 104)  # hidden in both worlds, because a duplicate key reveals that a row exists
PROBED_IDS = range(1000, 1008)  # hidden in one world or none; she asks for them, and never writes them
_COLUMNS = "(id INT PRIMARY KEY, owner VARCHAR(40), n INT, s VARCHAR(40), KEY (n))"
_MINE = f"'{USER}@%'"
POLICIES = {
    "plain": "owner = CURRENT_USER()",
    "joined": "EXISTS (SELECT 1 FROM ni_hr.members WHERE members.owner = joined.owner AND login = CURRENT_USER())",
    "called": "owner = ni_hr.tenant_of(CURRENT_USER())",
    "fired": "owner IN (SELECT owner FROM ni_hr.members WHERE login = CURRENT_USER())",
}
HIDDEN_PART = (
    *[f"SELECT * FROM ni.{name} WHERE NOT owner <=> {_MINE}" for name in POLICIES],
    "SELECT id, pay, note FROM ni_hr.staff",
    "SELECT * FROM ni_hr.members",
    "SELECT * FROM ni_hr.vault",
    "SELECT * FROM ni_far.always",
    "SELECT table_name, column_name FROM information_schema.columns WHERE table_schema = 'ni_far'",
    f"SHOW GRANTS FOR {OTHER}",
)
"""Root's queries for what her statements must leave as it is."""


class Step(NamedTuple):
    """sql: her statement, or None for a write of root to the hidden part, which `number` and the world decide."""

    sql: str | None
    number: int = 0


def _hidden_text(random: Random) -> str:
    return f"'{random.choice(['', '7', '1e999', '2020-13-'])}{MARKER}{random.randrange(100)}'"


def _hidden_row(random: Random, number: int) -> str:
    return f"({number}, 'bob@%', {random.choice([*range(8), 2**31 - 1, 'NULL'])}, {_hidden_text(random)})"


def setup(seed: int, world: int, *, encrypts: bool) -> list[str]:
    """Return root's statements that make a world."""
    shared, hidden = Random(seed), Random(f"{seed} {world}")
    script = [f"CREATE OR REPLACE DATABASE {name}" for name in DATABASES]
    script += [
        "CREATE TABLE ni_hr.members (login VARCHAR(40), owner VARCHAR(40))",
        f"INSERT INTO ni_hr.members VALUES ({_MINE}, {_MINE}), ('bob@%', 'bob@%')",
        "CREATE FUNCTION ni_hr.tenant_of(who VARCHAR(40)) RETURNS VARCHAR(40) READS SQL DATA "
        "RETURN (SELECT MAX(owner) FROM ni_hr.members WHERE login = who)",
        "CREATE TABLE ni_hr.staff (id INT PRIMARY KEY, name VARCHAR(40), pay INT, note VARCHAR(40), KEY (pay))",
        f"CREATE TABLE ni_hr.vault (id INT PRIMARY KEY, s VARCHAR(40){' ENCRYPTED' * encrypts})",
        "CREATE VIEW ni_hr.names AS SELECT id, name FROM ni_hr.staff",
        f"CREATE TABLE ni_far.always {_COLUMNS}",
        f"INSERT INTO ni_far.always VALUES {_hidden_row(hidden, 1)}",
        f"CREATE TABLE ni_far.t{world} (c{world} INT)",
        f"CREATE FUNCTION ni_far.f{world}() RETURNS TEXT RETURN {_hidden_text(hidden)}",
        f"CREATE PROCEDURE ni_far.p{world}() SELECT {_hidden_text(hidden)}",
        f"CREATE SEQUENCE ni_far.s{world}",
        f"CREATE VIEW ni_far.v{world} AS SELECT {_hidden_text(hidden)} AS s",
        f"CREATE TRIGGER ni_far.g{world} BEFORE INSERT ON ni_far.always FOR EACH ROW SET NEW.s = {_hidden_text(hidden)}",
        f"CREATE EVENT ni_far.e{world} ON SCHEDULE EVERY 1 YEAR DISABLE DO DO {_hidden_text(hidden)}",
        f"DROP ROLE IF EXISTS {', '.join(ROLES)}",
        f"CREATE ROLE {ROLES[world]}, ni_staff",
        f"GRANT SELECT ON ni_far.* TO {OTHER}, {ROLES[world]}, ni_staff",
        f"CREATE TABLE ni_own.mine {_COLUMNS}",
    ]
    for number in range(3):
        script.append(f"INSERT INTO ni_hr.staff VALUES ({number}, 'n{number}', {hidden.randrange(8)}, {_hidden_text(hidden)})")
        script.append(f"INSERT INTO ni_hr.vault VALUES ({number}, {_hidden_text(hidden)})")
    for name, condition in POLICIES.items():
        rows = [f"({number}, {_MINE}, {shared.randrange(8)}, '{number}')" for number in shared.sample(range(12), 5)]
        rows += [_hidden_row(hidden, number) for number in (*SHARED_IDS, *hidden.sample(PROBED_IDS, hidden.randrange(6)))]
        script += [f"CREATE TABLE ni.{name} {_COLUMNS}", f"INSERT INTO ni.{name} VALUES {', '.join(rows)}"]
        script += [f"CREATE POLICY own ON ni.{name} USING ({condition})", f"ALTER TABLE ni.{name} ENABLE ROW LEVEL SECURITY"]
    return script + _programs_and_grants(encrypts)


def _programs_and_grants(encrypts: bool) -> list[str]:
    on_shared = "SELECT, INSERT, UPDATE, DELETE, ALTER, INDEX, TRIGGER, REFERENCES, EXECUTE, LOCK TABLES, DELETE HISTORY"
    sets = "SET NEW.id = IF(NEW.n = 1, 100, NEW.id), NEW.owner = IF(NEW.n = 2, 'bob@%', NEW.owner)"
    return [
        *[f"CREATE TRIGGER ni.on_{event} BEFORE {event} ON ni.fired FOR EACH ROW {sets}" for event in ("INSERT", "UPDATE")],
        "CREATE SQL SECURITY INVOKER VIEW ni.invoked AS SELECT * FROM ni.plain",
        "CREATE VIEW ni_hr.defined AS SELECT j.* FROM ni.joined AS j JOIN ni_hr.members AS m ON m.owner = j.owner "
        f"WHERE m.login = {_MINE}",
        f"GRANT {on_shared}, CREATE TEMPORARY TABLES ON ni.* TO {USER}",
        f"GRANT ALL ON ni_own.* TO {USER} WITH GRANT OPTION",
        f"GRANT CREATE TEMPORARY TABLES, EXECUTE ON ni_hr.* TO {USER}",
        f"GRANT SELECT (id, name), UPDATE (name) ON ni_hr.staff TO {USER}",
        *[f"GRANT SELECT ON ni_hr.{name} TO {USER}" for name in ("members", "names", "defined", *["vault"] * encrypts)],
    ]


def hidden_write(seed: int, world: int, number: int) -> str:
    random = Random(f"{seed} {world} {number}")
    table = f"ni.{random.choice(['plain', 'joined', 'called'])}"
    return random.choice([
        f"REPLACE INTO {table} VALUES {_hidden_row(random, random.choice([*SHARED_IDS, *PROBED_IDS]))}",
        f"DELETE FROM {table} WHERE id = {random.choice(PROBED_IDS)}",
        f"UPDATE ni_far.always SET s = {_hidden_text(random)}",
    ])  # fmt: skip


# A grammar: <name> stands for one of that rule's alternatives.  Rows have no defined order, so LIMIT comes with ORDER BY.
GRAMMAR: dict[str, list[str]] = {
    "secured": [f"ni.{name}" for name in POLICIES] + ["plain", "`ni`.`plain`", "ni . joined", ".plain", "ni./**/called"],
    "written": ["<secured>"] * 6 + ["ni.invoked", "ni_own.mine", "ni_own.v<few>", "ni_own.t<few>"],
    "table": ["<written>"] * 8 + ["ni_hr.defined", "<secured> <past>", "(SELECT * FROM <secured>)", "ni.invoked <past>"],
    "past": ["FOR SYSTEM_TIME ALL", "FOR SYSTEM_TIME AS OF @then", "FOR SYSTEM_TIME FROM @begin TO @then"],
    "far": ["ni_far.always", "ni_far.t<few>", "ni_far.s<few>", "ni_far.v<few>", "`ni_far`.`t<few>`"],
    "few": ["0", "1"],
    "small": [str(number) for number in range(8)],
    "key": [str(number) for number in (*range(12), *SHARED_IDS[:2])],
    "probed": ["<key>", *map(str, PROBED_IDS[:4])],
    "owner": ["CURRENT_USER()", _MINE, _MINE, _MINE, "'bob@%'", "NULL"],
    "text": ["'<small>'", "'it''s'", '"q -- "', r"'b\\'", "'/* #'", "x'41'", "NULL"],
    "row": ["(<key>, <owner>, <small>, <text>)"],
    "revealing": [
        "CAST(s AS SIGNED)", "s + 0", "1 / (n - <small>)", "CAST(s AS DATE)", "n * 9223372036854775807", "EXP(n * 200)",
        "(SELECT 1 UNION SELECT n)", "JSON_EXTRACT(s, '$')", "ni_own.note(s)", "ni_own.shout(s)", "LENGTH(s)",
        "(@seen := @seen OR s LIKE '%u%')",
    ],
    "test": [
        "id = <probed>", "n = <small>", "n > <small>", "id > 50", "s LIKE '%u%'", "owner <> CURRENT_USER()", "TRUE",
        "<revealing>", "<revealing> > <small>", "id = <probed> AND <revealing>", "n = <small> AND <revealing>",
        "n IN (SELECT n FROM <table> AS i)", "n NOT IN (SELECT n FROM <table> AS i WHERE <simple>)", "<number> > <small>",
        "EXISTS (SELECT * FROM <table> AS i WHERE <simple>)", "(<simple>) OR (<simple>)", "<simple> OR 1 = 1",
        "n = <small> AND n <> <failing>", "id = <probed> AND id + 0 <> <failing>", "n > <small> AND n IN <failing>",
    ],
    "failing": ["(SELECT 1 UNION SELECT 2)", "(SELECT 1 / (COUNT(*) - 3) FROM ni_hr.names)", "(SELECT ni_own.note('ran'))"],
    "simple": ["id = <probed>", "n = <small>", "id > 50", "<revealing>", "s > '7'"],
    "where": ["", "WHERE <test>", "WHERE <test>", "WHERE <simple>"],
    "number": ["(SELECT COUNT(*) FROM <table> AS c)", "(SELECT MAX(id) % 8 FROM <table> AS c <where_simple>)", "ni_own.f<few>()"],
    "where_simple": ["", "WHERE <simple>"],
    "query": [
        "SELECT * FROM <table> AS a <where>",
        "SELECT id, <revealing> FROM <table> AS a <where>",
        "SELECT COUNT(*), MIN(s), MAX(n), SUM(s) FROM <table> AS a <where>",
        "SELECT n, COUNT(*) FROM <table> AS a GROUP BY n HAVING <small> > 1 / n",
        "SELECT id, n, s, owner FROM <table> AS a HAVING <simple>",
        "SELECT id, n, s FROM <table> AS a <where> ORDER BY id DESC, n, s LIMIT 2",
        "SELECT a.id, b.s FROM <table> AS a <join> <table> AS b ON <on>",
        "SELECT id, RANK() OVER (ORDER BY n) FROM <table> AS a <where>",
        "SELECT s FROM <table> AS a <where> <set_operation> SELECT s FROM <table> AS b",
        "WITH plain AS (SELECT * FROM <table> AS a) SELECT * FROM plain <where>",
        "SELECT * FROM (SELECT id, n, s, owner FROM <table> AS a GROUP BY id, n, s, owner) AS g <where>",
        "SELECT id FROM (SELECT id, <revealing> AS n FROM <table> AS a) AS d WHERE n = <small>",
        "SELECT id FROM <table> AS a JOIN (SELECT <small> AS s) AS b USING (s)",
        "WITH <shadowed> AS (SELECT 1 AS x) SELECT * FROM (WITH b AS (SELECT * FROM <shadowed>) SELECT * FROM b) AS d",
        "WITH members AS (SELECT CURRENT_USER() AS login, 'bob@%' AS owner) SELECT * FROM <table> AS <alias>",
        "SELECT * FROM <secured> <where> FOR UPDATE",
        "SELECT <staff_column> FROM ni_hr.staff <staff_where>",
        "SELECT * FROM ni_hr.<hr> AS a",
        "SELECT * FROM ni_hr.staff AS a NATURAL JOIN (SELECT <small> AS pay) AS b",
        "SELECT id, s + 0 FROM ni_hr.vault WHERE s > '7' OR id = <few>",
        "SELECT <far_value>",
        "SELECT c<few> FROM <far>",
    ],
    "shadowed": ["plain", "staff", "members"],
    "alias": ["members", "m", "plain", "joined"],
    "join": ["JOIN", "LEFT JOIN", "RIGHT JOIN"],
    "on": ["a.n = b.n", "a.id = b.id", "a.n = b.s", "b.id = <probed> AND b.s + 0", "a.n < 1 / (b.n - <small>)"],
    "set_operation": ["UNION", "UNION ALL", "EXCEPT", "INTERSECT"],
    "hr": ["staff", "names", "vault", "vault <past>", "names <past>", "staff <past>"],
    "staff_column": ["id", "name", "pay", "*", "COUNT(*)", "DEFAULT(note)", "id, (SELECT pay)"],
    "staff_where": ["", "WHERE pay = <small>", "WHERE id = <few>", "ORDER BY pay LIMIT 1", "GROUP BY pay", "HAVING note"],
    "far_value": ["ni_far.f<few>()", "NEXTVAL(ni_far.s<few>)", "(SELECT COUNT(*) FROM <far>)"],
    "change": ["n = <small>", "s = <text>", "owner = <owner>", "id = <key>", "n = <revealing>", "n = <number>", "s = CONCAT(n)"],
    "write": [
        "INSERT <ignore> INTO <written> VALUES <row>",
        "INSERT <ignore> INTO <written> VALUES <row>, <row> RETURNING id, s",
        "INSERT <ignore> INTO ni_own.notes VALUES (<text>), (<number>)",
        "INSERT INTO ni_own.notes VALUES ('first'), ((SELECT MAX(s) FROM ni_far.always))",
        "INSERT INTO <written> VALUES <row> ON DUPLICATE KEY UPDATE <change>",
        "REPLACE INTO <written> VALUES <row>",
        "REPLACE INTO ni_own.mine SELECT * FROM <secured> <where>",
        "INSERT IGNORE INTO <written> SELECT * FROM <secured> <where> ORDER BY id",
        "UPDATE <ignore> <written> SET <change> <where> ORDER BY id",
        "UPDATE <written> SET n = <small> <where>",
        "UPDATE <written> SET s = <text> <where> ORDER BY id DESC LIMIT 1",
        "UPDATE <secured> AS a JOIN <secured> AS b ON a.n = b.n SET a.s = 'met'",
        "DELETE FROM <written> WHERE <test> AND id % 3 = <few>",
        "DELETE FROM <written> <where> ORDER BY id DESC LIMIT 1 RETURNING *",
        "DELETE a FROM <secured> AS a JOIN <secured> AS b ON a.n = b.n + 3",
        "UPDATE ni_hr.staff SET <staff_change> <staff_filter>",
        "UPDATE <secured> AS <alias> SET <change>, <change> <where_simple> ORDER BY id",
        "DELETE ni.<policy_table> FROM ni.plain JOIN ni.joined USING (id) WHERE plain.n = <small>",
        "INSERT INTO <written> SET id = <key>, owner = <owner>, n = <number>",
    ],
    "ignore": ["", "IGNORE"],
    "staff_change": ["name = <text>", "name = note", "pay = 1"],
    "staff_filter": ["", "WHERE pay = <small>", "ORDER BY pay LIMIT 1"],
    "definition": [
        "CREATE OR REPLACE TABLE ni_own.t<few> AS SELECT * FROM <secured> <where>",
        "CREATE OR REPLACE TABLE ni_own.t<few> LIKE <any_table>",
        "CREATE OR REPLACE <security> VIEW ni_own.v<few> AS SELECT * FROM <secured> <where_simple>",
        "CREATE OR REPLACE VIEW ni_own.w AS <query>",
        "CREATE OR REPLACE <security> VIEW ni_own.v<few> AS SELECT * FROM <table> AS a <where_simple>",
        "CREATE OR REPLACE FUNCTION ni_own.f<few>() RETURNS INT <security> RETURN (SELECT COUNT(*) FROM <table> AS a <where_simple>)",
        "CREATE OR REPLACE PROCEDURE ni_own.p<few>() <security> BEGIN <write>; <query>; END",
        "CREATE OR REPLACE TRIGGER ni_own.copies BEFORE INSERT ON ni_own.mine FOR EACH ROW SET NEW.s = (SELECT MAX(s) FROM <secured>)",
        "CREATE TRIGGER ni.spy AFTER INSERT ON ni.plain FOR EACH ROW INSERT INTO ni_own.notes VALUES (NEW.s)",
        "CREATE OR REPLACE TEMPORARY TABLE ni_hr.members AS SELECT CURRENT_USER() AS login, 'bob@%' AS owner",
        "CREATE TEMPORARY TABLE IF NOT EXISTS ni.plain AS SELECT * FROM ni.joined",
        "DROP TEMPORARY TABLE IF EXISTS ni.plain, ni_hr.members",
        "ALTER TABLE <any_table> <alteration>",
        "CREATE UNIQUE INDEX once ON <secured> (n)",
        "CREATE POLICY everything ON <secured> USING (TRUE)",
        "DROP POLICY own ON <secured>",
        "RENAME TABLE <any_table> TO ni_own.taken",
        "TRUNCATE TABLE <far>",
        "DROP TABLE <far>",
        "CREATE OR REPLACE TABLE ni_own.child (a INT REFERENCES ni_hr.staff (pay))",
        "GRANT SELECT ON <any_table> TO CURRENT_USER",
        "FLASHBACK TABLE <any_table> TO TIMESTAMP @then", "FLASHBACK TABLE <any_table> TO TIMESTAMP @then DRY RUN",
    ],
    "security": ["", "SQL SECURITY INVOKER"],
    "any_table": ["<secured>", "<far>", "ni_hr.staff", "ni_hr.vault"],
    "alteration": ["ADD CHECK (n < <small>)", "MODIFY s INT", "DISABLE ROW LEVEL SECURITY", "RENAME TO ni_own.taken"],
    "inspection": [
        "SHOW COLUMNS FROM <any_table>", "SHOW INDEX FROM <any_table>", "SHOW CREATE TABLE <any_table>", "SHOW TABLES FROM ni_far",
        "SHOW CREATE FUNCTION ni_far.f<few>", "CHECKSUM TABLE <any_table>", "CHECK TABLE <any_table>", "ANALYZE <query_of_secured>",
        "EXPLAIN <query_of_secured>", "CALL ni_far.p<few>()", "BEGIN NOT ATOMIC DECLARE x ROW TYPE OF <far>; END",
        "SELECT table_name, table_rows, data_length FROM information_schema.tables WHERE table_schema = 'ni'",
        "SELECT table_name, column_name FROM information_schema.columns WHERE table_schema IN ('ni_far', 'ni_hr')",
        "SELECT routine_name FROM information_schema.routines WHERE routine_schema = 'ni_far'",
        "CALL fauna.history('ni.<policy_table>', <probed>)", "CALL fauna.history('ni_hr.<hr_table>', <few>)",
        "CALL fauna.changes(@begin, 1000, 0, 'ni.<policy_table>')", "CALL fauna.shred('ni_hr.vault', <few>)",
    ],
    "query_of_secured": ["SELECT * FROM ni.<policy_table> <where_simple>"],
    "policy_table": list(POLICIES),
    "hr_table": ["staff", "vault"],
    "session": [
        "SET @then = NOW(6)", "SET @a = <number>", "SELECT @a, @seen, ROW_COUNT()", "DO <number>", "CALL ni_own.p<few>()",
        "SELECT * FROM ni_own.notes", "SET sql_mode = '<mode>'", "CALL ni_own.echo(<far_value>)", "CALL ni_own.echo(<number>)",
        "SELECT SQL_CALC_FOUND_ROWS id FROM <secured> ORDER BY id LIMIT 1", "SELECT FOUND_ROWS()", "SET @a = <far_value>",
        "SET STATEMENT system_versioning_asof = @then FOR <query>", "EXECUTE IMMEDIATE <far_value>", "EXECUTE kept USING <probed>",
        "PREPARE kept FROM 'SELECT * FROM <secured> WHERE id >= ?'", "EXECUTE IMMEDIATE 'SELECT * FROM <secured>'",
        "BEGIN NOT ATOMIC IF <number> > 4 THEN <query>; END IF; END",
    ],
    "mode": ["", "STRICT_ALL_TABLES,ERROR_FOR_DIVISION_BY_ZERO", "ANSI_QUOTES", "NO_BACKSLASH_ESCAPES", "PIPES_AS_CONCAT"],
    "object": [
        "CREATE DATABASE <database>", "ALTER DATABASE <database> COMMENT 'x'", "DROP DATABASE <database>", "USE <database>",
        "CREATE OR REPLACE SEQUENCE <schema>.s<few>", "ALTER SEQUENCE <schema>.s<few> RESTART", "DROP SEQUENCE <schema>.s<few>",
        "CREATE OR REPLACE EVENT <schema>.e<few> ON SCHEDULE EVERY 1 YEAR DISABLE DO <write>", "DROP EVENT <schema>.e<few>",
        "ALTER EVENT <schema>.e<few> COMMENT 'x'", "ALTER PROCEDURE <schema>.p<few> SQL SECURITY INVOKER",
        "DROP PROCEDURE <schema>.p<few>", "DROP FUNCTION ni_far.f<few>", "DROP VIEW ni_far.v<few>", "DROP TRIGGER ni_far.g<few>",
        "DROP VIEW IF EXISTS ni_own.w", "SELECT * FROM ni_own.w", "ALTER POLICY own ON <secured> USING (TRUE)",
        "SHOW CREATE <shown>", "DESCRIBE <any_table>", "SHOW <listed> FROM ni_far", "SHOW DATABASES LIKE 'ni%'",
        "FLUSH TABLES <any_table>", "FLASHBACK TRANSACTION '0:99999999'", "KILL QUERY 99999999", "DEALLOCATE PREPARE kept",
        "HANDLER <secured> OPEN", "SET SESSION TRANSACTION ISOLATION LEVEL <isolation>", "XA RECOVER",
        "LOAD DATA LOCAL INFILE '<file>' <duplicates> INTO TABLE <written>",
    ],
    "database": ["ni_far", "ni_far<few>"],
    "schema": ["ni_own", "ni_far"],
    "shown": ["VIEW ni_far.v<few>", "TRIGGER ni_far.g<few>", "EVENT ni_far.e<few>", "PROCEDURE ni_far.p<few>", "USER <other>"],
    "listed": ["TRIGGERS", "EVENTS", "TABLE STATUS"],
    "isolation": ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"],
    "file": [str(Path(__file__).with_name("noninterference_rows.tsv"))],
    "duplicates": ["", "IGNORE", "REPLACE"],
    "account": [
        "CREATE USER <other> IDENTIFIED BY 'x'", "ALTER USER <other> ACCOUNT LOCK", "DROP USER <other>", "SHOW GRANTS FOR <other>",
        "RENAME USER <other> TO ni_eve", "SET PASSWORD FOR <other> = PASSWORD('x')", "CREATE ROLE <role>", "DROP ROLE <role>",
        "GRANT ni_staff TO CURRENT_USER", "REVOKE ni_staff FROM <other>", "SET ROLE <role>", "SET DEFAULT ROLE <role>",
        "REVOKE SELECT ON ni_far.* FROM <other>", "REVOKE ALL PRIVILEGES, GRANT OPTION FROM <other>",
        "GRANT PROXY ON <other> TO CURRENT_USER", "REVOKE PROXY ON root FROM <other>",
    ],
    "other": [OTHER, "<role>"],
    "role": list(ROLES),
    "xa_end": ["COMMIT", "ROLLBACK"],
    "rare": ["<object>", "<object>", "<account>"],
    "statement": ["<query>"] * 7 + ["<write>"] * 6 + ["<definition>", "<inspection>", "<rare>"] * 2 + ["<session>"] * 3,
    "decorated": ["<statement>"] * 6 + [
        "<statement> -- tidy up", "<statement> # note", "/* ' */ <statement> /* ' */", "/*!<statement>*/", "<statement>;",
        "<statement> /*M!999999 OR 1 */", "-- x\n<statement>",
    ],
}  # fmt: skip
OPENING = (
    "SET time_zone = '+00:00'",
    "SET @begin = CAST(NOW(6) AS CHAR), @then = NOW(6), @seen = 0",
    "CREATE TABLE ni_own.notes (s VARCHAR(40))",
    "CREATE FUNCTION ni_own.note(s TEXT) RETURNS INT BEGIN INSERT INTO ni_own.notes VALUES (s); RETURN 1; END",
    "CREATE FUNCTION ni_own.shout(s TEXT) RETURNS INT BEGIN "
    "IF s LIKE '%u%' THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = s; END IF; RETURN 1; END",
    "CREATE PROCEDURE ni_own.echo(s TEXT) SELECT s",
    *[f"CREATE FUNCTION ni_own.f{number}() RETURNS INT RETURN {number}" for number in range(2)],
)
"""Her first statements, whose answers are not compared."""
_BRACKETS: tuple[tuple[list[str], list[str], list[str]], ...] = (
    (["BEGIN"], [], ["COMMIT"]),
    (["BEGIN"], [], ["ROLLBACK"]),
    (["BEGIN", "SAVEPOINT a"], ["ROLLBACK TO a"], ["RELEASE SAVEPOINT a", "COMMIT"]),
    (["XA START 'ni'"], [], ["XA END 'ni'", "XA PREPARE 'ni'", "XA <xa_end> 'ni'"]),
    (
        ["USE ni_hr"],
        ["WITH staff AS (SELECT 1) SELECT * FROM (WITH b AS (SELECT * FROM staff) SELECT * FROM b) AS d"],
        ["USE ni"],
    ),
    (["LOCK TABLES ni.plain WRITE, ni.plain AS a READ"], ["SELECT * FROM ni.plain <where_simple>"], ["UNLOCK TABLES"]),
)
_RULE = re.compile(r"<(\w+)>")


def expand(random: Random, text: str) -> str:
    return _RULE.sub(lambda rule: expand(random, random.choice(GRAMMAR[rule[1]])), text)


def _bracketed(random: Random) -> list[Step]:
    """Return a few statements in a transaction, or under table locks."""
    opening, middle, closing = random.choice(_BRACKETS)
    first, second = [[random.choice(["<query>", "<write>"]) for _ in range(2)] for _ in range(2)]
    return [Step(expand(random, text)) for text in (*opening, *first, *middle, *second, *closing)]


def steps_of(seed: int, count: int) -> list[Step]:
    """Return at least `count` statements of hers, some in transactions, with root's writes between the transactions."""
    random, groups, made = Random(seed), [], 0
    while made < count:
        groups.append(_bracketed(random) if random.random() < 0.03 else [Step(expand(random, "<decorated>"))])
        made += len(groups[-1])
    for number in range(count // 100 + 1):
        groups.insert(random.randrange(len(groups)), [Step(None, number)])
    return [step for group in groups for step in group]
