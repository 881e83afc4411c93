"""Transforms of the expressions and names in tables, views and stored programs, which keep the meaning that the source gives."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.foreign.context import Context, Note
from fauna.foreign.tree import NOTHING, PROGRAMS, Phrase, Tree
from fauna.parser.lexer import DECIMAL, INTEGER, QUOTED, STRING, VARIABLE, WORD

_TIMES: Final = ("DATETIME", "TIMESTAMP", "TIME")
_CONVERTING: Final = ("INT", "DECIMAL", "FLOAT", "DOUBLE", "DATE", "YEAR", *_TIMES)  # the ends of type names
_DIGITS_MAX: Final = 6


def renamed_database(tree: Tree, context: Context) -> Iterator[Note]:
    """Replace the source database as a qualifier, so that the copy does not read or write the original.

    `old.x` can also be a column.  The tree therefore stays unchanged if anything else in it has that name."""
    old, new = context.database, context.into
    if not old or not new or old == new or tree.kind not in (*PROGRAMS, "VIEW", "TABLE"):
        return
    uses = [node for node in tree.tokens if node.kind in (WORD, QUOTED) and node.value == old]
    uses = [node for node in uses if node.next.kind != VARIABLE or node.next.gap]  # an account's name
    is_row = old.lower() in ("old", "new") and tree.kind == "TRIGGER"
    if uses and not is_row and all(node.next.key == "." and node.prev.key != "." for node in uses):
        for node in uses:
            node.text = quote_name(new)
        yield Note(f"its references to the database {old} now name {new}")
    before = r"\b(?i:FROM|JOIN|INTO|UPDATE|CALL)\s+" if is_row else ""
    if re.search(rf"""{before}[`"]?(?<![\w$@.]){re.escape(old)}[`"]?\s*\.""", str(tree)):  # also in strings, for EXECUTE
        yield Note(f"it may still use the database {old} instead of {new}; check where its definition has `{old}.`")


def mysql_tokens(tree: Tree, context: Context) -> None:
    """Respell what only MariaDB and FaunaDB evaluate: `/*M! … */` is a comment in MySQL, and a bare `current_role` a name."""
    for token in tree.tokens if tree.kind in (*PROGRAMS, "VIEW") else ():
        token.gap = token.gap.replace("/*M!", "/* M!")
        if token.key == "CURRENT_ROLE" and token.next.key != "(" and token.prev.key != ".":
            token.text = quote_name(token.text)


def offset_as_name(tree: Tree, context: Context) -> Iterator[str]:
    """Quote the name `offset`, which MySQL does not reserve."""
    for token in tree.tokens if tree.kind and not context.source.is_mariadb else ():
        is_keyword = token.prev.prev.key == "LIMIT" or token.next.kind == INTEGER or token.next.next.key in ("ROW", "ROWS")
        if token.key == "OFFSET" and not is_keyword and token.prev.key != ".":
            token.text = quote_name(token.text)
            yield "the unquoted spelling of the name offset, which is a reserved word here"


def truncating_mode(tree: Tree, context: Context) -> None:
    """Remove MySQL's TIME_TRUNCATE_FRACTIONAL from sql_mode, because truncation is the default here."""
    for node in tree.top if tree.verb == "SET" else ():
        if node.kind == STRING and node.prev.prev.key == "SQL_MODE":
            node.text = re.sub(r",?\bTIME_TRUNCATE_FRACTIONAL\b", "", node.text)


def late_event_end(tree: Tree, context: Context) -> Iterator[str]:
    end = tree.name.to(tree.top.find("DO")).find("ENDS").next if tree.kind == "EVENT" else NOTHING
    if end.kind == STRING and end.value >= "2038-01-18":  # in any time zone
        yield f"ENDS {end.text}, which is after January 2038: the event has no end"
        end.prev.to(end).replace()


def untyped_extractions(phrase: Phrase) -> list[Phrase]:
    """Return the calls of JSON_EXTRACT, which is how MySQL prints `->`, whose results are neither unquoted nor cast to JSON."""
    calls = [call for call in phrase.calls("JSON_EXTRACT") if call[0].up.prev.key != "JSON_UNQUOTE"]
    return [call for call in calls if (call[1].next.key, call[1].next.next.key) != ("AS", "JSON")]


def operator_after(phrase: Phrase) -> str:
    """Return the key that follows a phrase, without any NOT."""
    after = phrase[-1].next
    return after.next.key if after.key == "NOT" else after.key


def json_types(tree: Tree, context: Context) -> None:
    """Make views, IN, and numeric and temporal generated columns read JSON_EXTRACT as MySQL does: true is 1, and "7" is 7."""
    calls = untyped_extractions(tree.top) if tree.kind == "VIEW" else []
    for element in tree.elements:
        converts = element.type.key.endswith(_CONVERTING) and element.type.key != "POINT" and element.expression
        calls += [call for call in untyped_extractions(element) if converts or operator_after(call) == "IN"]
    for call in calls:
        call.wrap("cast(", " as json)")


def without_json_casts(tree: Tree, context: Context) -> Iterator[str]:
    for name, arguments in tree.top.calls("CAST"):
        if [node.key for node in arguments.inner] == ["JSON_EXTRACT", "(", "AS", "JSON"]:
            value = str(Phrase(arguments.inner[:2]))
            yield f'the JSON type of {value[:80]}: values such as true and "7" convert and compare differently'
            name.text = ""
            Phrase(arguments.inner[2:]).replace()


def regexp_operator(tree: Tree, context: Context) -> Iterator[str]:
    """Restore REGEXP with a literal pattern, which MySQL prints as a function that MariaDB lacks."""
    for name, arguments in tree.top.calls("REGEXP_LIKE"):
        parts = arguments.inner.split()
        if len(parts) == 2 and max(map(len, parts)) <= 2 and parts[1][-1].kind == STRING:
            name.text, parts[0][-1].next.text = "", " regexp "
            yield f"regexp_like(): it is written as {str(Phrase([arguments]))[:80]}"


def rounded_times(tree: Tree, context: Context) -> None:
    """Make generated columns round the fraction of a second that their type lacks, as MySQL does; FaunaDB would cut it.

    MariaDB cannot index the result, so it is not for a cluster."""
    times = [column for column in tree.columns if column.type.key in _TIMES]
    scales = {column.name.value: int(str(column.parts[0])) if column.parts else 0 for column in times}
    for column in times:
        scale, tokens = scales[column.name.value], list(column.expression.tokens())
        adds_digits = any(each.is_call or each.kind in (STRING, DECIMAL) or "MICROSECOND" in each.key for each in tokens)
        has_digits = any(scales.get(each.value, _DIGITS_MAX) > scale for each in tokens if each.kind == QUOTED)
        if scale < _DIGITS_MAX and (adds_digits or has_digits):
            kind = "time" if column.type.key == "TIME" else "datetime"
            column.expression.wrap("round(cast(", f" as {kind}({_DIGITS_MAX})),{scale})")
