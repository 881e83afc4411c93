"""Dispatch from a statement's first keyword to its parser."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fauna.errors import error
from fauna.parser import accounts, admin, dml, flush, grants, objects, procedures, settings, show, tables, xa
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
    return procedures.compound(p) if p.peek().key == "NOT" else admin.begin(p)


def _describe(p: Stream) -> Statement:
    return show.describe(p, statement)


def _analyze(p: Stream) -> Statement:
    """Parse ANALYZE TABLE …, ANALYZE [FORMAT=x] statement."""
    if p.peek().key in ("TABLE", "TABLES", "NO_WRITE_TO_BINLOG", "LOCAL"):
        return admin.admin_tables(p)
    return show.describe(p, statement)


def _set(p: Stream) -> Statement:
    return settings.set_(p, statement)


def _rename(p: Stream) -> Statement:
    p.advance()
    if p.at("USER"):
        return accounts.rename_user(p)
    p.expect_any("TABLE", "TABLES")
    return tables.rename_table(p)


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
    "CREATE": objects.create,
    "ALTER": objects.alter,
    "DROP": objects.drop,
    "TRUNCATE": tables.truncate,
    "RENAME": _rename,
    "SET": _set,
    "SHOW": show.show,
    "DESCRIBE": _describe,
    "DESC": _describe,
    "EXPLAIN": _describe,
    "ANALYZE": _analyze,
    "CHECK": admin.admin_tables,
    "CHECKSUM": admin.admin_tables,
    "OPTIMIZE": admin.admin_tables,
    "REPAIR": admin.admin_tables,
    "BEGIN": _begin,
    "START": admin.start,
    "COMMIT": admin.commit,
    "ROLLBACK": admin.rollback,
    "SAVEPOINT": admin.savepoint,
    "RELEASE": admin.release,
    "PREPARE": admin.prepare,
    "EXECUTE": admin.execute,
    "DEALLOCATE": admin.deallocate,
    "LOCK": admin.lock,
    "UNLOCK": admin.unlock,
    "FLASHBACK": admin.flashback,
    "FLUSH": flush.flush,
    "RESET": flush.reset,
    "USE": admin.use,
    "KILL": admin.kill,
    "DO": admin.do,
    "CALL": admin.call,
    "XA": xa.xa,
    **dict.fromkeys(("SIGNAL", "RESIGNAL", "GET", "IF", "CASE", "LOOP", "WHILE", "REPEAT", "FOR"), procedures.compound),
    "HELP": show.help_,
    "GRANT": grants.grant,
    "REVOKE": grants.revoke,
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
