"""FROM_UNIXTIME of a DOUBLE or a text shows a fraction only if there is one.  The values are MariaDB's."""

from __future__ import annotations

from fauna.session.session import Session
from tests.unit.session.conftest import rows


def test_a_zero_fraction_is_not_shown(session: Session) -> None:
    session.execute("SET time_zone = '+00:00'", inline=False)
    found = rows(session, "SELECT FROM_UNIXTIME(1e0), FROM_UNIXTIME(CONCAT(1)), FROM_UNIXTIME(1.5e0)")
    assert found == [("1970-01-01 00:00:01", "1970-01-01 00:00:01", "1970-01-01 00:00:01.500000")]
