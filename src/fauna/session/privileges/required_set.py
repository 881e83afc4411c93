"""Privileges required to set system variables, as in MariaDB.  Any one of those listed suffices."""

from __future__ import annotations

from typing import Final

from fauna.access.privileges import RequiredPrivilege

_SUPER: Final = RequiredPrivilege("SUPER")
_BINLOG: Final = RequiredPrivilege("SUPER", instead=("BINLOG ADMIN",))
_CONNECTIONS: Final = RequiredPrivilege("SUPER", instead=("CONNECTION ADMIN",))
_REPLAY: Final = RequiredPrivilege("SUPER", instead=("BINLOG REPLAY",))
_OF_SERVER: Final = {
    "binlog_format": _BINLOG,
    "connect_timeout": _CONNECTIONS,
    "init_connect": _CONNECTIONS,
    "max_connections": _CONNECTIONS,
    "read_only": RequiredPrivilege("READ_ONLY ADMIN"),
    "server_id": RequiredPrivilege("SUPER", instead=("REPLICATION MASTER ADMIN",)),
    "sql_log_bin": _BINLOG,
}
_OF_SESSION: Final = {
    "binlog_format": _BINLOG, "pseudo_thread_id": _REPLAY, "server_id": _REPLAY, "sql_log_bin": _BINLOG, "sql_log_off": _SUPER,
}  # fmt: skip


def required_to_set(name: str, *, of_server: bool) -> tuple[RequiredPrivilege, ...]:
    if of_server:
        return (_OF_SERVER.get(name, _SUPER),)
    return (_OF_SESSION[name],) if name in _OF_SESSION else ()
