"""FLUSH.  Options that have nothing to flush are accepted too, because dumps and tools send them."""

from __future__ import annotations

from typing import Final

from fauna.errors import error
from fauna.parser.ast import Flush, Statement
from fauna.parser.clauses import unsupported_statement
from fauna.parser.core import Stream
from fauna.parser.names import table_name

_LOGS: Final = ("BINARY", "ENGINE", "ERROR", "GENERAL", "RELAY", "SLOW")
_ONE_WORD: Final = (
    "LOGS", "HOSTS", "PRIVILEGES", "STATUS", "USER_RESOURCES", "DES_KEY_FILE", "SSL", "THREADS", "TABLE_STATISTICS",
    "INDEX_STATISTICS", "USER_STATISTICS", "CLIENT_STATISTICS", "USER_VARIABLES", "MASTER", "SLAVE", "REPLICA", "OPTIMIZER_COSTS",
)  # fmt: skip


def flush(p: Stream) -> Flush:
    """Parse FLUSH [LOCAL] {TABLES … | what [, what …]}."""
    p.advance()
    p.accept_any("NO_WRITE_TO_BINLOG", "LOCAL")
    if p.accept_any("TABLES", "TABLE"):
        return _tables(p)
    found = [_option(p)]
    while p.accept(","):
        found.append(_option(p))
    return Flush(tuple(found))


def reset(p: Stream) -> Statement:
    """Parse RESET QUERY CACHE, as FLUSH."""
    if not p.accept_words("RESET", "QUERY", "CACHE"):
        return unsupported_statement(p, "RESET")
    return Flush(("CACHE",))


def _tables(p: Stream) -> Flush:
    """Parse [name, …] [WITH READ LOCK [AND DISABLE CHECKPOINT] | FOR EXPORT]."""
    tables = p.list_of(lambda: table_name(p)) if not p.at_end() and not p.at("WITH") and not p.at("FOR") else ()
    if tables and p.accept("FOR"):
        p.expect("EXPORT")
        return Flush(("TABLES",), tables, read_lock=True)
    locks = bool(p.accept("WITH"))
    if locks:
        p.expect_words("READ", "LOCK")
        if p.accept("AND"):
            p.expect_words("DISABLE", "CHECKPOINT")
    return Flush(("TABLES",), tables, locks)


def _option(p: Stream) -> str:
    """Parse a FLUSH option, and return its last word."""
    log = p.accept_any(*_LOGS)
    if log:
        p.expect("LOGS")
        if log == "BINARY" and p.accept("DELETE_DOMAIN_ID"):
            _domains(p)
        if log == "RELAY" and p.accept_words("FOR", "CHANNEL"):
            raise error("NO_SUCH_MASTER_CONNECTION", p.string())
        return "LOGS"
    if p.accept("QUERY"):
        p.expect("CACHE")
        return "CACHE"
    if p.accept_any("GLOBAL", "SESSION"):
        return p.expect("STATUS").key
    return p.expect_any(*_ONE_WORD)


def _domains(p: Stream) -> None:
    p.expect("=")
    p.expect("(")
    if not p.at(")"):
        p.list_of(p.integer)
    p.expect(")")
