"""A failed COM_STMT_PREPARE is the last statement for SHOW ERRORS and ROW_COUNT()."""

import pytest

from fauna.errors import SqlError
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on


def test_it_replaces_the_diagnostics(session):
    run_on(session, "DO 1/0")
    with pytest.raises(SqlError):
        session.prepare("SELECT nothing")
    assert rows(session, "SELECT ROW_COUNT()") == [(-1,)]
    assert [row[:2] for row in rows(session, "SHOW WARNINGS")] == [("Error", 1054)]
