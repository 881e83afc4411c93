"""The decoded events, which are the same for MariaDB and MySQL."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from fauna.binlog.gtid import Gtid
from fauna.binlog.query import Query
from fauna.binlog.table_map import TableMap

Operation = Literal["INSERT", "UPDATE", "DELETE"]


@dataclass(slots=True)
class Begin:
    """The start of an event group.

    time_s      the start of the statement that committed it
    commit_us   the time of its commit, which only MySQL logs
    standalone  the group is one statement without a commit event, unless that statement is BEGIN or XA START
    is_xa       the group ends with `Prepare`
    """

    gtid: Gtid
    time_s: int
    standalone: bool
    is_xa: bool = False
    commit_us: int = 0


@dataclass(slots=True)
class Rows:
    """Row changes of one table. `rows.RowDecoder` reads `images`; an UPDATE has two images for each row.

    cascades  the server ran foreign key actions, whose changes are not logged
    present   a bit for each logged column, for each image of a row
    """

    table: TableMap
    operation: Operation
    images: bytes
    cascades: bool
    present: tuple[int, ...]
    foreign_key_checks: bool = True
    unique_checks: bool = True


@dataclass(slots=True)
class Prepare:
    """XA PREPARE, or XA COMMIT … ONE PHASE."""

    one_phase: bool


@dataclass(slots=True)
class Annotation:
    """The statement whose row changes follow. MariaDB sends it only on request."""

    text: bytes


class Commit:
    """The end of a transaction."""


class Heartbeat:
    """The server's sign that it has had nothing to send for a while."""


Event = Begin | Query | Rows | Annotation | Prepare | Commit | Heartbeat
