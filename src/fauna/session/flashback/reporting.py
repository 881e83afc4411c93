"""What FLASHBACK TRANSACTION tells of its plan: the rows of a dry run, its digest, and the errors that name rows."""

from __future__ import annotations

import hashlib
import marshal
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fauna.catalog.literals import plain_text
from fauna.catalog.schema import MASK, Column
from fauna.errors import SqlError, error
from fauna.session.flashback import cells
from fauna.session.flashback.preview import Difference, Preview, encoded
from fauna.session.flashback.undo import ROW_ID, Undo, any_of, is_stored, is_unknown, is_unknown_sql, key_names, listed
from fauna.sqltypes import BYTES, CHARS, UBIGINT_TYPE, Kind, Stored

_NAMED_MAX: Final = 5
_COLUMNS_MAX: Final = 4
_VALUE_CHARACTERS: Final = 40
_PLAIN_MARSHAL: Final = 2  # the last version in which equal values have equal bytes
_MARSHAL_HEAD: Final = 5  # a tuple's type and length, which would make a digest depend on the size of batches
_SELECTED_MAX: Final = 1000
_OP: Final = "CASE WHEN w.n IS NULL THEN 'DELETE' WHEN m.n IS NULL THEN 'INSERT' ELSE 'UPDATE' END"


def row_name(undo: Undo, table: str, condition: str) -> str:
    """Return the table and the key of a row of a private table."""
    [values] = undo.space.rows(f"SELECT {', '.join(key_names(undo.key))} FROM {table} WHERE {condition}")
    if not undo.key:
        return f"{undo.label}(row {values[0]})"
    shown = [f"{column.name}={_shown(column, value)}" for (column, _), value in zip(undo.key, values, strict=True)]
    return f"{undo.label}({', '.join(shown)})"


def _shown(column: Column, value: Stored) -> str:
    if column.secret:
        return MASK
    if value is None or is_unknown(value):
        return "?"
    if isinstance(value, bytes) and column.sql_type.kind in BYTES:
        return f"0x{value.hex()[:_VALUE_CHARACTERS]}"
    text = plain_text(value, UBIGINT_TYPE if column.sql_type.kind is Kind.BIT else column.sql_type)[:_VALUE_CHARACTERS]
    return repr(text) if column.sql_type.kind in CHARS else text


def count(undo: Undo, condition: str) -> int:
    return int(undo.value(f"SELECT count(*) FROM {undo.plan} WHERE {condition}"))


def conflict_error(undos: Sequence[Undo], total: int) -> SqlError:
    """Return error 1020, with the first conflicts and the ways out."""
    named: list[str] = []
    for undo in undos:
        first = f"SELECT n FROM {undo.plan} WHERE conflict ORDER BY n LIMIT {_NAMED_MAX - len(named)}"
        named += [_conflict(undo, n) for (n,) in list(undo.space.rows(first))]
    rows = f"{total} rows conflict" if total > 1 else "1 row conflicts"
    advice = "Add ON CONFLICT SKIP to keep the later changes, ON CONFLICT OVERWRITE to lose them, or DRY RUN to list them"
    return error("ROWS_HAVE_CHANGED", undos[0].name, f"{rows}: {'; '.join(named)}{'; …' * (total > len(named))}. {advice}")


def _conflict(undo: Undo, n: int) -> str:
    names = [column.physical for column in undo.written]
    source = f"FROM {cells.joined(undo)} WHERE p.n = {n}"
    [(made, found, *values)] = undo.space.rows(f"SELECT m.n, t.id, {listed(names, 't')} {source}")
    [expected] = undo.space.rows(f"SELECT {cells.expected(undo, names)} {source}")
    if found is None:
        return f"{row_name(undo, undo.made, f'n = {n}')} was deleted"
    row = row_name(undo, undo.found, f"id = {found}")
    if made is None:
        return f"{row} was inserted again"
    columns = [column.name for at, column in enumerate(undo.written) if values[at] != expected[at]]
    return f"{row} in {', '.join(columns[:_COLUMNS_MAX])}{', …' * (len(columns) > _COLUMNS_MAX)}"


def must_be_writable(undo: Undo) -> None:
    """Raise error 1235 if the plan writes a value that a later ALTER TABLE has no place for."""
    tests = [
        is_unknown_sql(f"x.{each.physical}") + ("" if each.nullable or each.auto_increment else f" OR x.{each.physical} IS NULL")
        for each in undo.written
    ]
    rows = f"FROM {undo.plan} AS p CROSS JOIN {undo.target} AS x USING (n) WHERE p.applies AND {any_of(tests)}"
    for n, *failed in list(undo.space.rows(f"SELECT n, {', '.join(tests)} {rows} LIMIT 1")):
        column = next(column for column, fails in zip(undo.written, failed, strict=True) if fails)
        row = row_name(undo, undo.target, f"n = {n}")
        advice = "undo that ALTER TABLE first, or copy the old values from FOR SYSTEM_TIME AS OF"
        reason = f"column '{column.name}' has been altered, and the earlier value in {row} cannot be converted"
        raise error("CANNOT_UNDO", undo.name, f"{reason}; {advice}")


def describe(undo: Undo, preview: Preview) -> None:
    """Add a table's plan to a preview."""
    rows = f"FROM {cells.joined(undo)} LEFT JOIN {undo.target} AS x ON x.n = p.n"
    counts = undo.space.rows(f"SELECT {_OP}, sum(p.applies), sum(p.conflict) {rows} WHERE p.applies OR p.conflict GROUP BY 1")
    groups = {"conflict": "p.conflict", "deletion": "NOT p.conflict AND w.n IS NULL", "change": "NOT p.conflict AND w.n NOT NULL"}
    preview.add_table(undo.table, list(counts), _digest(undo, rows))
    for group, condition in groups.items():
        chosen = f"{rows} WHERE (p.applies OR p.conflict) AND {condition} ORDER BY p.n LIMIT {preview.listed}"
        for difference in _differences(undo, chosen):
            if not preview.add_row(group, difference):
                break


def _digest(undo: Undo, rows: str) -> bytes:
    """Hash the cells that the plan changes, so that a commit which writes only other cells leaves a preview valid."""
    values = ["p.n", "p.conflict", "p.applies", "t.id IS NULL"]
    for column in undo.written:
        now, target = f"t.{column.physical}", f"x.{column.physical}"
        is_kept = f"{now} IS {target} COLLATE BINARY"
        if column.on_update_now:
            is_kept += f" OR w.n NOT NULL AND m.n NOT NULL AND {cells.is_automatic(undo, column)}"
        is_made_up = column.physical not in undo.cells and column.physical in undo.opaque  # such as a new UUID
        values += [f"iif({is_kept}, NULL, {each})" for each in ([now] if is_made_up else [now, target])]
    hashed = hashlib.sha256()
    for first in range(0, len(values), _SELECTED_MAX):
        sql = f"SELECT {', '.join(values[first : first + _SELECTED_MAX])} {rows} WHERE p.applies OR p.conflict ORDER BY p.n"
        for batch in undo.batches(sql):
            hashed.update(marshal.dumps(batch, _PLAIN_MARSHAL)[_MARSHAL_HEAD:])
    return hashed.digest()


def _differences(undo: Undo, rows: str) -> Iterator[Difference]:
    names = [column.physical for column in undo.columns if is_stored(column)]
    forms = (f"t.id, {listed(names, 't')}", f"x.n, {listed(names, 'x')}", f"m.n, {cells.expected(undo, names)}")
    heads = undo.space.rows(f"SELECT coalesce(t.{ROW_ID}, w.{ROW_ID}, m.{ROW_ID}), p.conflict {rows}")
    for (key, is_conflict), *found in zip(heads, *[undo.space.rows(f"SELECT {form} {rows}") for form in forms], strict=True):
        now, target, expected = (encoded(_known(row[1:])) if row[0] is not None else b"" for row in found)
        yield Difference(undo.table, tuple(names), key, now, target, expected if is_conflict else now)


def _known(row: Sequence[Any]) -> list[Stored]:
    return [None if is_unknown(value) else value for value in row]
