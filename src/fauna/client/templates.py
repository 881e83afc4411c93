"""Template strings as queries, with psycopg's format specifiers.

    {value}    a bound parameter; also {value:s}, {value:b} and {value:t}
    {name:i}   an identifier; a tuple gives a qualified one
    {value:l}  a literal, for statements that take no parameters
    {part:q}   another template

A template becomes a text with `%s` placeholders, which is the same for all values of the parameters and so keeps its plan.
"""

from __future__ import annotations

from functools import lru_cache
from string.templatelib import Interpolation, Template
from typing import Any, Final

from fauna.catalog.literals import quote_name
from fauna.client.literals import literal
from fauna.client.session_rules import SessionRules
from fauna.link.exceptions import ProgrammingError
from fauna.link.sql_text import masked_program

_BOUND: Final = ("", "s", "b", "t")


def with_placeholders(template: Template, rules: SessionRules) -> tuple[str, tuple[Any, ...] | None]:
    """Return the statement and its parameters, or None for them if there are none. A `%` or `?` in the template is text."""
    strings, fields = _flattened(template)
    _must_be_outside_quotes(strings, fields, rules)
    if _has_marker(strings, True) and _has_marker(strings, False):
        raise ProgrammingError(0, 'a template has no ? placeholders: write the value in braces, as in t"… id = {id}"')
    parts, values = [strings[0]], []
    for field, text in zip(fields, strings[1:], strict=True):
        if field.format_spec in _BOUND:
            values.append(field.value)
            parts.append(text)
        else:
            parts[-1] += _merged(field, rules) + text
    if not values:
        return parts[0], None
    return "%s".join([part.replace("%", "%%") for part in parts]), tuple(values)


def for_many_rows(template: Template, rules: SessionRules) -> str:
    """Return a statement whose own placeholders take the rows' values. The template's values become literals."""
    strings, fields = _flattened(template)
    _must_be_outside_quotes(strings, fields, rules)
    merged = [_merged(field, rules).replace("%", "%%") for field in fields]
    return "".join([text + value for text, value in zip(strings, [*merged, ""], strict=True)])


def _flattened(template: Template) -> tuple[tuple[str, ...], tuple[Interpolation[Any], ...]]:
    """Return the texts and the interpolations between them, with nested templates expanded."""
    strings, fields = [template.strings[0]], list[Interpolation[Any]]()
    for field, text in zip(template.interpolations, template.strings[1:], strict=True):
        if field.conversion:
            raise _refused(field, f"the conversion !{field.conversion} is not supported")
        if field.format_spec not in (*_BOUND, "i", "l", "q"):
            raise _refused(field, "the format must be i (identifier), l (literal) or q (template), or none for a parameter")
        if isinstance(field.value, Template) != (field.format_spec == "q"):
            raise _refused(field, 'a nested template needs the format :q, and :q takes only a template, t"…"')
        if field.format_spec == "q":
            inner, more = _flattened(field.value)
            strings[-1:] = [strings[-1] + inner[0], *inner[1:]]
            strings[-1] += text
            fields += more
        else:
            strings.append(text)
            fields.append(field)
    return tuple(strings), tuple(fields)


def _merged(field: Interpolation[Any], rules: SessionRules) -> str:
    if field.format_spec != "i":
        return literal(field.value, rules)
    parts = field.value if isinstance(field.value, tuple) else (field.value,)
    if not parts or not all(isinstance(part, str) and part and "\0" not in part for part in parts):
        raise _refused(field, f"an identifier must be a non-empty string without NUL, or a tuple of them, not {field.value!r}")
    return quote_name(*parts)


def _must_be_outside_quotes(strings: tuple[str, ...], fields: tuple[Interpolation[Any], ...], rules: SessionRules) -> None:
    """Refuse a value inside quotes or a comment, where its own quotes would not protect it."""
    place = _first_quoted(strings, True)
    if place != (other := _first_quoted(strings, False)) and not rules.has_backslash_escapes:
        place = other
    if place is not None:
        raise _refused(fields[place], "a value cannot be inside quotes or a comment; for LIKE, put the % signs in the value")


@lru_cache(maxsize=4096)
def _first_quoted(strings: tuple[str, ...], escapes: bool) -> int | None:
    """Return the number of the first interpolation that is inside quotes or a comment, also an executable or unclosed one."""
    text = "?".join(strings).replace("/*!", "/* ").replace("/*M!", "/*  ")
    mask, at = masked_program(text + "\n*/`", backslash_escapes=escapes), -1
    for place, before in enumerate(strings[:-1]):
        at += len(before) + 1
        if mask[at] != "?":
            return place
    return None


@lru_cache(maxsize=4096)
def _has_marker(strings: tuple[str, ...], escapes: bool) -> bool:
    return "?" in masked_program(" ".join(strings), backslash_escapes=escapes)


def _refused(field: Interpolation[Any], reason: str) -> ProgrammingError:
    return ProgrammingError(0, f"{{{field.expression}{':' if field.format_spec else ''}{field.format_spec}}}: {reason}")
