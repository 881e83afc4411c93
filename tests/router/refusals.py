"""The check that a refusal reveals no hidden value."""

from __future__ import annotations

import pymysql
import pytest

from tests.harness.statements import run


def errno(connection: pymysql.Connection, *statements: str) -> int:
    """Return the error of the last statement, whose message must not quote a hidden value."""
    if statements[:-1]:
        run(connection, *statements[:-1])
    with pytest.raises(pymysql.MySQLError) as refused:
        run(connection, statements[-1])
    assert "HIDDEN" not in str(refused.value) and "BOB" not in str(refused.value)
    return int(refused.value.args[0])
