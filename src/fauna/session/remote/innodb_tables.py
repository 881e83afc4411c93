"""InnoDB's status, and the information_schema tables of its dictionary and counters, as a cluster's primaries report them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from fauna.catalog.schema import Column
from fauna.errors import error
from fauna.plan.context import current
from fauna.rowstore.values import Codec
from fauna.sql.information_schema import TABLES
from fauna.sqltypes import MustMove, Row

if TYPE_CHECKING:
    from fauna.session.state import State


def innodb_rows(session: State, name: str, *, is_allowed: bool) -> Iterator[Row]:
    """Yield the rows of all shards; a standalone server has none.

    is_allowed: the account has all privileges. The tables count rows that policies hide, and name the cluster's own tables."""
    node = session.instance.node
    if node is None:
        return
    if not is_allowed:
        current().warn("SPECIFIC_ACCESS_DENIED", "ALL PRIVILEGES")  # an error would fail a monitoring tool's whole scrape
        return
    if session.statement.inline:
        raise MustMove
    codecs = [Codec(Column(each.name, number, each.sql_type)) for number, each in enumerate(TABLES[name].columns)]
    query = f"SELECT {', '.join([codec.selected for codec in codecs])} FROM information_schema.{name}"
    for shard in range(session.storage.catalog.slots.shards):
        for row in node.ask_shard(shard, query):
            yield tuple([None if raw is None else codec.decode(raw) for codec, raw in zip(codecs, row, strict=True)])


def engine_status(session: State) -> list[Row]:
    """Return the rows of SHOW ENGINE INNODB STATUS, one for each shard that is up. They quote any account's rows."""
    node, shards = session.instance.node, session.storage.catalog.slots.shards
    assert node is not None
    if session.security.granted_privileges is not None:
        raise error("SPECIFIC_ACCESS_DENIED", "ALL PRIVILEGES")
    if session.statement.inline:
        raise MustMove
    return [
        ("InnoDB", f"shard {shard}" if shards > 1 else "", (row[2] or b"").decode(errors="replace"))
        for shard in range(shards)
        for row in node.ask_shard(shard, "SHOW ENGINE INNODB STATUS")
    ]
