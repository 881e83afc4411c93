"""Dispatch from a statement's first keyword to its parser."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna import deferred
from fauna.errors import error
from fauna.parser import accounts, dml, settings
from fauna.parser.ast import Do, QueryStatement, Statement
from fauna.parser.clauses import unsupported_statement
from fauna.parser.core import Stream
from fauna.parser.lexer import AROUND, END
from fauna.parser.query import query, with_clause


def statement(p: Stream) -> Statement:
    """Parse one statement, regardless of what follows it."""
    key = p.token.key
    parse = _STATEMENTS.get(key)
    if parse is not None:
        return parse(p)
    if p.token.kind == END or key == ";":
        return _nothing(p)
    what = _UNSUPPORTED.get(key)
    if what is not None:
        return unsupported_statement(p, what)
    p.fail()


def _nothing(p: Stream) -> Do:
    """Parse a statement that is only a comment, and does nothing.  An empty text is not a statement."""
    if not p.text.strip(AROUND):
        raise error("EMPTY_QUERY")
    first = p.token
    while p.accept(";"):
        pass
    if p.token.kind != END:
        p.fail(first)
    return Do(())


def _query(p: Stream) -> QueryStatement:
    return QueryStatement(query(p))


def _with(p: Stream) -> Statement:
    """Parse WITH … SELECT, UPDATE or DELETE."""
    mark = p.mark()
    with_ = with_clause(p)
    if p.at("UPDATE"):
        return dml.update(p, with_)
    if p.at("DELETE"):
        return dml.delete(p, with_)
    p.back_to(mark)
    return QueryStatement(query(p))


def _begin(p: Stream) -> Statement:
    from fauna.parser import admin, procedures

    return procedures.compound(p) if p.peek().key == "NOT" else admin.begin(p)


def _describe(p: Stream) -> Statement:
    from fauna.parser import show

    return show.describe(p, statement)


def _analyze(p: Stream) -> Statement:
    """Parse ANALYZE TABLE …, ANALYZE [FORMAT=x] statement."""
    from fauna.parser import admin, show

    if p.peek().key in ("TABLE", "TABLES", "NO_WRITE_TO_BINLOG", "LOCAL"):
        return admin.admin_tables(p)
    return show.describe(p, statement)


def _set(p: Stream) -> Statement:
    return settings.set_(p, statement)


def _rename(p: Stream) -> Statement:
    from fauna.parser import tables

    p.advance()
    if p.at("USER"):
        return accounts.rename_user(p)
    p.expect_any("TABLE", "TABLES")
    return tables.rename_table(p)


def _parser(module: str, function: str) -> Callable[[Stream], Statement]:
    """Return a function from a module of this package, which is imported on first use."""
    return deferred.function(f"fauna.parser.{module}", function)


_STATEMENTS: Final[dict[str, Callable[[Stream], Statement]]] = {
    "SELECT": _query,
    "(": _query,
    "VALUES": _query,
    "TABLE": _query,
    "WITH": _with,
    "INSERT": dml.insert,
    "REPLACE": dml.insert,
    "UPDATE": dml.update,
    "DELETE": dml.delete,
    "LOAD": dml.load_data,
    "CREATE": _parser("objects", "create"),
    "ALTER": _parser("objects", "alter"),
    "DROP": _parser("objects", "drop"),
    "TRUNCATE": _parser("tables", "truncate"),
    "RENAME": _rename,
    "SET": _set,
    "SHOW": _parser("show", "show"),
    "DESCRIBE": _describe,
    "DESC": _describe,
    "EXPLAIN": _describe,
    "ANALYZE": _analyze,
    "CHECK": _parser("admin", "admin_tables"),
    "CHECKSUM": _parser("admin", "admin_tables"),
    "OPTIMIZE": _parser("admin", "admin_tables"),
    "REPAIR": _parser("admin", "admin_tables"),
    "BEGIN": _begin,
    "START": _parser("admin", "start"),
    "COMMIT": _parser("admin", "commit"),
    "ROLLBACK": _parser("admin", "rollback"),
    "SAVEPOINT": _parser("admin", "savepoint"),
    "RELEASE": _parser("admin", "release"),
    "PREPARE": _parser("admin", "prepare"),
    "EXECUTE": _parser("admin", "execute"),
    "DEALLOCATE": _parser("admin", "deallocate"),
    "LOCK": _parser("admin", "lock"),
    "UNLOCK": _parser("admin", "unlock"),
    "FLASHBACK": _parser("admin", "flashback"),
    "FORK": _parser("admin", "fork"),
    "FLUSH": _parser("flush", "flush"),
    "RESET": _parser("flush", "reset"),
    "USE": _parser("admin", "use"),
    "KILL": _parser("admin", "kill"),
    "DO": _parser("admin", "do"),
    "CALL": _parser("admin", "call"),
    "XA": _parser("xa", "xa"),
    **dict.fromkeys(
        ("SIGNAL", "RESIGNAL", "GET", "IF", "CASE", "LOOP", "WHILE", "REPEAT", "FOR"), _parser("procedures", "compound")
    ),
    "HELP": _parser("show", "help_"),
    "GRANT": _parser("grants", "grant"),
    "REVOKE": _parser("grants", "revoke"),
}

_UNSUPPORTED: Final = {
    "HANDLER": "HANDLER",
    "CHANGE": "CHANGE MASTER",
    "PURGE": "PURGE",
    "STOP": "STOP SLAVE",
    "INSTALL": "INSTALL",
    "UNINSTALL": "UNINSTALL",
    "BACKUP": "BACKUP",
    "BINLOG": "BINLOG",
    "CACHE": "CACHE INDEX",
    "SHUTDOWN": "SHUTDOWN",
}
