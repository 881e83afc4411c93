"""The grammar of CREATE, ALTER and DROP for databases, views and sequences, and for recognized but unsupported objects."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final
from typing import Literal as OneOf

from fauna.parser import accounts, events, policies, procedures
from fauna.parser.ast import (
    AlterDatabase,
    CreateDatabase,
    CreateProcedure,
    CreateSequence,
    CreateView,
    DropDatabase,
    DropSequence,
    DropView,
    Statement,
)
from fauna.parser.ast.events import AlterEvent, CreateEvent
from fauna.parser.ast.triggers import CreateTrigger
from fauna.parser.clauses import unsupported_statement
from fauna.parser.core import Stream
from fauna.parser.names import any_word, at_identifier, identifier, identifiers, table_name
from fauna.parser.query import query
from fauna.parser.tables import alter_table, create_index, create_table, drop_index, drop_table
from fauna.parser.types import accept_charset_keyword, charset_name

# ── CREATE ──


def create(p: Stream) -> Statement:
    p.advance()
    or_replace = p.accept("OR")
    if or_replace:
        p.expect("REPLACE")
    key = p.token.key
    if key in ("TEMPORARY", "TABLE"):
        temporary = p.accept("TEMPORARY")
        if temporary and p.at("SEQUENCE"):
            return unsupported_statement(p, "CREATE TEMPORARY SEQUENCE")
        p.expect("TABLE")
        return create_table(p, or_replace, temporary)
    if key in ("UNIQUE", "FULLTEXT", "SPATIAL", "INDEX"):
        return create_index(p, or_replace)
    if key in ("ONLINE", "OFFLINE"):
        p.advance()
        return create_index(p, or_replace)
    if key in ("DATABASE", "SCHEMA"):
        p.advance()
        return _create_database(p, or_replace)
    if key == "SEQUENCE":
        p.advance()
        return _sequence(p, or_replace, alter=False)
    if key in ("VIEW", "ALGORITHM", "DEFINER", "SQL"):
        return _create_view(p, or_replace, alter=False)
    return _create_unsupported(p, "CREATE", or_replace)


_ROUTINE: Final[dict[str, Callable[[Stream], Statement]]] = {"ALTER": procedures.alter_routine, "DROP": procedures.drop_routine}
_EVENT: Final[dict[str, Callable[[Stream], Statement]]] = {"ALTER": events.alter_event, "DROP": events.drop_event}
_POLICY: Final[dict[str, Callable[[Stream], Statement]]] = {"ALTER": policies.alter_policy, "DROP": policies.drop_policy}


def _create_unsupported(p: Stream, verb: str, or_replace: bool = False) -> Statement:
    from fauna.parser import triggers

    key = p.token.key
    if key == "USER" and verb != "ALTER":
        return accounts.create_user(p, or_replace) if verb == "CREATE" else accounts.drop_user(p)
    if key == "ROLE" and verb != "ALTER":
        return accounts.create_role(p, or_replace) if verb == "CREATE" else accounts.drop_role(p)
    if key == "POLICY":
        return policies.create_policy(p, or_replace) if verb == "CREATE" else _POLICY[verb](p)
    if key in ("PROCEDURE", "FUNCTION"):
        return procedures.create_routine(p, or_replace) if verb == "CREATE" else _ROUTINE[verb](p)
    if key == "AGGREGATE" and verb == "CREATE" and p.peek().key == "FUNCTION":
        p.advance()
        return replace(procedures.create_routine(p, or_replace), aggregate=True)
    if key == "TRIGGER" and verb != "ALTER":
        return triggers.create_trigger(p, or_replace) if verb == "CREATE" else triggers.drop_trigger(p)
    if key == "EVENT":
        return events.create_event(p, or_replace) if verb == "CREATE" else _EVENT[verb](p)
    if key in (
        "TRIGGER",
        "SERVER",
        "PACKAGE",
        "TABLESPACE",
        "LOGFILE",
    ):
        return unsupported_statement(p, f"{verb} {key}")
    p.fail()


_PROGRAMS: Final = ("PROCEDURE", "FUNCTION", "AGGREGATE", "TRIGGER", "EVENT", "PACKAGE")
_WITH_DEFINER: Final = (CreateProcedure, CreateTrigger, CreateEvent, AlterEvent)

# ── views ──


def _create_view(p: Stream, or_replace: bool, alter: bool) -> Statement:
    """Parse [ALGORITHM=x] [DEFINER=u] [SQL SECURITY x] VIEW name [(columns)] AS query [WITH … CHECK OPTION]

    DEFINER also begins CREATE TRIGGER and its like.
    """
    algorithm = "UNDEFINED"
    security: OneOf["DEFINER", "INVOKER"] = "DEFINER"
    definer = None
    keeps_algorithm = keeps_security = alter
    has_view_clause = False
    while not p.at("VIEW"):
        if p.accept("ALGORITHM"):
            keeps_algorithm, has_view_clause = False, True
            p.expect("=")
            algorithm = p.expect_any("UNDEFINED", "MERGE", "TEMPTABLE")
        elif p.accept("DEFINER"):
            p.expect("=")
            definer = accounts.account_name(p)
        elif p.accept("SQL"):
            keeps_security, has_view_clause = False, True
            p.expect("SECURITY")
            security = "INVOKER" if p.expect_any("DEFINER", "INVOKER") == "INVOKER" else "DEFINER"
        elif has_view_clause or p.token.key not in (("EVENT",) if alter else _PROGRAMS):
            p.fail()
        else:
            other = _create_unsupported(p, "ALTER" if alter else "CREATE", or_replace)
            return replace(other, definer=definer) if isinstance(other, _WITH_DEFINER) else other
    p.advance()
    if_not_exists = p.if_not_exists()
    view = table_name(p)
    columns = identifiers(p) if p.at("(") else ()
    p.expect("AS")
    start = p.token.start
    body = query(p)
    text = p.source(start)
    check: OneOf["", "CASCADED", "LOCAL"] = ""
    if p.accept("WITH"):
        check = "LOCAL" if p.accept_any("CASCADED", "LOCAL") == "LOCAL" else "CASCADED"
        p.expect_words("CHECK", "OPTION")
    return CreateView(
        view,
        columns,
        body,
        text,
        or_replace,
        if_not_exists,
        alter,
        check,
        algorithm,
        security,
        definer,
        keeps_algorithm,
        keeps_security,
    )


# ── databases ──

_RETENTION: Final = "SYSTEM_VERSIONING_RETENTION"


def _create_database(p: Stream, or_replace: bool) -> CreateDatabase:
    if_not_exists = p.if_not_exists()
    name = identifier(p)
    options = _database_options(p)
    return CreateDatabase(name, if_not_exists, or_replace, **options)


def _database_options(p: Stream) -> dict[str, Any]:
    options: dict[str, Any] = {"charset": None, "collation": None, "comment": None}
    while not p.at_end():
        p.accept("DEFAULT")
        if accept_charset_keyword(p):
            p.accept("=")
            options["charset"] = "default" if p.accept("DEFAULT") else charset_name(p)
        elif p.accept("COLLATE"):
            p.accept("=")
            options["collation"] = "default" if p.accept("DEFAULT") else any_word(p).lower()
        elif p.accept("COMMENT"):
            p.accept("=")
            options["comment"] = p.string()
        elif p.accept(_RETENTION):
            p.accept("=")
            options["retention"] = p.string()
        elif p.accept("ENCRYPTION"):
            p.accept("=")
            p.string()
        else:
            p.fail()
        p.accept(",")
    return options


# ── sequences ──


def _sequence(p: Stream, or_replace: bool, alter: bool) -> CreateSequence:
    if_not_exists = p.if_exists() if alter else p.if_not_exists()
    sequence = table_name(p)
    fields: dict[str, Any] = {}
    while not p.at_end() and _sequence_option(p, fields):
        p.accept(",")
    return CreateSequence(sequence, if_not_exists, or_replace, alter=alter, **fields)


def _sequence_option(p: Stream, fields: dict[str, Any]) -> bool:
    names = {
        "MINVALUE": "minimum",
        "MAXVALUE": "maximum",
        "CACHE": "cache",
        "START": "start",
        "INCREMENT": "increment",
        "RESTART": "restart",
    }
    key = p.token.key
    if key == "NO":
        p.advance()
        key = "NO" + p.token.key
    if key in ("NOMINVALUE", "NOMAXVALUE"):
        p.advance()
    elif key == "NOCACHE":
        p.advance()
        fields["cache"] = 0
    elif key in ("CYCLE", "NOCYCLE"):
        p.advance()
        fields["cycle"] = key == "CYCLE"
    elif key in ("ENGINE", "COMMENT"):
        p.advance()
        p.accept("=")
        any_word(p)
    elif key in names:
        p.advance()
        p.accept_any("WITH", "BY", "=")
        if key == "RESTART":
            fields["restarts"] = True
        if key != "RESTART" or not (p.at_end() or at_identifier(p)):
            fields[names[key]] = p.signed_integer()
    else:
        return False
    return True


# ── ALTER ──


def alter(p: Stream) -> Statement:
    p.advance()
    online = p.accept("ONLINE")
    ignore = p.accept("IGNORE")
    if p.accept("TABLE"):
        return alter_table(p, ignore, online)
    if p.accept_any("DATABASE", "SCHEMA"):
        name = identifier(p) if at_identifier(p) and p.token.key not in ("CHARSET", "COMMENT", _RETENTION) else None
        return AlterDatabase(name, **_database_options(p))
    if p.accept("SEQUENCE"):
        return _sequence(p, False, alter=True)
    if p.token.key in ("VIEW", "ALGORITHM", "DEFINER", "SQL"):
        return _create_view(p, False, alter=True)
    if p.at("USER"):
        return accounts.alter_user(p)
    return _create_unsupported(p, "ALTER")


# ── DROP ──


def drop(p: Stream) -> Statement:
    p.advance()
    temporary = p.accept("TEMPORARY")
    if p.accept_any("TABLE", "TABLES"):
        return drop_table(p, temporary)
    if p.at("SEQUENCE"):
        p.advance()
        if_exists = p.if_exists()
        return DropSequence(p.list_of(lambda: table_name(p)), if_exists, temporary)
    if temporary:
        p.fail()
    if p.accept("VIEW"):
        if_exists = p.if_exists()
        views = p.list_of(lambda: table_name(p))
        p.accept_any("RESTRICT", "CASCADE")
        return DropView(views, if_exists)
    if p.accept("INDEX"):
        return drop_index(p)
    if p.accept_any("DATABASE", "SCHEMA"):
        if_exists = p.if_exists()
        return DropDatabase(identifier(p), if_exists)
    if p.at("PREPARE"):
        from fauna.parser.ast import DeallocateStatement

        p.advance()
        return DeallocateStatement(identifier(p))
    return _create_unsupported(p, "DROP")
