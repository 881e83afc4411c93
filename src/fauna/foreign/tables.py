"""Transforms of tables and sequences, which replace or remove the features that the target lacks."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.foreign.context import Context, Note
from fauna.foreign.tree import NOTHING, SKIPPED, Element, Tree
from fauna.parser.lexer import read_integer

FLAT_GEOMETRY: Final = (
    "the stored bytes are the same, but the target computes on a plane: distances are in degrees instead of metres, and "
    "texts such as POINT(x y) have the longitude first"
)
_NAME_CHARS: Final = 64
_FLOAT_BYTES: Final = 4
_BIGINT_MAX: Final = 2**63 - 1
_ROW_TIME_TYPES: Final = {
    "START": "timestamp(6) NOT NULL DEFAULT current_timestamp(6) ON UPDATE current_timestamp(6)",
    "END": "datetime(6) NOT NULL DEFAULT '9999-12-31 23:59:59.999999'",  # MariaDB 11 ends current rows in 2106
    "BIGINT": "bigint(20) unsigned NOT NULL DEFAULT 0",  # transaction ids
}


def unique_foreign_key_names(tree: Tree, context: Context) -> Iterator[str]:
    """Rename foreign keys to <table>_ibfk_<n>.  From MariaDB 12.1, names are unique only in a table, and default to numbers."""
    table, names = tree.name.value, [key.name for key in tree.of_kind("FOREIGN") if key.name]
    used = {name.value.lower() for name in names}

    def generated(number: int) -> str:
        return f"{table[: _NAME_CHARS - len(f'_ibfk_{number}')]}_ibfk_{number}"

    for name in sorted(names, key=lambda name: not name.value.isdecimal()):  # so that each number can be kept
        if name.value.isdecimal() and not context.source.is_faunadb or context.is_key_taken(table, name.value):
            candidates = map(generated, count(int(name.value[:9]) if name.value.isdecimal() else 1))
            new = next(each for each in candidates if each.lower() not in used and not context.is_key_taken(table, each))
            used.add(new.lower())
            yield Note(f"the foreign key {name.text} is renamed to {quote_name(new)}, so that its name is unique in the database")
            name.text = quote_name(new)
    for action in tree.options.split() if tree.verb == "ALTER" and not context.source.is_faunadb else ():
        if action.find("DROP", "FOREIGN", "KEY") and action[-1].value.isdecimal():
            action[-1].text = quote_name(generated(int(action[-1].value[:9])))


def nullable_counter(tree: Tree) -> Element | None:
    """Return the AUTO_INCREMENT column that allows NULL according to SHOW CREATE TABLE."""
    found = (each for each in tree.columns if each.is_shown and each.has("AUTO_INCREMENT") and not each.has("NULL", "KEY"))
    return next(found, None)


def explicit_null(tree: Tree, context: Context) -> None:
    """Add the NULL that SHOW CREATE TABLE omits after AUTO_INCREMENT, which otherwise implies NOT NULL."""
    if context.source.version and tree.verb == "CREATE" and (column := nullable_counter(tree)):
        column.find("AUTO_INCREMENT").text += " NULL"


def local_sequences(tree: Tree, context: Context) -> None:
    """Remove the source database's name before its own sequences, because the copy may have another name."""
    for _, arguments in tree.top.calls("NEXTVAL", "LASTVAL", "SETVAL") if tree.kind == "TABLE" else ():
        if (dot := arguments.inner.find(".")).next.value in context.sequences and context.database in ("", dot.prev.value):
            dot.prev.to(dot).replace()


def table_encryption(tree: Tree, context: Context) -> Iterator[str]:
    """Report a table option that FaunaDB accepts without effect."""
    values = [node.next.next.value.upper() for node in tree.options if node.value.upper() in ("ENCRYPTED", "ENCRYPTION")]
    if {"Y", "YES"} & set(values):
        yield "the table's own encryption: FaunaDB encrypts whole data directories (`faunadb encrypt`)"


def mysql_clauses(tree: Tree, context: Context) -> Iterator[str]:
    """Respell or report the clauses that MySQL 8 writes in versioned comments, which MariaDB and FaunaDB would skip."""
    for comment in [token for token in tree.tokens if token.kind == SKIPPED and tree.kind in ("TABLE", "INDEX")]:
        clause, element = comment.value, next((each for each in tree.elements if comment.prev in each), None)
        column = element.name.text if element and element.kind == "COLUMN" else ""
        if clause == "INVISIBLE" and not column:
            comment.text = "" if comment.prev.key == "IGNORED" else "IGNORED"
        elif clause in ("INVISIBLE", "NOT ENFORCED"):
            comment.text = clause
        else:
            comment.text = ""
            effect = f": {FLAT_GEOMETRY}" if clause.startswith("SRID ") and clause != "SRID 0" else ""
            if not clause.endswith("ENCRYPTION='N'"):
                yield f"{clause[:80]}{f' of the column {column}' if column else ''}{effect}"
    for each in tree.columns:
        if each.type.key == "GEOMCOLLECTION":
            each.type.text = "geometrycollection"


def invisible_columns(tree: Tree, context: Context) -> Iterator[str]:
    for column in () if context.source.is_mariadb else tree.columns:
        if column.has("INVISIBLE") and column.find("NOT", "NULL") and not column.has("DEFAULT", "AUTO_INCREMENT", "AS"):
            column.find("INVISIBLE").text = ""
            yield f"INVISIBLE of the column {column.name.text}: it has no default"


def multi_valued_keys(tree: Tree, context: Context) -> Iterator[str]:
    for key in tree.of_kind("KEY", "UNIQUE"):
        if any(cast.inner and cast.inner[-1].key == "ARRAY" for _, cast in key.calls("CAST")):
            yield omitted(key, key.drop(), "multi-valued indexes are not supported")


def omitted(element: Element, text: str, why: str) -> str:
    """Describe a key or check that is left out."""
    what = f"the check {quote_name(element.name.value)}" if element.kind == "CHECK" and element.name else text[:120]
    return f"{what}: {why}" + "; uniqueness is no longer enforced" * (element.kind == "UNIQUE")


def keys_on_generated_columns(tree: Tree, context: Context) -> Iterator[str]:
    generated = {column.name.value.lower() for column in tree.columns if column.expression}
    for key in tree.of_kind("PRIMARY", "SPATIAL", "COLUMN"):
        names = [key.name] if key.kind == "COLUMN" else [part[0] for part in key.parts]
        if generated.isdisjoint(name.value.lower() for name in names):
            continue
        if key.kind == "SPATIAL":
            yield f"{key.drop()}, because its column is generated"
        elif primary := key.find("PRIMARY"):
            primary.text = "UNIQUE"
            yield "the primary key on a generated column: it is a unique key"


def unenforced_checks(tree: Tree, context: Context) -> list[str]:
    return [check.drop()[:80] for check in tree.of_kind("CHECK") if check.find("NOT", "ENFORCED")]


def vectors(tree: Tree, context: Context) -> Iterator[str]:
    yield from [key.drop() for key in tree.of_kind("VECTOR")]
    for column in tree.columns:
        if column.type.key == "VECTOR" and (size := str(column.type.next.inner)).isdecimal():
            binary = f"varbinary({read_integer(size) * _FLOAT_BYTES})"
            column.type.to(column.type.next).replace(binary)
            effect = f"it is {binary} with the same bytes, without vector functions"
            yield f"the type vector({size}) of the column {column.name.text}: {effect}"


def newer_uuids(tree: Tree, context: Context) -> Iterator[str]:
    for column in tree.columns:
        for name, _ in column.calls("UUID_V4", "UUID_V7"):
            yield f"{name.text}() in the default of the column {column.name.text}: new rows get uuid(), which is predictable"
            name.text = "uuid"


def sequence_types(tree: Tree, context: Context) -> Iterator[str]:
    if tree.kind != "SEQUENCE" or not (start := tree.top.find("AS")):
        return
    clause = start.to(start.next.next if start.next.next.key in ("SIGNED", "UNSIGNED") else start.next)
    maximum, bound = tree.top.find("MAXVALUE").next, ""
    if maximum.text.isdecimal():
        maximum.text = str(min(read_integer(maximum.text), _BIGINT_MAX - 1))
        bound = f" up to {maximum.text}"
    yield f"{str(clause).upper()} of the sequence {tree.name.text}: it is a BIGINT{bound}"
    clause.replace()


def application_periods(tree: Tree, context: Context) -> Iterator[str]:
    for key in tree.of_kind("PRIMARY", "UNIQUE"):
        if any(part.find("WITHOUT", "OVERLAPS") for part in key.parts):
            yield f"{key.drop()}: overlaps are no longer refused"
    for period in tree.of_kind("PERIOD"):
        if len(period.parts) == 2 and not period.has("SYSTEM_TIME"):
            name, check = period[2].text, " < ".join(map(str, period.parts))
            period.replace(f"CONSTRAINT {name} CHECK ({check})")
            yield f"PERIOD FOR {name}: only its check {check} is kept"


def system_periods(tree: Tree, context: Context) -> Iterator[str]:
    """Make ordinary columns of ROW START and ROW END, and take ROW END out of the unique keys, where MariaDB adds it."""
    for period in [each for each in tree.of_kind("PERIOD") if each.has("SYSTEM_TIME") and each.parts]:
        for key in tree.of_kind("PRIMARY", "UNIQUE"):
            if len(key.parts) > 1 and (last := key.parts[-1][0]).value == period.parts[-1][0].value:
                last.prev.to(last).replace()
        for column in tree.columns:
            if (edge := column.find("AS", "ROW").next.next).key in ("START", "END"):
                column.type.to(edge).replace(_ROW_TIME_TYPES.get(column.type.key, _ROW_TIME_TYPES[edge.key]))
        yield f"{period.drop()}: these are ordinary columns here"
    for column in tree.columns:
        if without := column.find("WITHOUT", "SYSTEM", "VERSIONING"):
            without.to(without.next.next).replace()
            yield f"WITHOUT SYSTEM VERSIONING of the column {column.name.text}: every column has a history here"


def history_partitions(tree: Tree, context: Context) -> Iterator[str]:
    if start := tree.options.find("PARTITION", "BY", "SYSTEM_TIME"):
        clause = start.to(NOTHING)
        yield str(clause)[:80]
        clause.replace()


def large_counters(tree: Tree, context: Context) -> Iterator[str]:
    option = tree.options.find("AUTO_INCREMENT", "=")
    if (value := option.next.next).text.isdecimal() and read_integer(value.text) > _BIGINT_MAX and option.prev.key != ",":
        yield f"AUTO_INCREMENT={value.text}"
        option.to(value).replace()
