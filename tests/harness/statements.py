"""Helpers that run statements on a PyMySQL connection."""

from __future__ import annotations

from typing import Any

import pymysql
import pytest


def run(client: pymysql.Connection, *statements: str) -> Any:
    """The rows of the last."""
    with client.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchall() if statements else ()


def errno(connection: pymysql.Connection, text: str) -> int:
    with pytest.raises(pymysql.MySQLError) as refused:
        run(connection, text)
    return int(refused.value.args[0])
