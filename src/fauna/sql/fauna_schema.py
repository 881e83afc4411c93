"""The system database `fauna`, whose tables expose the features that MySQL does not have.

    fauna.shards        each shard's slots, rows, bytes and commit position
    fauna.follower      on a follower, each shard's progress and the source; otherwise empty
    fauna.history_usage what the history of each table costs, also of dropped ones
    fauna.policies      the row policies of all tables
    fauna.statements    counts and latencies of this server's statements, by digest
    fauna.checkpoints   the latest signed checkpoints of the chains, oldest first
    fauna.audit         the audit trail: a catalog table created with the first record, and shown as empty until then

The following tables stream their rows from the chains (see `fauna.changes.chain_rows`); times are UTC:

    fauna.blocks         the headers of all blocks
    fauna.transactions   the committed transactions, with their blocks on all shards
    fauna.changes        the row changes, as change streams report them
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from fauna.catalog.slot_map import SlotMap
from fauna.clock import shown
from fauna.nodes import immutable
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE, DEFAULT_COLLATION, Kind, ResultColumn, Row, SqlType, datetime_type, varchar

if TYPE_CHECKING:
    from fauna.chain.checkpoint import Checkpoint

SCHEMA: Final = "fauna"


@immutable
class ShardFacts:
    """Statistics of a shard: the rows and bytes of its user tables, the size of its file and log, and recent commits."""

    rows: int
    bytes: int
    commits: int
    seconds: float
    engine: str = "sqlite"


def _columns(table: str, *columns: tuple[str, SqlType], nullable: Sequence[str] = ()) -> tuple[ResultColumn, ...]:
    return tuple([ResultColumn(name, sql_type, name in nullable, SCHEMA, table, table, name) for name, sql_type in columns])


_LONGTEXT: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation=DEFAULT_COLLATION)
_NAME: Final = varchar(64, "utf8mb4_bin")  # names of databases and tables are case-sensitive
GTRID_COLLATION: Final = "utf8mb4_bin"
"""Names of transactions are told apart by every byte."""
STREAMED: Final = frozenset({"blocks", "changes", "transactions"})
"""The tables whose rows are generated while they are read."""
COLUMNS: Final[dict[str, tuple[ResultColumn, ...]]] = {
    "audit": _columns(
        "audit",
        ("id", BIGINT_TYPE),
        ("time", datetime_type(6)),  # UTC
        ("user", varchar(128)),
        ("host", varchar(255)),
        ("connection", BIGINT_TYPE),
        ("event", varchar(32)),
        ("object", varchar(1024)),
        ("statement", _LONGTEXT),
        ("outcome", varchar(32)),
        ("count", BIGINT_TYPE),
    ),
    "checkpoints": _columns(
        "checkpoints",
        ("made_at", datetime_type(6)),  # UTC
        ("shards", BIGINT_TYPE),
        ("blocks", BIGINT_TYPE),
        ("key_id", varchar(16)),
        ("exported", BOOL_TYPE),  # NULL: not tried since the start
        ("problem", varchar(1024)),
        ("checkpoint", _LONGTEXT),
        nullable=("exported", "problem"),
    ),
    "blocks": _columns(
        "blocks",
        ("shard", BIGINT_TYPE),
        ("height", BIGINT_TYPE),
        ("time", datetime_type(6)),
        ("hash", varchar(64)),
        ("previous", varchar(64)),
        ("root", varchar(64)),
        ("changes", BIGINT_TYPE),
        ("transaction", varchar(128)),
        ("user", varchar(255)),
        ("epoch", BIGINT_TYPE),
        ("schema", BIGINT_TYPE),
    ),
    "changes": _columns(
        "changes",
        ("shard", BIGINT_TYPE),
        ("block", BIGINT_TYPE),
        ("position", varchar(40)),
        ("database", _NAME),
        ("table", _NAME),
        ("op", varchar(3)),
        ("key", _LONGTEXT),
        ("before", _LONGTEXT),
        ("after", _LONGTEXT),
        ("time", datetime_type(6)),
        ("user", varchar(255)),
        ("transaction", varchar(128)),
        nullable=("key", "before", "after"),
    ),
    "history_usage": _columns(
        "history_usage",
        ("database", _NAME),
        ("table", _NAME),
        ("dropped", BOOL_TYPE),
        ("retention", varchar(32)),
        ("changes", BIGINT_TYPE),
        ("bytes", BIGINT_TYPE),
    ),
    "policies": _columns(
        "policies",
        ("database", _NAME),
        ("table", _NAME),
        ("policy", varchar(64)),
        ("kind", varchar(11)),
        ("to", _LONGTEXT),
        ("command", varchar(6)),
        ("using", _LONGTEXT),
        ("check", _LONGTEXT),
        ("enabled", BOOL_TYPE),
        nullable=("using", "check"),
    ),
    "transactions": _columns(
        "transactions",
        ("gtrid", varchar(128, GTRID_COLLATION)),
        ("shards", varchar(1024)),
        ("blocks", varchar(4096)),
        ("time", datetime_type(6)),
        ("user", varchar(255)),
        ("changes", BIGINT_TYPE),
        ("statements", varchar(1024)),
    ),
    "follower": _columns(
        "follower",
        ("shard", BIGINT_TYPE),
        ("height", BIGINT_TYPE),
        ("source_height", BIGINT_TYPE),
        ("blocks_behind", BIGINT_TYPE),
        ("latest_block_at", datetime_type(6)),  # UTC
        ("state", varchar(16)),
        ("problem", varchar(1024)),
        nullable=("latest_block_at", "problem"),
    ),
    "statements": _columns(
        "statements",
        ("database", _NAME),
        ("digest", varchar(16)),
        ("statement", varchar(1024)),
        ("count", BIGINT_TYPE),
        ("errors", BIGINT_TYPE),
        *[(f"{name}_ms", SqlType(Kind.DOUBLE, 22, 31)) for name in ("total", "avg", "p50", "p95", "p99", "max")],
        ("first_seen", datetime_type(6)),  # UTC
        ("last_seen", datetime_type(6)),
        nullable=("database",),
    ),
    "shards": _columns(
        "shards",
        ("shard", BIGINT_TYPE),
        ("engine", varchar(16)),
        ("slots", BIGINT_TYPE),
        ("slot_ranges", varchar(1024)),
        ("rows", BIGINT_TYPE),
        ("bytes", BIGINT_TYPE),
        ("commits", BIGINT_TYPE),
        ("commits_per_s", SqlType(Kind.DOUBLE, 22, 31)),
    ),
}


def shards(slots: SlotMap, facts: Callable[[int], ShardFacts]) -> Iterable[Row]:
    """Return the rows of `shards`."""
    for shard in range(slots.shards):
        owned: Sequence[range] = slots.owned_by(shard)
        ranges = ", ".join(f"{run.start}-{run.stop - 1}" for run in owned)
        fact = facts(shard)
        rate = round(fact.commits / fact.seconds, 3) if fact.seconds else 0.0
        yield (shard, fact.engine, sum(map(len, owned)), ranges, fact.rows, fact.bytes, fact.commits, rate)


def checkpoints(kept: Sequence[Checkpoint], outcomes: Mapping[int, str]) -> Iterable[Row]:
    """Return the rows of `checkpoints`.  `outcomes` maps a checkpoint's time to its export error, or ""."""
    for each in kept:
        problem = outcomes.get(each.made_us)
        yield (
            shown(each.made_us), len(each.shards), sum([head.height for head in each.shards]), each.key_id,
            None if problem is None else int(not problem), problem or None, each.to_text(),
        )  # fmt: skip
