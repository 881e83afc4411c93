"""Refusal of new table expressions that a data node would evaluate differently from the client's session. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

from fauna.catalog.schema import Table
from fauna.errors import unsupported
from fauna.parser import ast, parse_expression
from fauna.parser.trees import walk

SETTINGS: Final = {
    "lc_time_names": ("monthname(", "dayname(", "date_format(", "from_unixtime("),
    "default_week_format": ("week(", "extract(week"),
    "div_precision_increment": (" / ",),
    "default_regex_flags": ("regexp",),
}
"""The variables that DDL does not take to the data nodes, with the parts of a normalized expression that depend on each."""
_VARIABLES: Final = (ast.UserVariable, ast.SystemVariable, ast.AssignVariable)


def check_added_defaults(old: Table, new: Table, changed_settings: Collection[str]) -> None:
    """Refuse an added column whose default would give the existing rows other values than it gives a new row."""
    known = {column.number for column in old.columns}
    for text in [column.default_expr for column in new.columns if column.default_expr and column.number not in known]:
        needs = [name for name in changed_settings if any(part in text.lower() for part in SETTINGS[name])]
        if any(map(_reads_session, walk(parse_expression(text)))):
            needs.append("the session")
        if _named_zones([text]):
            needs.append("a named time zone")
        if needs:
            raise unsupported(f"adding a column whose default depends on {needs[0]}, on a cluster; set the default afterwards")


def check_zones(before: Iterable[Table], after: Iterable[Table]) -> None:
    """Refuse a new named time zone in a generated column or CHECK. Without time zone tables, CONVERT_TZ returns NULL."""
    if _named_zones(_computed(after)) - _named_zones(_computed(before)):
        raise unsupported("CONVERT_TZ with a named time zone in a generated column or CHECK, on a cluster; use a trigger")


def _computed(tables: Iterable[Table]) -> Iterable[str]:
    for table in tables:
        yield from [column.generated for column in table.columns]
        yield from [check.text for check in table.checks]


def _reads_session(node: object) -> bool:
    if isinstance(node, ast.NextValue):
        return node.previous
    return isinstance(node, _VARIABLES) or isinstance(node, ast.Call) and node.name in ("DATABASE", "SCHEMA")


def _named_zones(texts: Iterable[str]) -> set[str]:
    nodes = [node for text in texts if "convert_tz" in text.lower() for node in walk(parse_expression(text))]
    zones = [zone for node in nodes if isinstance(node, ast.Call) and node.name == "CONVERT_TZ" for zone in node.args[1:]]
    names = {zone.value.upper() for zone in zones if isinstance(zone, ast.Literal) and isinstance(zone.value, str)}
    return {name for name in names if name[:1].isalpha()} - {"SYSTEM"}
