"""Dumps that contain accounts, as statements or as rows of the `mysql` database."""

import pytest

from fauna.catalog.literals import quote_text
from fauna.cli import main
from tests.harness import faunadb
from tests.importing.sources import uri

APP = "CREATE USER `app`@`%` IDENTIFIED BY 'pw';\nGRANT SELECT ON `s`.* TO `app`@`%`;\n"


@pytest.fixture
def target():
    with faunadb.start() as server:
        yield server


@pytest.fixture
def load(target, tmp_path, capsys):
    def run(version, script):
        (tmp_path / "a.sql").write_text(f"-- Server version {version}\nSET sql_mode = '';\n{script}", encoding="utf-8")
        return main(["import", str(tmp_path / "a.sql"), "--uri", uri(target)]), capsys.readouterr().err

    return run


@pytest.mark.parametrize(("version", "credential"), [("11.8.3-MariaDB", ""), ("9.6.0", " IDENTIFIED BY 'other'")])
def test_the_importing_user_is_not_locked_out(target, load, version, credential):
    root = "`root`@`127.0.0.1`"
    code, told = load(version, f"CREATE USER {root}{credential};\nGRANT SELECT ON *.* TO {root};\n{APP}")
    assert code == 0 and "the account root@127.0.0.1" in told
    assert target.query("SELECT CURRENT_USER()") == (("root@%",),)
    assert target.query("SELECT CURRENT_USER()", user="app", password="pw") == (("app@%",),)


def test_a_refused_account_gets_no_grants(target, load):
    code, told = load("9.6.0", "CREATE USER `a`@`%` IDENTIFIED WITH 'ldap';\nGRANT ALL ON *.* TO `a`@`%`;")
    assert code == 0 and "its grants are skipped" in told
    assert target.query("SELECT user FROM mysql.user") == (("root",),)


def test_a_refused_revoke_stops_the_import_and_names_what_remains(load):
    code, told = load("9.6.0", APP + "REVOKE SELECT ON `hr`.* FROM `app`@`%`;")
    assert code == 1 and "accounts that the dump has loaded remain" in told


def test_a_grant_survives_the_recreation_of_its_routine(target, load):
    script = """CREATE DATABASE s; CREATE PROCEDURE s.p() DO 1; USE mysql;
        CREATE TABLE procs_priv (host TEXT, db TEXT, user TEXT, routine_name TEXT, routine_type TEXT, proc_priv TEXT);
        INSERT INTO procs_priv VALUES ('%', 's', 'app', 'p', 'PROCEDURE', 'Execute');
        USE s; DROP PROCEDURE IF EXISTS p; CREATE PROCEDURE p() SELECT 7;"""
    assert load("8.4.2", APP + script)[0] == 0
    assert target.query("CALL s.p()", user="app", password="pw") == ((7,),)


@pytest.mark.parametrize("blob", [quote_text, lambda text: f"0x{text.encode().hex()}"], ids=["quoted", "hexadecimal"])
def test_a_routine_row_keeps_the_default_collation_of_its_source(target, load, blob):
    body = "return concat(x = 'ss',\n cast(x as char charset utf8mb4) = \"ss\", '(\\\\é')"
    row = (
        f"'s','f','FUNCTION','f','SQL','CONTAINS_SQL','YES','DEFINER',{blob('x varchar(9) charset utf8mb4')},'text',{blob(body)},"
        "'root@localhost','2025-01-01','2025-01-01','','','utf8mb4','utf8mb4_general_ci','utf8mb4_uca1400_ai_ci','','NONE'"
    )
    assert load("11.8.3-MariaDB", f"USE mysql; INSERT INTO `proc` VALUES\n({row}); CREATE DATABASE s;")[0] == 0
    assert target.query("SELECT s.f('ß')") == (("11(\\é",),)


def test_an_account_arrives_without_its_mysql_roles(target, load):
    script = (
        "CREATE USER `a`@`%` IDENTIFIED BY 'pw' DEFAULT ROLE `r`@`%` REQUIRE NONE; GRANT SELECT, DROP ROLE ON *.* TO `a`@`%`;"
    )
    code, told = load("9.6.0", script)
    assert code == 0 and "DEFAULT ROLE `r`" in told and "DROP ROLE" in told
    assert target.query("SELECT COUNT(*) FROM mysql.user", user="a", password="pw") == ((2,),)
