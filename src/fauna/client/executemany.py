"""executemany: one statement, many rows of parameters."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from datetime import tzinfo
from itertools import islice
from string.templatelib import Template
from typing import Any, Final

from fauna.client.plain_values import from_arrays
from fauna.client.queries import Query, must_be_text, with_plain_values
from fauna.client.session_rules import SessionRules
from fauna.client.templates import for_many_rows
from fauna.link.interface import Answer, Runner
from fauna.link.placeholders import Statement, arrange, statement_of

ROWS_MAX: Final = 500  # rows in one statement
PARAMS_MAX: Final = 10_000  # parameters in one statement; the protocol's own limit is 65,535
BYTES_MAX: Final = 1 << 20  # text and bytes after which a statement is sent; far below max_allowed_packet

# INSERT … VALUES (one group with placeholders) [ON DUPLICATE KEY UPDATE without placeholders]
_VALUES: Final = re.compile(r"^(\s*(?:INSERT|REPLACE)\b.+?\bVALUES?\s*)(\(.*\))(\s*(?:ON\s+DUPLICATE\b.*)?;?\s*)$", re.I | re.S)
_SEES_EARLIER_ROWS: Final = re.compile(r"\b(?:SELECT|LAST_INSERT_ID|ROW_COUNT)\b|@", re.I)
_PLACEHOLDER: Final = re.compile(r"%\((?:[^)]*)\)s|%s|\?")


def run_many(link: Runner, query: Query, rows: Iterable[Any], zone: tzinfo | None = None) -> Answer:
    """Run a statement for each row of parameters. The result has the summed counts and the last insert id."""
    rules = SessionRules(link, zone)
    sql = for_many_rows(query, rules) if isinstance(query, Template) else must_be_text(query)
    form = _multi_row_form(sql)
    rows = iter(rows)
    total = Answer(None, [], 0, 0, 0)
    if form is None:
        for row in rows:
            _add(total, link.run(*with_plain_values(sql, row, rules)))
        return total
    head, group, tail = form
    statement = statement_of(group)
    width = max(1, statement.count)
    size = max(1, min(ROWS_MAX, PARAMS_MAX // width))
    while (batch := _batch(rows, statement, size))[0]:
        groups, values = batch
        _add(total, link.run(*with_plain_values(head + ", ".join(groups).replace("%", "%%") + tail, values, rules)))
    return total


def _batch(rows: Iterator[Any], statement: Statement, size: int) -> tuple[list[str], list[Any]]:
    """Return the value groups and the flattened values for the next statement; there is no group at the end."""
    data_bytes = 0
    groups: list[str] = []
    values: list[Any] = []
    for row in islice(rows, size):
        text, ordered = arrange(statement, row if type(row) in (tuple, dict) else from_arrays(row))
        values.extend(ordered)
        groups.append(text)
        data_bytes += sum(len(value) for value in ordered if isinstance(value, (str, bytes)))
        if data_bytes > BYTES_MAX or len(values) >= PARAMS_MAX:
            break
    return groups, values


def _add(total: Answer, answer: Answer) -> None:
    total.affected_rows += answer.raise_pending_error().affected_rows
    total.warnings += answer.warnings
    total.insert_id = answer.insert_id or total.insert_id


def _multi_row_form(sql: str) -> tuple[str, str, str] | None:
    """Split an INSERT into (head, value group, tail) if more groups can be added; otherwise return None."""
    match = _VALUES.match(sql)
    if match is None:
        return None
    head, group, tail = match.groups()
    if _PLACEHOLDER.search(head) or _PLACEHOLDER.search(tail) or _SEES_EARLIER_ROWS.search(group + tail):
        return None
    if not _PLACEHOLDER.search(group) or not _is_one_group(group):
        return None
    return head, group, tail


def _is_one_group(text: str) -> bool:
    """Return whether `text` is a single balanced (…). Text that contains quotes is rejected."""
    if "'" in text or '"' in text or "`" in text:
        return False
    depth = 0
    for position, char in enumerate(text):
        depth += (char == "(") - (char == ")")
        if depth == 0:
            return position == len(text) - 1
    return False
