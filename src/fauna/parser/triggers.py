"""CREATE and DROP TRIGGER."""

from __future__ import annotations

from fauna.parser.ast.triggers import CreateTrigger, DropTrigger
from fauna.parser.core import Stream
from fauna.parser.names import identifier, table_name
from fauna.parser.routine_bodies import body


def create_trigger(p: Stream, or_replace: bool) -> CreateTrigger:
    """Parse TRIGGER [IF NOT EXISTS] name time event ON t FOR EACH ROW [FOLLOWS | PRECEDES other] body, after CREATE."""
    start = p.token.start
    p.expect("TRIGGER")
    if_not_exists = p.if_not_exists()
    name = table_name(p)
    time = "BEFORE" if p.expect_any("BEFORE", "AFTER") == "BEFORE" else "AFTER"
    event = p.expect_any("INSERT", "UPDATE", "DELETE")
    p.expect("ON")
    at_table = p.token.start
    table = table_name(p)
    table_end = p.tokens[p.position - 1].end
    p.expect_words("FOR", "EACH", "ROW")
    row_end, order = p.tokens[p.position - 1].end, None
    at_body = p.token.start
    tail = p.text[table_end:at_body]
    if p.at("FOLLOWS") or p.at("PRECEDES"):
        order = p.advance().key, identifier(p)
        at_body = p.token.start
        tail = f"{p.text[table_end:row_end]} "
    p.markers_allowed = False
    statement = body(p)
    return CreateTrigger(
        name, time, event, table, statement, p.source(at_body),  # type: ignore[arg-type]
        p.text[start:at_table], p.text[at_table:table_end], tail, order, or_replace, if_not_exists,
    )  # fmt: skip


def drop_trigger(p: Stream) -> DropTrigger:
    p.expect("TRIGGER")
    if_exists = p.if_exists()
    return DropTrigger(table_name(p), if_exists)
