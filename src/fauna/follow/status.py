"""A follower's status, for SHOW SLAVE STATUS, SHOW STATUS and the table fauna.follower."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final, Protocol

from fauna.clock import shown
from fauna.link.address import Address
from fauna.sqltypes import Row, Stored

CONNECTING: Final = "connecting"
FOLLOWING: Final = "following"
COPYING: Final = "copying"
STOPPED: Final = "stopped"
_IO_STATES: Final = {
    CONNECTING: "Connecting to master",
    FOLLOWING: "Waiting for master to send event",
    COPYING: "Copying tables",
    STOPPED: "",
}


@dataclass(frozen=True, slots=True)
class ShardStatus:
    """The progress of one shard. `time_us` is that of its latest block; `source_height` is the last known value."""

    shard: int
    height: int
    time_us: int
    source_height: int


@dataclass(frozen=True, slots=True)
class Status:
    """A follower's status.

    settled_us                     all of the source's commits up to this time have been applied
    source_us                      the current time at the source
    connection_error, apply_error  the number and text of the last error; (0, "") if there is none now
    of_ledger                      the status variables that only a ledger has
    """

    state: str
    address: Address
    shards: tuple[ShardStatus, ...]
    settled_us: int
    source_us: int
    connection_error: tuple[int, str]
    apply_error: tuple[int, str]
    of_ledger: tuple[tuple[str, str], ...] = ()

    @property
    def blocks_behind(self) -> int:
        return sum([max(each.source_height - each.height, 0) for each in self.shards])

    @property
    def seconds_behind(self) -> float | None:
        """Return the replication lag, or None if it is unknown because the server is not following now."""
        if self.state != FOLLOWING:
            return None
        return max(self.source_us - self.settled_us, 0) / 1_000_000 if self.blocks_behind else 0.0


class RunningLedger(Protocol):
    """A ledger as its instance sees it."""

    def status(self) -> Status: ...
    def close(self) -> None: ...


def variables(status: Status) -> list[tuple[str, str]]:
    """Return the variables for SHOW STATUS."""
    behind = status.seconds_behind
    return [
        *status.of_ledger,
        ("Follower_blocks_behind", str(status.blocks_behind)),
        ("Follower_last_error", status.apply_error[1] or status.connection_error[1]),
        ("Follower_seconds_behind", "" if behind is None else f"{behind:.3f}"),
        ("Follower_settled", shown(status.settled_us) if status.settled_us else ""),
        ("Follower_source", f"{status.address.host}:{status.address.port}"),
        ("Follower_state", status.state),
        ("Slave_running", "ON" if status.state == FOLLOWING else "OFF"),
    ]


def replica(status: Status) -> Mapping[str, Stored]:
    """Return the columns of SHOW SLAVE STATUS that apply to a follower."""
    (io_number, io_text), (sql_number, sql_text) = status.connection_error, status.apply_error
    behind = status.seconds_behind
    running = "No" if status.state == STOPPED else "Yes"
    return {
        "Slave_IO_State": _IO_STATES[status.state],
        "Master_Host": status.address.host,
        "Master_User": status.address.user,
        "Master_Port": status.address.port,
        "Connect_Retry": 30,
        "Slave_IO_Running": "Connecting" if status.state == CONNECTING else running,
        "Slave_SQL_Running": running,
        "Last_Errno": sql_number,
        "Last_Error": sql_text,
        "Master_SSL_Allowed": "No" if status.address.tls_mode == "off" else "Yes",
        "Master_SSL_CA_File": status.address.tls_ca or "",
        "Master_SSL_Verify_Server_Cert": "Yes" if status.address.tls_mode == "verify" else "No",
        "Seconds_Behind_Master": None if behind is None else round(behind),
        "Last_IO_Errno": io_number,
        "Last_IO_Error": io_text,
        "Last_SQL_Errno": sql_number,
        "Last_SQL_Error": sql_text,
        "Master_Server_Id": 1,
        "Using_Gtid": "Slave_Pos" if status.of_ledger else "No",
        "Parallel_Mode": "conservative",
        "Slave_SQL_Running_State": "" if status.state == STOPPED else "Slave has read all relay log; waiting for more updates",
    }


def rows(status: Status) -> Iterable[Row]:
    """Yield the rows of fauna.follower."""
    for each in status.shards:
        yield (
            each.shard, each.height, each.source_height, max(each.source_height - each.height, 0),
            shown(each.time_us) if each.time_us else None,
            status.state, status.apply_error[1] or status.connection_error[1] or None,
        )  # fmt: skip
