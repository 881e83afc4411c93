"""Functions that SQLite calls back, which look at the running statement: user variables, counters, keys, checks.

um(changed)                 an UPDATE's row matched; counts it, and whether it changes; gives `changed`
um_row()                    asked before it where computing the new values may warn, which they then do once a row
tick()                      the next row of INSERT … SELECT begins, for messages that number rows
uv_get(name, type)  uv_set(name, value, type)   user variables inside a statement
uv_true(text)               whether the text that `:=` has assigned is true; it never warns
set_insert_id(n)            LAST_INSERT_ID(n); get_insert_id(before) what it has set in this statement, else `before`
null_for(column, zero)      NULL for a NOT NULL column: error 1048, or `zero` with a warning
onerow(count, value)        a scalar subquery's value; error 1242 when there is a second row
row_key(…)                  one blob of several values
tsl(text, zone, digits)     TIMESTAMP as stored (UTC) to the session's zone; ts_utc(text, zone, schema, table, column) back
seq_next(id), seq_last(id), seq_set(id, value, used), seq_read(id, which)   sequences
routine_(schema, name, text, signature, …)   a stored function's value; a_group_rows(…) what one that aggregates is given
variable_(slot)             what a variable of the running body holds now
refuse_row(schema, table, what), refuse_auto(schema, table)   errors of row policies
json_(value, name, schema, table)   the value of an encrypted column, which must be JSON
json_number, json_integer, json_real(text)  what JSON_EXTRACT has found, as a number
json_stored(text)                           a JSON value for a numeric or temporal column
fk_checks()                 foreign_key_checks
b2t, decode_, encode_, recode_  bytes and character sets; d_arg(x, scale) a DECIMAL as text
r_round, r_truncate, i_round, i_truncate    ROUND and TRUNCATE of doubles and integers
group_concat_(value, separator, key, limit, offset), first_(value)   aggregates; window_concat_(…) the former over a window
countdown_()   a smaller number at each call
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable
from decimal import Decimal
from functools import partial
from typing import Any, Final

import apsw

from fauna import deferred
from fauna.catalog.charsets import Charset, charset_of, find_charset, must_charset
from fauna.catalog.values import text_of
from fauna.errors import CONDITIONS, error, unsupported
from fauna.long_strings import by_pieces
from fauna.parser.raw_text import raw
from fauna.plan.context import IGNORING, LEFT, READ, SequenceValues, current, this_thread
from fauna.shard.supervisor import paced
from fauna.sql import user_variables
from fauna.sql.convert import Mode, StoreLabel, conversion, timestamp_from_utc
from fauna.sql.convert.altered_text import leading_integer, shortened
from fauna.sql.convert.modes import report
from fauna.sql.convert.numbers import double_prefix, round_real, text_of_bytes
from fauna.sql.convert.operand import decoded, text_bound
from fauna.sql.convert.timestamp import store_timestamp
from fauna.sql.convert.timestamp import zone as session_zone
from fauna.sql.functions.geometry import bound
from fauna.sql.functions.json_scalars import integer_of, number_text, real_of, stored_text
from fauna.sql.functions.json_text import is_json
from fauna.sql.functions.time_zone import steady_offset_s
from fauna.sql.runtime import index_bounds
from fauna.sql.runtime.arithmetic import rounded
from fauna.sql.runtime.assigned_values import register_assigned_values
from fauna.sql.runtime.declared import bytes_of, checked, compared
from fauna.sql.runtime.functions_in_c import register_scalar
from fauna.sql.runtime.group_concat import register_group_concat
from fauna.sql.runtime.group_rows import GroupRows
from fauna.sql.runtime.quiet import register_quiet
from fauna.sql.user_variables import kept
from fauna.sqltypes import INT64_MAX, INT64_MIN, Kind, SqlType, scaled_of, to_unsigned


def _um(changed: Any) -> Any:
    context = getattr(this_thread, "context", None) or current()
    context.matched += 1
    context.row = context.matched
    if changed:
        context.changed += 1
        context.muted = context.row_muting
    return changed


def _um_row() -> int:
    context = getattr(this_thread, "context", None) or current()
    context.row = context.matched + 1
    context.muted = False
    context.row_muting = True
    return 1


def _tick() -> None:
    current().row += 1


def type_of_key(key: str) -> SqlType:
    """Return the type that `bind.variables.type_key` wrote."""
    kind, length, scale, unsigned, collation, wide = key.split(":")
    return SqlType(Kind(int(kind)), int(length), int(scale), unsigned == "1", collation=collation, wide=wide == "1")


def _uv_set(name: str, value: Any, key: str) -> Any:
    variable = kept(type_of_key(key), value)
    user_variables.store(current().user_variables, name, variable)
    return variable[1]


def _routine(schema: str, name: str, text: str, signature: str, *values: Any) -> Any:
    function = current().session.function
    if function is None:
        raise unsupported("a stored function in this context")
    return function(schema, name, text, signature, values)


def _variable(slot: int) -> Any:
    return current().session.variable(slot)


def _uv_get(name: str, key: str) -> Any:
    """Return the value as the type that the statement was bound for, whatever was assigned since."""
    found = current().user_variables.get(name)
    if found is None or found[1] is None:
        return None
    wanted = type_of_key(key)
    if wanted.kind is Kind.BIGINT and not wanted.unsigned and _exceeds_bigint(*found):
        raise error("DATA_OUT_OF_RANGE", "BIGINT", f"@{name}; start it with CAST(0 AS UNSIGNED) or 0.0")
    if wanted.kind is Kind.LONGTEXT and found[0] == user_variables.BINARY:
        return _as_valid_text(name, found[1], charset_of(wanted.collation))
    differs = found[0].kind is not wanted.kind or wanted.kind is Kind.DECIMAL  # a DECIMAL's scale is part of its value
    convert = conversion(found[0], wanted, Mode.IMPLICIT) if differs else None
    return convert(found[1]) if convert is not None else found[1]


def _as_valid_text(name: str, value: Any, charset: Charset) -> str:
    """Return the text of a variable that has become binary during a statement, which has bound it as text."""
    text = _read(value, charset.codec)
    if not isinstance(text, str):
        raise unsupported(f"a statement in which @{name} changes from text to bytes; first run SET @{name} = BINARY ''")
    return text


def _exceeds_bigint(sql_type: SqlType, value: Any) -> bool:
    if sql_type.kind is Kind.DECIMAL:
        return not INT64_MIN <= Decimal(str(text_of(sql_type)(value))) <= INT64_MAX
    return sql_type.kind is Kind.BIGINT and isinstance(value, bytes)


def _set_insert_id(value: Any) -> Any:
    number = current().insert_id = value % (1 << 64) if isinstance(value, int) else int.from_bytes(value or b"\0", "big")
    return None if value is None else to_unsigned(number)


def _get_insert_id(before: Any) -> Any:
    value = current().insert_id
    return before if value is None else to_unsigned(value % (1 << 64))


def _uv_true(text: Any) -> int | None:
    return None if text is None else int(double_prefix(text_of_bytes(text))[0] != 0)


def _rows_read(alias: str, rowid: Any, *columns: Any) -> int:
    counted, key = current().scratch, (READ, alias)
    counted[key] = counted.get(key, 0) + (rowid is not None)  # type: ignore[operator]
    return 1


def _rows_left(alias: str, rowid: Any, *columns: Any) -> int:
    counted, key = current().scratch, (LEFT, alias)
    counted[key] = counted.get(key, 0) + (rowid is not None)  # type: ignore[operator]
    return 1


def _recursion_ended(most: int, in_policy: int) -> int:
    """Report that a WITH RECURSIVE would exceed max_recursive_iterations."""
    if in_policy:
        raise error("POLICY_INCOMPLETE", "max_recursive_iterations")
    context = current()
    if not any(each.errno == CONDITIONS["QUERY_RESULT_INCOMPLETE"][0] for each in context.warnings):
        report("QUERY_RESULT_INCOMPLETE", "max_recursive_iterations", most)
    return 0


def _null_for(column: str, zero: Any) -> Any:
    context = current()
    if context.null_fails:
        raise error("BAD_NULL", column)
    context.warn("BAD_NULL", column)
    return zero


def _incompatible_keys(value: Any, one: str, other: str) -> None:
    """Raise error 3780 for two columns.  `value` is unused; it keeps the statement's parameter in the SQL text."""
    raise error("FK_INCOMPATIBLE_COLUMNS", one, other)


def _onerow(count: int, value: Any) -> Any:
    if count > 1:
        context = current()
        if IGNORING not in context.scratch:
            raise error("SUBQUERY_NO_1_ROW")
        if context.scratch[IGNORING] != context.row:  # once for each row that is inserted
            context.scratch[IGNORING] = context.row
            context.warn("SUBQUERY_NO_1_ROW")
        return None
    return value


def _row_key(*values: Any) -> Any:
    return None if None in values else repr(values).encode()  # text would take on a COLLATE within an operand


def _tsl(value: Any, zone: str, digits: int) -> Any:
    return None if value is None else timestamp_from_utc(value, zone, digits)


def _ts_utc(value: Any, zone: str, schema: str, table: str, column: str) -> Any:
    return None if value is None else store_timestamp(value, zone, StoreLabel(schema, table, column))


def _sequences() -> SequenceValues:
    values = current().session.sequences
    assert values is not None, "a plan with sequences ran outside a session"
    return values


def _refuse_row(schema: str, table: str, what: str) -> Any:
    if what == "partition":
        raise error("ROW_DOES_NOT_MATCH_GIVEN_PARTITION_SET")
    raise error("POLICY_REFUSES_ROW" if what == "row" else "POLICY_REFUSES_CHANGE", schema, table)


def _refuse_auto(schema: str, table: str) -> Any:
    raise unsupported(
        f"a row policy that reads the AUTO_INCREMENT value of a new row of {schema}.{table}; specify the value explicitly"
    )


def _declared(value: Any, word: str, schema: str, table: str, column: str) -> Any:
    return checked(word, StoreLabel(schema, table, column))(value)


def _declared_form(value: Any, word: str, quiet: int) -> Any:
    return compared(word, quiet=bool(quiet))(value)


def _declared_bytes(value: Any, word: str) -> Any:
    return bytes_of(value, word)


def _json(value: Any, name: str, schema: str, table: str) -> Any:
    if value is not None and not is_json(value):
        raise error("CONSTRAINT_FAILED", f"{table}.{name}", schema, table)
    return value


def _seq_next(number: int) -> Any:
    return _sequences().next(number)


def _seq_last(number: int) -> Any:
    return _sequences().last(number)


def _seq_set(number: int, value: Any, used: Any) -> Any:
    return None if value is None else _sequences().set(number, value, bool(used))


def _seq_read(number: int, which: int) -> Any:
    return _sequences().read(number)[which]


def _fk_checks() -> int:
    return int((getattr(this_thread, "context", None) or current()).foreign_key_checks)


def _b2t(value: Any) -> Any:
    return value.decode("latin-1") if isinstance(value, bytes) else value


def _decode(value: Any, charset: str) -> Any:
    if not isinstance(value, bytes):
        return value
    known = find_charset(charset)
    # Tables that are older say the name of Python's codec.
    return value.decode(charset, "replace") if known is None else decoded(value, known)


def _ord(value: Any, codec: str) -> Any:
    return None if value is None else int.from_bytes(raw(value[:1], codec), "big")


def _read(value: Any, codec: str) -> Any:
    """Decode bytes, or return them unchanged if they are invalid."""
    try:
        return value.decode(codec) if isinstance(value, bytes) else value
    except UnicodeDecodeError:
        return value


def _encode(value: Any, codec: str) -> Any:
    return raw(value, codec) if isinstance(value, str) else value


_SUPPLEMENTARY: Final = deferred.pattern("[\U00010000-\U0010ffff]")


def _recode_from(value: Any, source: str, target: str) -> Any:
    """Convert text between character sets, and warn of the first character that is lost."""
    if type(value) is not str or value.isascii():
        return value
    wanted = must_charset(target)
    if wanted.name in ("utf8mb3", "ucs2"):
        recoded = by_pieces(partial(_SUPPLEMENTARY.sub, "?"), value)
    else:
        recoded = _recode(value, wanted.codec)
    if recoded != value:
        lost = next((old for old, new in zip(value, recoded, strict=False) if old != new), value[:1])
        report("CANNOT_CONVERT_CHARACTER", source, raw(lost, must_charset(source).codec).hex().upper(), target)
    return recoded


def _recode(value: Any, codec: str) -> Any:
    return None if value is None else value.encode(codec, "replace").decode(codec, "replace")


def _d_arg(value: Any, scale: int) -> Any:
    if value is None:
        return None
    number = scaled_of(value)
    if not scale:
        return str(number)
    digits = str(abs(number)).rjust(scale + 1, "0")
    return ("-" if number < 0 else "") + digits[:-scale] + "." + digits[-scale:]


def _r_round(value: Any, digits: Any) -> Any:
    return None if value is None or digits is None else round_real(value, _integer(digits))


def _r_truncate(value: Any, digits: Any) -> Any:
    if value is None or digits is None:
        return None
    digits = _integer(digits)
    if digits >= 0:
        scaled = value * 10.0**digits if digits < 300 else math.inf
        return value if not math.isfinite(scaled) else math.trunc(scaled) / 10.0**digits
    factor = 10.0**-digits if digits > -300 else math.inf
    return 0.0 if factor == math.inf else min(max(math.trunc(value / factor) * factor, -abs(value)), abs(value))


def _integer(value: Any) -> int:
    return int.from_bytes(value, "big") if isinstance(value, bytes) else int(value)


def _i_round(value: Any, digits: Any, cut: int = 0) -> Any:
    if value is None or digits is None:
        return None
    digits = _integer(digits)
    return value if digits >= 0 else to_unsigned(rounded(_integer(value), 0, digits, 0, cut))


def _i_truncate(value: Any, digits: Any) -> Any:
    return _i_round(value, digits, 1)


class _First:
    """The aggregate that keeps its first value."""

    __slots__ = ("_seen", "_value")

    def __init__(self) -> None:
        self._seen = False
        self._value: Any = None

    def step(self, *param: Any) -> None:
        if not self._seen:
            self._seen, self._value = True, param[0]

    def final(self) -> Any:
        return self._value


_FUNCTIONS: tuple[tuple[str, Callable[..., Any], int, bool], ...] = (
    ("um", _um, 1, False),
    ("uv_get", _uv_get, 2, False),
    ("uv_set", _uv_set, 3, False),
    ("set_insert_id", _set_insert_id, 1, False),
    ("get_insert_id", _get_insert_id, 1, False),
    ("uv_true", _uv_true, 1, True),
    ("null_for", _null_for, 2, False),
    ("um_row", _um_row, 0, False),
    ("tick", _tick, 0, False),
    ("onerow", _onerow, 2, True),
    ("leading_integer", leading_integer, 1, False),
    ("shortened", shortened, 3, False),
    ("row_key", _row_key, -1, True),
    ("tsl", _tsl, 3, True),
    ("ts_utc", _ts_utc, 5, False),
    ("instant_", _ts_utc, 5, True),  # for generated columns, which may call deterministic functions only
    ("refuse_row", _refuse_row, 3, False),
    ("refuse_auto", _refuse_auto, 2, False),
    ("recursion_ended", _recursion_ended, 2, False),
    ("shape_bound", bound, 2, True),
    (READ, _rows_read, -1, False),
    (LEFT, _rows_left, -1, False),
    ("declared", _declared, 5, False),
    ("declared_", _declared, 5, True),  # for generated columns
    ("declared_form", _declared_form, 3, True),
    ("declared_bytes", _declared_bytes, 2, True),
    ("json_", _json, 4, True),
    ("json_stored", stored_text, 1, True),
    ("json_number", number_text, 1, True),
    ("json_integer", integer_of, 1, True),
    ("json_real", real_of, 1, True),
    ("seq_next", _seq_next, 1, False),
    ("seq_last", _seq_last, 1, False),
    ("seq_set", _seq_set, 3, False),
    ("seq_read", _seq_read, 2, False),
    ("incompatible_keys", _incompatible_keys, 3, False),
    ("fk_checks", _fk_checks, 0, False),
    ("b2t", _b2t, 1, True),
    ("decode_", _decode, 2, True),
    ("encode_", _encode, 2, True),
    ("ord_", _ord, 2, True),
    ("read_", _read, 2, True),
    ("text_bound_", text_bound, 2, True),
    ("recode_", _recode, 2, True),
    ("recode_", _recode_from, 3, True),
    ("d_arg", _d_arg, 2, True),
    ("routine_", _routine, -1, False),
    ("variable_", _variable, 1, False),
    ("r_round", _r_round, 2, True),
    ("r_truncate", _r_truncate, 2, True),
    ("i_round", _i_round, 2, True),
    ("i_truncate", _i_truncate, 2, True),
)


_LOOKUPS: Final = {"tsl": partial(steady_offset_s, session_zone)}
_OF_LONG_TEXTS: Final = frozenset({"json_", "decode_", "encode_", "recode_", "read_"})


def register_statement_callbacks(connection: apsw.Connection) -> None:
    """Make the functions above known to `connection`."""
    for name, function, arguments, deterministic in _FUNCTIONS:
        call = paced(connection, function) if name in _OF_LONG_TEXTS else function
        register_scalar(connection, name, call, arguments, deterministic=deterministic, lookup=_LOOKUPS.get(name))
    for name, function in index_bounds.FUNCTIONS.items():
        connection.create_scalar_function(name, function, deterministic=True)
    countdown: Callable[..., int] = itertools.count(0, -1).__next__
    connection.create_scalar_function("countdown_", countdown, 0)
    register_group_concat(connection)
    register_quiet(connection)
    register_assigned_values(connection)
    connection.create_aggregate_function("first_", _First, 1)
    connection.create_aggregate_function("a_group_rows", GroupRows, -1)
