"""Checks that a MariaDB server's time zone SYSTEM agrees with this machine's."""

from __future__ import annotations

from functools import cache
from typing import Final

from fauna.catalog.mariadb import SHARED
from fauna.ddl.mariadb.script import Step
from fauna.sql.convert.timestamp import timestamp_from_utc

SAME_ZONE: Final = "system_time_zone_equals_that_of_the_query_node"
"""The constraint that MariaDB's error names when `replicated_check` fails."""
_TABLE: Final = f"{SHARED}.zone_check"
_FEW_INSTANTS: Final = [f"{year}-{month:02}-20 12:00:00" for year in (1995, 2015, 2035) for month in (1, 7)]
_MANY_INSTANTS: Final = [f"{year}-{month:02}-20 12:00:00" for year in range(1975, 2038, 10) for month in (1, 3, 7, 10)]


@cache
def is_same_zone(*, thorough: bool = True) -> str:
    """Return a condition that holds on a server with the same zone.  Without `thorough`, each statement can afford it."""
    instants = _MANY_INSTANTS if thorough else _FEW_INSTANTS
    same = [f"CONVERT_TZ('{each}', '+00:00', 'SYSTEM') = '{timestamp_from_utc(each, 'SYSTEM', 0)}'" for each in instants]
    return " AND ".join(same)


@cache
def checked_system_zone(*, thorough: bool = False) -> str:
    """Return a value for `time_zone` that means SYSTEM, and that a server with another zone refuses with error 1298."""
    refused = "_utf8mb4'SYSTEM, which differs between a data node and the query node'"
    return f"IF({is_same_zone(thorough=thorough)}, _utf8mb4'SYSTEM', {refused})"


def replicated_check() -> list[Step]:
    """Return steps that stop a replica or a restore in another zone, before it converts times in the ALTER TABLE that follows.

    The check is DDL, because the binlog holds only the results of other statements, and replicas ignore SET STATEMENT.
    """
    drop = f"DROP TABLE IF EXISTS {_TABLE}"
    return [
        Step(f"CREATE OR REPLACE TABLE {_TABLE} (id INT PRIMARY KEY)", undo=drop),
        Step(f"INSERT INTO {_TABLE} VALUES (1)"),
        Step(f"ALTER TABLE {_TABLE} ADD CONSTRAINT {SAME_ZONE} CHECK (id AND {is_same_zone()})"),
        Step(drop),
    ]
