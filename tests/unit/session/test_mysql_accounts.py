"""Account features that MySQL 8 has and MariaDB lacks."""

from __future__ import annotations

import pytest
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key

from fauna.access.acl import Name
from fauna.access.privileges import GrantedPrivileges
from fauna.errors import SqlError
from fauna.session.session import Session
from fauna.wire.auth import Authenticator
from tests.unit.session.conftest import Open, rows
from tests.unit.session.running import run_on


def refused(session: Session, text: str) -> int:
    with pytest.raises(SqlError) as problem:
        run_on(session, text)
    return problem.value.errno


def test_a_default_role_is_granted_to_who_is_made_with_it(session: Session) -> None:
    run_on(session, "CREATE ROLE readers")
    run_on(session, "CREATE USER ann IDENTIFIED BY 'x' DEFAULT ROLE readers REQUIRE SSL")
    granted = [line for (line,) in rows(session, "SHOW GRANTS FOR ann")]
    assert granted[0] == "GRANT `readers` TO `ann`@`%`" and granted[-1] == "SET DEFAULT ROLE `readers` FOR `ann`@`%`"
    run_on(session, "ALTER USER ann DEFAULT ROLE NONE")
    assert not any("DEFAULT" in str(line) for (line,) in rows(session, "SHOW GRANTS FOR ann"))
    run_on(session, "CREATE USER bob IDENTIFIED BY 'x'")
    assert refused(session, "ALTER USER bob DEFAULT ROLE readers") == 1959
    assert refused(session, "CREATE USER cat DEFAULT ROLE nobody") == 1959
    assert refused(session, "CREATE USER cat DEFAULT ROLE readers, writers") == 1235


def test_attributes_are_merged(session: Session) -> None:
    run_on(session, "CREATE USER ann IDENTIFIED BY 'x' COMMENT 'the */ first'")
    run_on(session, """ALTER USER ann ATTRIBUTE '{"team": "shop", "gone": null}'""")
    ((shown,),) = rows(session, "SHOW CREATE USER ann")
    assert '"comment": "the *\\/ first", "team": "shop"}' in str(shown) and str(shown).count("*/") == 2
    run_on(session, "DROP USER ann")
    run_on(session, str(shown))
    assert rows(session, "SHOW CREATE USER ann") == [(shown,)]
    assert refused(session, "ALTER USER ann ATTRIBUTE '[1]'") == refused(session, "CREATE USER bob ATTRIBUTE 'x'") == 3982


def test_who_must_know_his_password_to_change_it(open_session: Open) -> None:
    root, ann = open_session(), open_session()
    run_on(root, "CREATE USER ann IDENTIFIED BY 'old' PASSWORD REQUIRE CURRENT")
    ann.security.account = Name("ann", "%")
    ann.security.granted_privileges = GrantedPrivileges(())
    assert refused(ann, "SET PASSWORD = PASSWORD('new')") == 3892
    assert refused(ann, "ALTER USER CURRENT_USER() IDENTIFIED BY 'new' REPLACE 'wrong'") == 3891
    run_on(ann, "ALTER USER CURRENT_USER() IDENTIFIED BY 'new' REPLACE 'old'")
    run_on(ann, "SET PASSWORD = PASSWORD('newer') REPLACE 'new'")
    assert refused(root, "ALTER USER ann IDENTIFIED BY 'x' REPLACE 'newer'") == 3893
    run_on(root, "ALTER USER ann IDENTIFIED BY 'x'")


def let_in(session: Session, user: str, *passwords: str) -> list[str]:
    """Return the plaintext passwords that the account accepts."""
    node = session.instance
    authenticator = Authenticator(
        node.accounts.find, generate_private_key(65537, 2048), "caching_sha2_password", node.accounts.known
    )
    return [each for each in passwords if authenticator.verify_clear(user, "localhost", each)]


def test_two_passwords(open_session: Open) -> None:
    """MySQL's RETAIN CURRENT PASSWORD and DISCARD OLD PASSWORD."""
    root, ann = open_session(), open_session()
    run_on(root, "CREATE USER ann IDENTIFIED BY 'one'")
    run_on(root, "ALTER USER ann IDENTIFIED BY 'two' RETAIN CURRENT PASSWORD")
    assert let_in(root, "ann", "one", "two", "three", "") == ["one", "two"]
    run_on(root, "ALTER USER ann IDENTIFIED BY 'three'")
    assert let_in(root, "ann", "one", "two", "three") == ["one", "three"]
    run_on(root, "SET PASSWORD FOR ann = 'four' RETAIN CURRENT PASSWORD")
    assert let_in(root, "ann", "one", "two", "three", "four") == ["three", "four"]
    run_on(root, "ALTER USER ann DISCARD OLD PASSWORD")
    assert let_in(root, "ann", "three", "four") == ["four"]
    ann.security.account = Name("ann", "%")
    ann.security.granted_privileges = GrantedPrivileges(())
    for text in ("ALTER USER ann IDENTIFIED BY 'x' RETAIN CURRENT PASSWORD", "ALTER USER ann DISCARD OLD PASSWORD"):
        assert refused(ann, text) == 1227
    other = "ALTER USER ann IDENTIFIED VIA mysql_native_password USING PASSWORD('x') RETAIN CURRENT PASSWORD"
    assert refused(root, other) == 3894
    run_on(root, "CREATE USER bob")
    assert refused(root, "ALTER USER bob IDENTIFIED BY 'x' RETAIN CURRENT PASSWORD") == 3878
    assert refused(root, "CREATE USER cid IDENTIFIED BY 'x' AND IDENTIFIED BY 'y'") == 1235


def test_a_password_replaced_in_its_row_lets_in_until_the_privileges_are_flushed(session: Session) -> None:
    run_on(session, "CREATE USER ann IDENTIFIED BY 'old'")
    run_on(session, "GRANT SELECT ON d.* TO ann")
    way = "'$.plugin', 'mysql_native_password', '$.authentication_string', PASSWORD('new')"
    run_on(session, f"UPDATE mysql.global_priv SET priv = JSON_SET(priv, {way}) WHERE User = 'ann'")
    assert let_in(session, "ann", "old", "new") == ["old", "new"]
    run_on(session, "FLUSH PRIVILEGES")
    assert let_in(session, "ann", "old", "new") == ["new"]
    assert len(rows(session, "SHOW GRANTS FOR ann")) == 2
    socket = "'$.authentication_string', 'invalid', '$.auth_or', JSON_ARRAY(JSON_OBJECT('plugin', 'unix_socket'))"
    assert refused(session, f"UPDATE mysql.global_priv SET priv = JSON_SET(priv, {socket})") == 1524
    assert refused(session, "UPDATE mysql.global_priv SET priv = 'x'") == 4025
    assert refused(session, "UPDATE mysql.global_priv SET priv = NULL") == 1048
    assert refused(session, "UPDATE mysql.global_priv SET x = 1") == 1054
