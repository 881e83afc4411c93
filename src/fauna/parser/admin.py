"""The grammar of transaction control, prepared statements and administrative statements."""

from __future__ import annotations

from typing import Final

from fauna.parser.ast import (
    AdminTables,
    CallProcedure,
    Commit,
    DeallocateStatement,
    Do,
    ExecuteImmediate,
    ExecuteStatement,
    Expr,
    FlashbackDatabase,
    FlashbackMode,
    FlashbackTable,
    FlashbackTransaction,
    ForkDatabase,
    Kill,
    Literal,
    LiteralKind,
    LockTables,
    NamedTable,
    PrepareStatement,
    ReleaseSavepoint,
    Rollback,
    Savepoint,
    StartTransaction,
    Statement,
    UndropDatabase,
    UndropTable,
    UnlockTables,
    Use,
    UserVariable,
)
from fauna.parser.ast.routines import NoArgument
from fauna.parser.clauses import unsupported_statement
from fauna.parser.core import OR, Stream
from fauna.parser.expressions import operation
from fauna.parser.lexer import STRING, VARIABLE
from fauna.parser.names import at_identifier, identifier, identifier_after_dot, table_name

# ── transactions ──

_ACCESS_MODES: Final = {None: ("ONLY", "WRITE"), True: ("ONLY",), False: ("WRITE",)}  # a second one must agree


def begin(p: Stream) -> StartTransaction:
    p.advance()
    p.accept("WORK")
    return StartTransaction()


def start(p: Stream) -> Statement:
    p.advance()
    if not p.at("TRANSACTION"):
        if p.accept_any("SLAVE", "REPLICA", "ALL"):
            return unsupported_statement(p, "START SLAVE")
        p.fail()
    p.advance()
    read_only: bool | None = None
    snapshot = False
    while not p.at_end():
        if p.accept("READ"):
            read_only = p.expect_any(*_ACCESS_MODES[read_only]) == "ONLY"
        else:
            p.expect_words("WITH", "CONSISTENT", "SNAPSHOT")
            snapshot = True
        if not p.accept(","):
            break
    return StartTransaction(read_only, snapshot)


def _chain_release(p: Stream) -> tuple[bool | None, bool | None]:
    """Parse [AND [NO] CHAIN] [[NO] RELEASE]."""
    chain: bool | None = None
    release: bool | None = None
    if p.accept("AND"):
        chain = not p.accept("NO")
        p.expect("CHAIN")
    if p.accept("NO"):
        p.expect("RELEASE")
        release = False
    elif p.accept("RELEASE"):
        release = True
    return chain, release


def commit(p: Stream) -> Commit:
    p.advance()
    p.accept("WORK")
    return Commit(*_chain_release(p))


def rollback(p: Stream) -> Rollback:
    p.advance()
    p.accept("WORK")
    if p.accept("TO"):
        if p.at("SAVEPOINT") and not (p.peek().key == ";" or p.peek().kind == "end"):
            p.advance()
        return Rollback(savepoint=identifier(p))
    return Rollback(*_chain_release(p))


def savepoint(p: Stream) -> Savepoint:
    p.advance()
    return Savepoint(identifier(p))


def release(p: Stream) -> ReleaseSavepoint:
    p.advance()
    p.expect("SAVEPOINT")
    return ReleaseSavepoint(identifier(p))


# ── prepared statements in text ──


def prepare(p: Stream) -> PrepareStatement:
    p.advance()
    name = identifier(p)
    p.expect("FROM")
    return PrepareStatement(name, _source(p))


def _source(p: Stream) -> Expr:
    if p.token.kind == VARIABLE:
        return UserVariable(str(p.advance().value))
    return Literal(LiteralKind.STRING, p.string()) if p.token.kind == STRING else operation(p, OR)


def execute(p: Stream) -> Statement:
    p.advance()
    if p.at("IMMEDIATE"):
        p.advance()
        source = operation(p, OR)
        return ExecuteImmediate(source, _using(p))
    name = identifier(p)
    using = _using(p)
    return ExecuteStatement(name, using)


def _using(p: Stream) -> tuple[Expr, ...]:
    """Parse [USING {expression | DEFAULT | IGNORE}, …]."""

    def argument() -> Expr:
        if p.at("IGNORE") or p.at("DEFAULT") and p.peek().key != "(":
            return NoArgument(p.advance().key == "IGNORE")
        return operation(p, OR)

    return p.list_of(argument) if p.accept("USING") else ()


def deallocate(p: Stream) -> DeallocateStatement:
    p.advance()
    p.expect("PREPARE")
    return DeallocateStatement(identifier(p))


# ── tables and locks ──


def lock(p: Stream) -> LockTables:
    p.advance()
    p.expect_any("TABLE", "TABLES")
    tables = p.list_of(lambda: _lock(p))
    return LockTables(tables, float(p.whole_seconds()) if p.accept("WAIT") else 0.0 if p.accept("NOWAIT") else None)


def _lock(p: Stream) -> tuple[NamedTable, str]:
    table = table_name(p)
    alias = identifier(p) if p.accept("AS") or (at_identifier(p) and p.token.key not in ("READ", "WRITE")) else None
    p.accept("LOW_PRIORITY")
    kind = p.expect_any("READ", "WRITE")
    if kind == "READ" and p.accept("LOCAL"):
        kind = "READ LOCAL"
    elif kind == "WRITE":
        p.accept("CONCURRENT")
    return NamedTable(table, alias), kind


def unlock(p: Stream) -> UnlockTables:
    p.advance()
    p.expect_any("TABLE", "TABLES")
    return UnlockTables()


def admin_tables(p: Stream) -> Statement:
    """Parse ANALYZE, CHECK, CHECKSUM, OPTIMIZE, REPAIR TABLE."""
    action = p.advance().key
    p.accept_any("NO_WRITE_TO_BINLOG", "LOCAL")
    if p.at("VIEW"):
        return unsupported_statement(p, f"{action} VIEW")
    p.expect_any("TABLE", "TABLES")
    tables = p.list_of(lambda: table_name(p))
    if action == "ANALYZE" and p.accept("PERSISTENT"):  # statistics are always persistent
        p.expect("FOR")
        if not p.accept("ALL"):
            return unsupported_statement(p, "ANALYZE TABLE … PERSISTENT FOR COLUMNS")
    options: list[str] = []
    while not p.at_end():
        if not p.token.key:
            p.fail()
        options.append(p.advance().key)
    allowed = _TABLE_OPTIONS[action]
    for option in options:
        if option not in allowed:
            p.back_to((p.position - len(options) + options.index(option), p.markers))
            p.fail()
    return AdminTables(action, tables, tuple(options))


_TABLE_OPTIONS: Final = {
    "ANALYZE": frozenset[str](),
    "CHECK": frozenset({"FOR", "UPGRADE", "QUICK", "FAST", "MEDIUM", "EXTENDED", "CHANGED"}),
    "CHECKSUM": frozenset({"QUICK", "EXTENDED"}),
    "OPTIMIZE": frozenset({"WAIT", "NOWAIT"}),
    "REPAIR": frozenset({"QUICK", "EXTENDED", "USE_FRM"}),
}


# ── the rest ──


def flashback(p: Stream) -> Statement:
    """Parse FLASHBACK TRANSACTION, TABLE or DATABASE."""
    p.advance()
    what = p.expect_any("TABLE", "TRANSACTION", "DATABASE", "SCHEMA")
    if what == "TRANSACTION":
        name, on_conflict = operation(p, OR), _on_conflict(p)
        mode = _flashback_mode(p)
        return FlashbackTransaction(name, mode, on_conflict or _on_conflict(p))
    if what != "TABLE":
        database = identifier(p)
        if p.accept_words("TO", "TIMESTAMP"):
            return FlashbackDatabase(database, operation(p, OR), _flashback_mode(p))
        return UndropDatabase(database, identifier(p) if p.accept("TO") else None, _flashback_mode(p))
    tables = [table_name(p)]
    while p.accept(","):
        tables.append(table_name(p))
    if len(tables) > 1:
        p.expect_words("TO", "TIMESTAMP")
    elif not p.accept_words("TO", "TIMESTAMP"):
        return UndropTable(tables[0], table_name(p) if p.accept("TO") else None, _flashback_mode(p))
    return FlashbackTable(tuple(tables), operation(p, OR), _flashback_mode(p))


def _on_conflict(p: Stream) -> str:
    return p.expect_any("SKIP", "OVERWRITE") if p.accept_words("ON", "CONFLICT") else ""


def fork(p: Stream) -> Statement:
    """Parse FORK DATABASE name TO name [AS OF [TIMESTAMP] time]."""
    p.advance()
    p.expect_any("DATABASE", "SCHEMA")
    source = identifier(p)
    p.expect("TO")
    target, moment = identifier(p), None
    if p.accept_words("AS", "OF"):
        p.accept("TIMESTAMP")
        moment = operation(p, OR)
    return ForkDatabase(source, target, moment, _flashback_mode(p))


def _flashback_mode(p: Stream) -> FlashbackMode:
    """Parse [DRY RUN [LIMIT n] | EXPECT 'digest']."""
    if p.accept_words("DRY", "RUN"):
        return FlashbackMode(dry_run=True, limit=p.integer() if p.accept("LIMIT") else None)
    return FlashbackMode(digest=p.string() if p.accept("EXPECT") else None)


def use(p: Stream) -> Use:
    p.advance()
    return Use(identifier(p))


def kill(p: Stream) -> Statement:
    """Parse KILL [HARD|SOFT] [CONNECTION|QUERY] id."""
    p.advance()
    p.accept_any("HARD", "SOFT")
    query_only = p.accept_any("CONNECTION", "QUERY") == "QUERY"
    if p.at("ID") or p.at("USER"):
        return unsupported_statement(p, f"KILL {p.token.key}")
    return Kill(operation(p, OR), query_only)


def do(p: Stream) -> Do:
    p.advance()
    return Do(p.list_of(lambda: operation(p, OR)))


def call(p: Stream) -> CallProcedure:
    p.advance()
    parts = [identifier(p)]
    while p.accept("."):
        parts.append(identifier_after_dot(p))
    args: tuple[Expr, ...] = ()
    if p.accept("("):
        if not p.at(")"):
            args = p.list_of(lambda: operation(p, OR))
        p.expect(")")
    return CallProcedure(tuple(parts), args)
