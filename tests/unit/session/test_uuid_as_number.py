"""Functions that need a number or a date refuse a UUID or an address, with MariaDB's error number."""

import pytest

from fauna.errors import SqlError
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on


@pytest.mark.parametrize("call", ["SUM(u)", "ABS(i)", "CAST(i AS SIGNED)", "u & 1", "-u", "YEAR(u)"])
def test_the_conversion_is_refused(session, call):
    run_on(session, "CREATE DATABASE ids")
    run_on(session, "CREATE TABLE ids.t (u UUID, i INET4)")
    with pytest.raises(SqlError) as raised:
        rows(session, f"SELECT {call} FROM ids.t")
    assert raised.value.errno == 4079
