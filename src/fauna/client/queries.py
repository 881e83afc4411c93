"""A program's query and parameters, as the text and the plain values that a link takes."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import tzinfo
from string.templatelib import Template
from typing import Any

from fauna.client.plain_values import PLAIN, RepeatedTime, from_arrays, plain_value
from fauna.client.session_rules import SessionRules
from fauna.client.templates import with_placeholders
from fauna.link.exceptions import ProgrammingError
from fauna.link.interface import Runner
from fauna.link.placeholders import in_order, statement_of

type Query = str | Template

_are_plain = PLAIN.issuperset


def plain_query(runner: Runner, sql: Query, params: Any, zone: tzinfo | None = None) -> tuple[str, Any]:
    """Return the arguments for `runner.run`. `zone` is that of `SessionRules`."""
    if type(sql) is str and (params is None or type(params) is tuple and _are_plain(map(type, params))):
        return sql, params
    rules = SessionRules(runner, zone)
    if isinstance(sql, Template):
        if params is not None:
            raise ProgrammingError(0, "a template takes no further parameters: write the values in its braces")
        sql, params = with_placeholders(sql, rules)
    return with_plain_values(must_be_text(sql), params, rules)


def must_be_text(sql: object) -> str:
    if not isinstance(sql, str):
        raise ProgrammingError(0, f"a statement must be a string or a template, not {type(sql).__name__}")
    return sql


def with_plain_values(sql: str, params: Any, rules: SessionRules) -> tuple[str, Any]:
    """Convert the parameters. The text changes only for a RepeatedTime."""
    if params is None:
        return sql, None
    params = from_arrays(params)
    if not isinstance(params, (tuple, list, Mapping)):
        params = (params,)
    if isinstance(params, (tuple, list)):
        if _are_plain(map(type, params)):
            return sql, params
        values = params = [value if type(value) in PLAIN else plain_value(value, rules) for value in params]
    else:
        if type(params) is dict and _are_plain(map(type, params.values())):
            return sql, params
        params = {name: plain_value(value, rules) for name, value in params.items()}
        values = params.values()
    return _with_instants(sql, params, rules) if RepeatedTime in map(type, values) else (sql, params)


def _with_instants(sql: str, params: Any, rules: SessionRules) -> tuple[str, Any]:
    statement = statement_of(sql, escapes="\\" not in sql or rules.has_backslash_escapes)
    values = in_order(statement, params)
    marks = ["FROM_UNIXTIME(%s)" if type(value) is RepeatedTime else "%s" for value in values]
    text = "".join([part.replace("%", "%%") + mark for part, mark in zip(statement.parts, [*marks, ""], strict=True)])
    return text, [value.unix_time if type(value) is RepeatedTime else value for value in values]
