"""Binding of function calls: the special forms (IF, COALESCE, ROUND, CAST …) and the function library.

A library function's arguments are brought into the forms its entry asks for (`registry.Arg`); its result type comes from
the entry's rule.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.charsets import charset_of, in_charset, string_codec
from fauna.catalog.charsets import must_charset as charset_named
from fauna.catalog.charsets import must_collation as collation_named
from fauna.catalog.collation_revisions import current_revision, public_name
from fauna.catalog.literals import NAME_MAX, quote_name
from fauna.errors import SqlError, error, unsupported
from fauna.ir.expressions import ColumnRef, Const, Op, SessionValue, Slot, Typed, extra_scale, is_volatile_call, runtime_scale
from fauna.ir.operations import (
    SAME,
    Arithmetic,
    CallbackFunction,
    Cast,
    Collated,
    GreatestOrLeast,
    Is,
    Joined,
    Native,
    NotZero,
    Operation,
    Position,
    Rounded,
    Window,
)
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.plan.context import current
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import contains
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.arguments import argument, info_of, is_date_sum, json_operand, must_not_be_rows
from fauna.sql.bind.expressions.coerce import (
    coercible_as_text,
    converted,
    exact_number,
    hex_number,
    is_hex,
    is_utf8,
    may_be_bytes,
    members_as_text,
    numeric_operand,
    rescaled,
    retyped,
    shown,
    to_boolean,
    to_bytes,
    to_datetime,
    to_integer,
    to_real,
    to_text,
    unrounded,
)
from fauna.sql.bind.expressions.declared import as_declared, compared_word, in_bytes
from fauna.sql.bind.expressions.extracted import has_json_number, is_json_typed, json_typed, unquoted
from fauna.sql.bind.expressions.fixed_floats import real_type
from fauna.sql.bind.expressions.instants import all_instants, in_session_zone
from fauna.sql.bind.expressions.merge import (
    AS_BINARY,
    EXPLICIT,
    NOT_FIXED,
    OWN_LETTERS,
    aggregate_collation,
    coercibility,
    decimals_of,
    display_length,
    operand_length,
    precision_of,
    value_type,
    with_implicit_collation,
)
from fauna.sql.bind.expressions.names import as_stored
from fauna.sql.bind.expressions.operators import arithmetic, bitwise, comparable, compare, integer_of
from fauna.sql.bind.expressions.rounding_digits import constant_digits
from fauna.sql.bind.expressions.unify import chosen_type, unified, unified_unrounded, with_branch_scales
from fauna.sql.bind.expressions.varying_fraction import with_varying_fraction
from fauna.sql.bind.expressions.volatile import evaluated_once
from fauna.sql.bind.expressions.years import as_plain_number, cast_to_year
from fauna.sql.bind.security.contexts import session_value
from fauna.sql.collation_clause import resolve
from fauna.sql.convert import Mode, spec
from fauna.sql.convert.rounding import ROUNDED_KINDS
from fauna.sql.functions import load
from fauna.sql.functions.letters import letters_of
from fauna.sql.functions.registry import Arg, Function
from fauna.sql.functions.results import fraction_of, width
from fauna.sql.functions.settings import DEFAULT_SETTINGS
from fauna.sql.parameter_substitution import CLOCK_FUNCTIONS
from fauna.sql.runtime.collation import compare as comparison_of
from fauna.sql.runtime.declared import DECLARED
from fauna.sqltypes import (
    BIGINT_TYPE,
    BOOL_TYPE,
    BYTES,
    CHARS,
    DATE_TYPE,
    DATETIMES,
    DECIMAL_SCALE_MAX,
    DOUBLE_TYPE,
    FLOATS,
    INTEGERS,
    NARROW_DIGITS,
    NUMERIC,
    STRINGS,
    TEMPORAL,
    TEXTS,
    UBIGINT_TYPE,
    Kind,
    SqlType,
    datetime_type,
    decimal_type,
    time_type,
    varchar,
)

FUNCTIONS = load()
CHARACTERS = CHARS | {Kind.ENUM, Kind.SET}
_NAMED_LOCKS: Final = frozenset({"GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS"})
_NOT_SUPPORTED: Final = frozenset(
    "COLUMN_ADD COLUMN_CHECK COLUMN_CREATE COLUMN_DELETE COLUMN_EXISTS COLUMN_JSON COLUMN_LIST ROWNUM".split()
)
NOT_IN_MARIADB: Final = frozenset("ANY_VALUE BIN_TO_UUID FORMAT_BYTES FORMAT_PICO_TIME IS_UUID REGEXP_LIKE UUID_TO_BIN".split())
"""The built-in functions that MariaDB 10.11 lacks, so that it looks for a stored function of that name."""
CoreBinder = Callable[["Binder", list[Typed], ast.Call], Typed]


def is_built_in(name: str) -> bool:
    """Return whether the server has a built-in function of that upper-case name."""
    return name in _CORE or name in FUNCTIONS


def is_always_built_in(call: ast.Call) -> bool:
    """Return whether a call means a built-in function, whichever stored functions exist and whichever server runs it."""
    return call.schema is None and is_built_in(call.name) and call.name not in NOT_IN_MARIADB


def bind_call(binder: Binder, node: ast.Call) -> Typed:
    """Bind a call of a core or library function; raise error 1305 for an unknown function."""
    from fauna.sql.bind.expressions.random_seed import random_sequence
    from fauna.sql.bind.expressions.stored_functions import bind_stored

    if _has_clauses(node):
        return _json_value(binder, node)
    if node.schema is None and node.name in NOT_IN_MARIADB:
        own = binder.context.catalog.routine("FUNCTION", binder.context.scope.database or "", node.name)
        if own is not None and own.hides_builtin:
            node = replace(node, schema=own.schema)
    core = _CORE.get(node.name) if node.schema is None else None
    if core is not None:
        low, high, function = core
        if not low <= len(node.args) <= high:
            raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", node.written or node.name)
        if node.name in ("GREATEST", "LEAST"):
            must_not_be_rows(binder, node.name.lower(), node.args)
        args = binder.conditional(node.args) if node.name in _CONDITIONAL else [binder.scalar(a) for a in node.args]
        return function(binder, args, node)
    entry = FUNCTIONS.get(node.name) if node.schema is None and node.name not in binder.context.program else None
    if entry is None:
        stored = bind_stored(binder, node)
        if stored is not None:
            return stored
        if node.schema is None and node.name in _NOT_SUPPORTED:
            raise unsupported(f"{node.name}()")
        schema = node.schema or binder.context.scope.database
        if len(schema or "") > NAME_MAX:
            raise error("WRONG_DB_NAME", schema)
        if len(node.name) > NAME_MAX:
            raise error("TOO_LONG_IDENT", node.written or node.name)
        if node.schema is None and node.name in _RANKS:  # it needs OVER
            raise error("PARSE", node.written or node.name, 1)
        raise error(
            "SP_DOES_NOT_EXIST", "FUNCTION", f"{schema}.{node.written or node.name}" if schema else node.written or node.name
        )
    if node.name in ("CRC32", "CRC32C") and len(node.args) == 2:
        return call(binder.context, f"{node.name}_CONTINUED", [binder.scalar(a) for a in node.args], list(node.args), binder)
    if not entry.takes(len(node.args)):
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", node.written or node.name)
    args = []
    for arg in node.args:
        if node.name == "CHAR" and isinstance(arg, ast.UnitArg):
            charset_named(arg.name)  # of USING: error 1115 for an unknown one
        args.append(Const(varchar(len(arg.name)), False, arg.name) if isinstance(arg, ast.UnitArg) else binder.scalar(arg))
    if entry.name in CLOCK_FUNCTIONS and args:
        digits = constant_digits(binder, node.args[0], args[0])
        if digits is None:  # the precision decides the type, so it cannot differ between rows
            raise SqlError(1064, "42000", f"The precision of {node.written or node.name}() must be a constant from 0 to 6")
        args = [Const(BIGINT_TYPE, False, digits)]
    if entry.of_shapes:
        _must_be_shapes(entry, args)
        if entry.null_aware and any(arg.type.kind is Kind.NULL for arg in args):  # a geometry constructed from others
            raise error("ILLEGAL_VALUE_FOR_TYPE", "non geometric", "NULL")
    if node.name == "FIND_IN_SET" and (position := _position_in_set(binder, node, args[0], args[1])) is not None:
        return position
    if node.name == "RAND" and args and (sequence := random_sequence(args[0])) is not None:
        return sequence
    if node.name == "DATE_FORMAT" and args[0].type.kind is Kind.YEAR:
        args[0] = to_datetime(args[0])
    if node.name == "HEX":
        args = [in_bytes(a) for a in args]
    if node.name == "CHAR" or node.name == "FIELD" and any(a.type.kind in NUMERIC for a in args):
        args = [exact_number(a) if is_hex(a) or has_json_number(a) or a.type.kind in _NUMBERED else a for a in args]
    if node.name == "FORMAT" and (args[0].type.kind in _NUMBERED or is_hex(args[0]) or has_json_number(args[0])):
        args[0] = exact_number(args[0])
    result = call(binder.context, node.name, args, list(node.args), binder)
    if node.name in ("DATE", "TIMESTAMP", "STR_TO_DATE"):
        return without_zero_dates(binder.context, result, args[:1])
    return json_typed(result) if node.written == "->" else result


def _position_in_set(binder: Binder, node: ast.Call, wanted: Typed, column: Typed) -> Typed | None:
    """Bind FIND_IN_SET of a constant in a SET column, which gives the member's position in the type.  None: other arguments."""
    if not isinstance(column, ColumnRef) or column.type.kind is not Kind.SET or coercibility(wanted) == EXPLICIT:
        return None
    if wanted.type.kind not in CHARS or contains(wanted, lambda part: isinstance(part, ColumnRef) or is_volatile_call(part)):
        return None
    context, text = binder.context, ",".join(column.type.members)
    listed = varchar(len(text), column.type.collation)
    members = Op(listed, False, "COLLATE", (Const(listed, False, text),), SAME)
    position, one = call(context, node.name, [wanted, members], list(node.args), binder), Const(BIGINT_TYPE, False, 1)
    is_member = bitwise("&", bitwise(">>", column, arithmetic(context, "-", position, one)), one)
    return retyped(arithmetic(context, "*", retyped(is_member, BIGINT_TYPE), position), position.type)


def _has_clauses(node: ast.Call) -> bool:
    """Return whether a call is JSON_VALUE with RETURNING, ON EMPTY or ON ERROR."""
    return node.name == "JSON_VALUE" and len(node.args) == 7 and isinstance(node.args[3], ast.UnitArg)


def _json_value(binder: Binder, node: ast.Call) -> Typed:
    document, path, returned, on_empty, if_empty, on_error, if_error = node.args
    assert isinstance(returned, ast.Cast) and isinstance(on_empty, ast.UnitArg) and isinstance(on_error, ast.UnitArg)
    context, to = binder.context, returned.to
    texts = [binder.scalar(each) for each in (document, path)]
    texts = [_json_text(each) if each.type.kind in BYTES else to_text(each, "utf8mb4_bin") for each in texts]
    long_text = Const(SqlType(Kind.LONGTEXT, 4294967295, collation="utf8mb4_bin"), True, None)
    target = cast_type(context, to, long_text)
    if target.kind in CHARS and to.name != "CHAR":
        target = target.with_(collation="utf8mb4_bin")
    defaults = [cast(context, binder.scalar(each), to) for each in (if_empty, if_error)]
    kind = "JSON" if to.name == "JSON" else "NUMBER" if target.kind in NUMERIC else "TEXT"
    operation = CallbackFunction("json_value_as", (spec(long_text.type, target, Mode.STORE), kind, on_empty.name, on_error.name))
    result = Op(target, True, "JSON_VALUE", (*texts, *defaults), operation)
    return json_typed(result) if kind == "JSON" else result


def _must_be_shapes(entry: Function, args: list[Typed]) -> None:
    for arg, form in zip(args, _forms(entry, len(args)), strict=True):
        if isinstance(arg, Slot) and not arg.literal:
            continue  # drivers send bytes as strings
        if form is Arg.BYTES and arg.type.kind not in BYTES and arg.type.kind is not Kind.NULL:
            raise error("ILLEGAL_PARAMETER_DATA_TYPE", arg.type.kind.name.lower(), entry.name.lower())


def must_be_built_in(node: ast.Call, clause: str, column: str) -> None:
    """Raise error 1901 if a definition calls a function that is not built in, or 1582 for a wrong number of arguments."""
    core, entry = _CORE.get(node.name), FUNCTIONS.get(node.name)
    if node.schema or core is None and entry is None:
        name = ".".join([quote_name(each) for each in (node.schema, node.written or node.name.lower()) if each])
        raise error("GENERATED_FUNCTION_NOT_ALLOWED", f"{name}()", clause, quote_name(column))
    count = len(node.args)
    if node.name in ("CRC32", "CRC32C") and count == 2 or _has_clauses(node):
        return
    if not (core[0] <= count <= core[1] if core is not None else entry is not None and entry.takes(count)):
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", node.written or node.name)


def call(context: BindContext, name: str, args: list[Typed], nodes: list[ast.Expr], binder: Binder) -> Typed:
    """Bind a library function over bound arguments; `nodes` are their syntax, for rules that need a constant's value."""
    entry = FUNCTIONS[name]
    if not entry.takes(len(args)):
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", name)
    if name in _WITH_INTERVAL:
        args = [args[0], _interval_amount(args[1], args[2] if len(args) > 2 else None), *args[2:]]
    elif name == "TIMESTAMPADD":
        args = [args[0], _interval_amount(args[1], args[0]), args[2]]
    were_strings = [a.type.kind in STRINGS for a in args]  # the text of a time or a number does not choose the collation
    args = [_prepared(entry, a, form) for a, form in zip(args, _forms(entry, len(args)), strict=True)]
    if _reads_bytes_as_utf8(context, name, args):
        args = [_json_text(a) if a.type.kind in BYTES else a for a in args]
    elif len(args) > 1:
        args = _strings_as_text(args, _forms(entry, len(args)))
    if "TIME_ROUND_FRACTIONAL" in context.scope.sql_mode and name != "DATE":  # rounding may reach the next day
        pairs = zip(args, _forms(entry, len(args)), strict=True)
        args = [to_datetime(a) if form is Arg.DATE and a.type.kind in STRINGS else a for a, form in pairs]
    result = entry.result([info_of(a, n, binder, keeps_type=name in _AS_GIVEN) for a, n in zip(args, nodes, strict=True)])
    strings = [
        a for a, form, was_string in zip(args, _forms(entry, len(args)), were_strings, strict=True)
        if a.type.kind in STRINGS and (form is Arg.STRING or form is Arg.ANY and (was_string or not name.startswith("JSON_")))
    ]  # fmt: skip
    if name == "FIELD" and any(a.type.kind in NUMERIC for a in args):
        strings = []  # all are compared as numbers
    collation = aggregate_collation(strings, name.lower(), context.scope.collation)
    if name == "JSON_SEARCH":  # it compares in the collation of the document
        collation = _result_collation(context, entry, args, collation)
    if result.kind in CHARS and result.kind is not Kind.JSON and not result.collation:
        result = result.with_(collation=_result_collation(context, entry, args, collation))
    if entry.own_bytes:
        args = [a if a.type.kind not in CHARACTERS or is_utf8(a.type) else to_bytes(a) for a in args]
    if entry.name == "UNIX_TIMESTAMP" and args and (stored := as_stored(context, args[0])) is not None:
        return Op(result, True, entry.name, (stored,), Native(entry.name))  # the same in every session, so a table may compute it
    if entry.native_for is not None:
        native = entry.native_for([a.type for a in args])
        if native is not None:
            return Op(result, _may_be_null(entry, args), entry.name, tuple(args), native, deterministic=entry.deterministic)
    letters = letters_of(args) if entry.pass_types else ""
    bound = [
        argument(context, a, form, collation, entry.bytes_too) for a, form in zip(args, _forms(entry, len(args)), strict=True)
    ]
    call = _library_op(context, entry, bound, result, collation, letters)
    if result.kind in BYTES and Arg.STRING in entry.args and entry.native is None and not entry.name.startswith("ST_"):
        return _as_byte_string(call, entry)
    is_varying = name == "FROM_UNIXTIME" and result.kind is Kind.DATETIME and decimals_of(args[0].type) >= NOT_FIXED
    return with_varying_fraction(call) if is_varying else call


def _reads_bytes_as_utf8(context: BindContext, name: str, args: list[Typed]) -> bool:
    """Return whether the function copies from its byte strings into a text.  Read as Latin-1, they would be encoded twice."""
    if name == "REGEXP_REPLACE":
        return args[0].type.kind not in BYTES and args[1].type.kind not in BYTES
    if name in ("DATE_FORMAT", "TIME_FORMAT", "FROM_UNIXTIME"):
        return context.scope.collation == "binary"
    return name.startswith("JSON_") or name in ("EXTRACTVALUE", "UPDATEXML", "SFORMAT", "TO_CHAR")


def _as_byte_string(call: Typed, entry: Function) -> Typed:
    """Make a string function of bytes return bytes, also if it returns a text argument or '': the engine never equates the two.

    A function that takes only text has received each byte as a Latin-1 character.
    """
    operation = Cast("BLOB") if entry.bytes_too else CallbackFunction("encode_", ("latin-1",))
    return Op(call.type, call.nullable, "BYTES", (call,), operation)


_NUMBERED: Final = frozenset({*TEMPORAL, Kind.ENUM, Kind.SET})
"""Types whose number is not the one that their text starts with."""
_STRING_FORMS = (Arg.STRING, Arg.ANY)
_AS_GIVEN: Final = frozenset({"ANY_VALUE", "NAME_CONST"})
_OF_TIMES: Final = frozenset(
    {"DATE_ADD", "DATE_SUB", "ADDDATE", "SUBDATE", "TIMESTAMPADD", "ADDTIME", "SUBTIME", "TIMEDIFF", "TIMESTAMP"}
)
"""Functions that read dates and times from arguments of any type."""
_WITH_INTERVAL: Final = frozenset({"DATE_ADD", "DATE_SUB", "ADDDATE", "SUBDATE"})
_OF_TIME_OF_DAY: Final = frozenset({"TIME", "TIME_TO_SEC", "TIME_FORMAT", "EXTRACT", "ADDTIME", "SUBTIME"})
"""Functions that would read the text '2024-01-02' as the time 00:20:24."""
_ALL_DIGITS: Final = frozenset({Arg.REAL, Arg.INTEGER, Arg.BITS, Arg.DECIMAL})
_LOCAL_NAME_FACTOR: Final = 4  # no locale has a name that is so many times as long as the English one can be
_NATIVE_CONCAT_MAX: Final = 1 << 18
"""A CONCAT that may have more characters is computed by the library, which checks max_allowed_packet."""


def _joined_length(parts: Sequence[Typed]) -> int:
    """Return the most characters of a CONCAT, leaving out its literals, which came in one packet."""
    return sum(
        _joined_length(part.args) if isinstance(part, Op) and isinstance(part.operation, Joined) else width(part.type)
        for part in parts
        if not (isinstance(part, Slot) and part.literal)
    )


def _prepared(entry: Function, node: Typed, form: Arg) -> Typed:
    """Return an argument before its conversion to `form`: a quotient keeps its hidden digits only as a number."""
    if node.type.kind is Kind.BIT and form is Arg.STRING:
        return to_bytes(node)
    if (form is Arg.TEMPORAL or form is Arg.ANY and entry.name in _OF_TIMES) and is_json_typed(node):
        return unquoted(node)
    if is_date_sum(node) and (form is Arg.TIME or entry.name in _OF_TIME_OF_DAY):
        return to_datetime(node, node.type.scale)
    if node.type.kind in TEMPORAL and entry.name in ("HEX", "JSON_QUOTE"):
        return to_text(node, "utf8mb4_bin")
    if form is Arg.ANY and entry.name.startswith("JSON_") and entry.name != "JSON_QUOTE":
        return json_operand(node)
    return node if form in _ALL_DIGITS or form is Arg.ANY and entry.name in ("FORMAT", "FIELD") else shown(node)


def _interval_amount(value: Typed, unit: Typed | None) -> Typed:
    """Return the amount of an INTERVAL.

    A time, ENUM, SET or floating-point number gives its text for a unit such as HOUR_SECOND, else its number. A quotient of
    whole units keeps all its digits, so that it is rounded once.
    """
    name = str(unit.value) if isinstance(unit, Const) else "DAY"
    if value.type.kind in TEMPORAL or value.type.kind in (Kind.ENUM, Kind.SET):
        return to_text(value, "utf8mb4_bin") if "_" in name else numeric_operand(value)
    if value.type.kind in FLOATS and "_" in name:
        return to_text(value, "utf8mb4_bin")
    if is_hex(value) and "_" not in name:
        return exact_number(value)
    if has_json_number(value) and "_" not in name:
        return to_real(value) if name == "SECOND" else to_integer(value)
    return value if "_" in name or name == "SECOND" else unrounded(value)


def _json_text(node: Typed) -> Typed:
    """Decode a byte string as UTF-8, as JSON functions do."""
    return Op(
        varchar(node.type.length, "utf8mb4_bin"), node.nullable, "CONVERT", (node,), CallbackFunction("decode_", ("utf8mb4",))
    )


def _strings_as_text(args: list[Typed], forms: list[Arg]) -> list[Typed]:
    """Bring the string arguments into one form: text, or bytes if one is a byte string that is not coercible."""
    places = [i for i, form in enumerate(forms) if form in _STRING_FORMS and args[i].type.kind in STRINGS]
    if len(places) > 1:
        args, together = list(args), coercible_as_text([args[i] for i in places])
        if any(arg.type.kind in BYTES for arg in together):
            together = [arg if is_utf8(arg.type) else to_bytes(arg) for arg in together]
        for i, arg in zip(places, together, strict=True):
            args[i] = arg
    return args


def _result_collation(context: BindContext, entry: Function, args: list[Typed], collation: str) -> str:
    """Return the collation of a text result.  A value extracted from a document has the document's: binary for type JSON."""
    if entry.name in ("JSON_QUOTE", "JSON_UNQUOTE", "JSON_NORMALIZE"):
        return "utf8mb4_bin"
    if entry.name in OWN_LETTERS or entry.name in ("DATE_FORMAT", "TIME_FORMAT"):
        return context.scope.collation
    if entry.name.startswith("JSON_MERGE"):
        collation = aggregate_collation(args, entry.name.lower(), context.scope.collation)
    elif entry.args and entry.args[0] is Arg.JSON:
        if args[0].type.kind is Kind.JSON:
            return "utf8mb4_bin"
        collation = args[0].type.collation or "binary"
    return collation if collation != "binary" else context.scope.collation


def _forms(entry: Function, count: int) -> list[Arg]:
    return [entry.args[min(i, len(entry.args) - 1)] for i in range(count)] if entry.args else []


def _may_be_null(entry: Function, args: list[Typed]) -> bool:
    return entry.nullable or not entry.null_aware and any(a.nullable for a in args)


def _library_op(
    context: BindContext, entry: Function, bound: list[Typed], result: SqlType, collation: str, letters: str
) -> Typed:
    context.needed.has_side_effects |= entry.name in _NAMED_LOCKS
    nullable = _may_be_null(entry, bound)
    all_args: list[Typed] = list(bound)
    if _ignores_today(entry.name, bound):
        all_args.append(Const(varchar(64), False, ""))  # without a session value, a table may compute this
    elif entry.name != "WEEK" or len(bound) == 1:  # with a mode, WEEK needs no setting
        for name in entry.session:
            all_args.append(session_value(context, name, _SESSION_TYPES.get(name, varchar(64))))
    constants: list[str | int] = []
    if entry.pass_scale:
        constants.append(result.scale)
    if entry.collate_args:
        constants.append(collation)
    if entry.pass_types:
        constants.append(letters)
    if entry.name == "SUBSTRING_INDEX" and charset_of(collation).maxlen == 1:
        constants.append(1)
    if entry.name == "STR_TO_DATE" and result.kind is Kind.DATETIME:
        constants.append(1)
    binary = result.kind in BYTES or any(a.type.kind in BYTES for a in bound)
    operation: Operation = CallbackFunction(f"f_{entry.name.lower()}", tuple(constants))
    setting = getattr(context.scope.functions, entry.setting, None)
    if setting is not None and setting != getattr(DEFAULT_SETTINGS, entry.setting):
        operation = CallbackFunction("with_setting", tuple(constants), (entry.name, setting))
        if entry.name in ("MONTHNAME", "DAYNAME", "TO_CHAR"):
            result = result.with_(length=result.length * _LOCAL_NAME_FACTOR)
    native_max = min(_NATIVE_CONCAT_MAX, context.scope.max_allowed_packet // 4)
    is_long = isinstance(entry.native, Joined) and _joined_length(bound) > native_max
    if entry.native is not None and not is_long and (entry.bytes_too or not binary) and not any(map(may_be_bytes, bound)):
        operation = Joined(in_bytes=True) if isinstance(entry.native, Joined) and result.kind in BYTES else entry.native
    return Op(result, nullable, entry.name, tuple(all_args), operation, deterministic=entry.deterministic)


def _ignores_today(name: str, args: list[Typed]) -> bool:
    """Tell whether a call of EXTRACT or TIMESTAMP is independent of the current date, which only completes a TIME."""
    if name == "EXTRACT":
        return args[1].type.kind is not Kind.TIME or isinstance(args[0], Const) and args[0].value != "WEEK"
    return name == "TIMESTAMP" and args[0].type.kind is not Kind.TIME


_SESSION_TYPES: dict[str, SqlType] = {
    "now": datetime_type(6),
    "utc_now": datetime_type(6),
    "connection_id": BIGINT_TYPE,
    "last_insert_id": UBIGINT_TYPE,
    "row_count": BIGINT_TYPE,
    "found_rows": BIGINT_TYPE,
    "default_week_format": BIGINT_TYPE,
    "max_allowed_packet": BIGINT_TYPE,
    "div_precision_increment": BIGINT_TYPE,
    "timestamp": DOUBLE_TYPE,
}


# ── core functions ───────────────────────────────────────────────────────────────────────────────────────────────


def _if(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    values, sql_type, extra = unified_unrounded(binder.context, args[1:], "if")
    condition = to_boolean(args[0])
    choice = Op(sql_type, values[0].nullable or values[1].nullable, "IF", (condition, *values), Native("IF"), extra)
    return with_branch_scales(choice, args[1:])


def _coalesce(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    values, sql_type, extra = unified_unrounded(binder.context, args, "coalesce")
    nullable = all(v.nullable for v in values)
    if len(values) == 1:
        return args[0] if extra else values[0]
    return with_branch_scales(Op(sql_type, nullable, "COALESCE", tuple(values), Native("COALESCE"), extra), args)


def _nullif(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    value = args[0]
    compared = list(args)
    stores = current().storing or not isinstance(binder.context.statement, ast.QueryStatement)
    if stores and sum(each.type.kind in DATETIMES for each in args) == 1:
        # A constant that is no date is reported only if there is a row.
        compared = [Op(a.type, a.nullable, "VALUE", (a,), SAME) if isinstance(a, (Const, Slot)) else a for a in args]
    test = compare(binder.context, "=", compared[0], compared[1])
    if value.type.kind in (Kind.ENUM, Kind.SET):
        value = to_text(value, value.type.collation)
    elif not compared_word([value]):
        value = retyped(value, chosen_type(value.type))
    return Op(value.type, True, "NULLIF", (test, value), Native("NULLIF"), extra_scale(value))


def _nvl2(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    values, sql_type, extra = unified_unrounded(binder.context, args[1:], "nvl2")
    return Op(sql_type, True, "NVL2", (args[0], *values), Native("NVL2"), extra)


def _last_value(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    """Bind LAST_VALUE(a, …, z), which evaluates all its arguments and returns the last one."""
    value = args[-1]
    return Op(value.type, value.nullable, "LAST ARGUMENT", tuple(args), CallbackFunction("last_argument"), extra_scale(value))


def _greatest(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    greatest = node.name == "GREATEST"
    if word := compared_word(args):
        values, sql_type = unified(binder.context, args, node.name)
        chosen = Op(sql_type, True, node.name, tuple(values), CallbackFunction("declared_outermost", first=(word, int(greatest))))
        return Op(sql_type, True, word.upper(), (chosen,), SAME)
    instants = all_instants(binder.context, args)
    if instants is not None and all(each.type.kind is Kind.TIMESTAMP for each in instants):
        extreme = _greatest(binder, [retyped(each, each.type.with_(kind=Kind.DATETIME)) for each in instants], node)
        return in_session_zone(binder.context, retyped(extreme, extreme.type.with_(kind=Kind.TIMESTAMP)))
    given = list(args)
    if not any(a.type.kind in NUMERIC for a in given):  # else members count as their numbers
        given = [to_text(a, a.type.collation) if a.type.kind in (Kind.ENUM, Kind.SET) else a for a in given]
    kinds = {a.type.kind for a in given} - {Kind.NULL}
    if not kinds or kinds & (CHARS | BYTES) and kinds & NUMERIC and not any(map(is_hex, given)):
        given = [to_real(a) if a.type.kind is not Kind.NULL else Const(DOUBLE_TYPE, True, None) for a in given]
    # Numbers in their common type compare as they are; brought to one operand's form they would lose digits.
    operands, collation = (
        (given, "") if kinds <= NUMERIC else comparable(binder.context, [shown(a) for a in given], node.name.lower())
    )
    if kinds & ROUNDED_KINDS and kinds - TEMPORAL:
        operands = _with_all_fractions(binder, args, node, operands)
    values, sql_type, extra = unified_unrounded(binder.context, operands, node.name)
    if any(v.type.kind is Kind.NULL for v in values):
        return Const(sql_type, True, None)
    outermost = GreatestOrLeast(greatest, collation, sql_type.kind is Kind.DATE)
    result = Op(sql_type, any(v.nullable for v in values), node.name, tuple(values), outermost, extra)
    is_date = kinds & TEMPORAL == {Kind.DATE}  # a text's time of day is compared, but not returned
    return without_zero_dates(binder.context, converted(result, DATE_TYPE) if is_date else result, args)


def _with_all_fractions(binder: Binder, args: list[Typed], node: ast.Call, compared: list[Typed]) -> list[Typed]:
    """Return the arguments of GREATEST or LEAST over times and other values, with the most fraction digits of any of them."""
    kinds = {each.type.kind for each in compared} - {Kind.NULL}
    if not kinds <= TEMPORAL:
        return compared
    is_time = kinds == {Kind.TIME}
    scale = max(fraction_of(info_of(a, n, binder), as_time=is_time) for a, n in zip(args, node.args, strict=True))
    target = time_type(scale) if is_time else datetime_type(scale)
    if is_time:
        return [converted(each, target) for each in compared]
    exact = comparable(binder.context, [*args, Const(target, True, None)], node.name.lower())[0][:-1]
    return [converted(each, target) for each in exact]


def _isnull(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    return Op(BOOL_TYPE, False, "ISNULL", (args[0],), Is("NULL"))


def _mod(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    return arithmetic(binder.context, "%", args[0], args[1])


def _abs(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    value = numeric_operand(args[0])
    if value.type.kind is Kind.DECIMAL and value.type.wide:
        return Op(value.type, value.nullable, "ABS", (value,), Arithmetic("ABS", "WIDE"), runtime_scale(value) - value.type.scale)
    if value.type.is_big_unsigned:
        return retyped(value, UBIGINT_TYPE) if value.type.kind is Kind.BIT else value
    extra = runtime_scale(value) - value.type.scale if value.type.kind is Kind.DECIMAL else 0
    operation = Arithmetic("ABS", "INTEGER" if value.type.kind in INTEGERS else "FITTING")
    result = value.type
    if result.kind in INTEGERS or result.kind in (Kind.YEAR, Kind.BIT):
        result = integer_of(operand_length(value), result.unsigned or result.kind not in INTEGERS)
    elif result.kind in FLOATS:
        result = real_type(value)
    return Op(result, value.nullable, "ABS", (value,), operation, extra)


def _sign(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    value = numeric_operand(args[0])
    if value.type.is_big_unsigned:
        return Op(SqlType(Kind.INT, 2), value.nullable, "SIGN", (value,), NotZero())
    if value.type.kind is Kind.DECIMAL and value.type.wide:
        value = to_real(value)
    return Op(SqlType(Kind.INT, 2), value.nullable, "SIGN", (value,), Native("SIGN"))


def _round(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    """Bind ROUND or TRUNCATE."""
    truncate = node.name == "TRUNCATE"
    name = "truncate" if truncate else "round"
    digits = constant_digits(binder, node.args[1], args[1]) if len(args) > 1 else 0
    places = to_integer(args[1]) if len(args) > 1 else Const(BIGINT_TYPE, False, 0)
    if args[0].type.kind in ROUNDED_KINDS:
        return _round_temporal(args[0], places, min(max(digits, 0), 6) if isinstance(digits, int) else None, node.name)
    if len(node.args) > 1 and isinstance(node.args[1], ast.Literal) and node.args[1].kind is ast.LiteralKind.NULL:
        return Const(SqlType(Kind.DOUBLE, 23, NOT_FIXED), True, None)
    value = numeric_operand(args[0])
    nullable = value.nullable or places.nullable
    is_text = len(args) > 1 and args[1].type.kind in CHARS  # its conversion may warn, so it runs even if the value is known
    if value.type.kind in FLOATS:
        scale = min(max(digits, 0), NOT_FIXED) if digits is not None else value.type.scale
        length = 17 + scale if scale < NOT_FIXED else 23
        return Op(SqlType(Kind.DOUBLE, length, scale), nullable, node.name, (value, places), CallbackFunction(f"r_{name}"))
    if value.type.kind is Kind.DECIMAL:
        if is_text and digits is not None and min(digits, runtime_scale(value)) <= value.type.scale:
            exact = _round_decimal(binder, value, args, digits, name, node).type
            return rescaled(_round_decimal(binder, value, args, None, name, node), exact.scale, exact)
        return _round_decimal(binder, value, args, digits, name, node)
    whole = _whole_type(value)
    if isinstance(digits, int) and digits >= 0:
        if is_text:
            return Op(whole, nullable, node.name, (value, places), CallbackFunction("i_truncate"))
        return Op(whole, value.nullable, node.name, (value,), SAME)
    if truncate:
        return Op(whole, nullable, node.name, (value, places), CallbackFunction("i_truncate"))
    if precision_of(whole) < 19:
        return Op(integer_of(whole.length + 1, whole.unsigned), nullable, node.name, (value, places), CallbackFunction("i_round"))
    # Rounding up may leave 64 bits.
    result = decimal_type(max(whole.length, 20) + whole.unsigned, 0, unsigned=whole.unsigned, wide=True)
    return Op(result, nullable, node.name, (rescaled(value, 0, result), places), Rounded(0, 0, None, False, True))


def _whole_type(value: Typed) -> SqlType:
    """Return the type of an integer, a YEAR or a BIT that is rounded to a whole number."""
    if value.type.kind in INTEGERS:
        return value.type.with_(length=display_length(value.type), zerofill=False)
    return integer_of(4 if value.type.kind is Kind.YEAR else len(str((1 << value.type.length) - 1)), True)


def _round_temporal(value: Typed, places: Typed, scale: int | None, how: str) -> Typed:
    """Round a TIME or a DATETIME, which stays one.  scale: None if `places` is known only per row."""
    scale = value.type.scale if scale is None else scale
    is_time = value.type.kind is Kind.TIME
    nullable = value.nullable or places.nullable or not is_time
    result = time_type(scale) if is_time else datetime_type(scale)
    return Op(result, nullable, how, (value, places), CallbackFunction("round_temporal", (how, scale)))


def _round_decimal(binder: Binder, value: Typed, args: list[Typed], digits: int | None, name: str, node: ast.Call) -> Typed:
    at = runtime_scale(value)
    whole = value.type.length - value.type.scale
    if digits is not None:
        scale = min(max(digits, 0), DECIMAL_SCALE_MAX)
        if value.type.wide and isinstance(value, (Const, Slot)):
            scale = min(scale, max(65 - whole, value.type.scale))
        if scale > value.type.scale and (name == "round" or scale >= at):  # a quotient has more digits than it shows
            length = min(whole + scale, 65)
            return rescaled(value, scale, decimal_type(length, scale, wide=value.type.wide or length > NARROW_DIGITS))
        grow = 0 if name == "truncate" or digits >= value.type.scale else 1
        target = decimal_type(whole + scale + grow, scale, wide=value.type.wide)
        if digits >= 0 and name == "round":
            return rescaled(value, scale, target)
        return Op(target, value.nullable, node.name, (value,), Rounded(at, scale, digits, name == "truncate", value.type.wide))
    # Digits known only per row: the scale stays, as MariaDB has it.
    target = decimal_type(whole + value.type.scale + (1 if name == "round" else 0), value.type.scale, wide=value.type.wide)
    rounded = Rounded(at, value.type.scale, None, name == "truncate", value.type.wide)
    return Op(target, True, node.name, (value, to_integer(args[1])), rounded)


def _ceil(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    """Bind CEIL or FLOOR."""
    up = node.name in ("CEIL", "CEILING")
    if args[0].type.kind in ROUNDED_KINDS:
        return _round_temporal(args[0], Const(BIGINT_TYPE, False, 0), 0, "CEILING" if up else "FLOOR")
    value = numeric_operand(args[0])
    if value.type.kind in FLOATS:
        return Op(SqlType(Kind.DOUBLE, 17, 0), value.nullable, node.name, (value,), Native("CEIL" if up else "FLOOR"))
    if value.type.kind is not Kind.DECIMAL:
        return Op(_whole_type(value), value.nullable, node.name, (value,), SAME)
    at, unsigned = runtime_scale(value), value.type.unsigned
    carry = value.type.scale > 0 and (up or not unsigned)
    digits = max(value.type.length - value.type.scale + carry, 1)
    if digits > NARROW_DIGITS and (value.type.wide or binder.context.again.wide):
        target = decimal_type(digits, 0, unsigned=unsigned, wide=True)
        return Op(target, value.nullable, node.name, (value,), CallbackFunction("dec_cf", (at, int(up))))
    result = SqlType(Kind.INT if digits < 10 else Kind.BIGINT, digits + (not unsigned), unsigned=unsigned)
    if digits > NARROW_DIGITS:
        result = decimal_type(digits, 0, unsigned=unsigned, wide=False)
    return Op(result, value.nullable, node.name, (value,), CallbackFunction("dn_cf", (at, int(up))))


def _interval(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    # A bound beside a YEAR is a number, not a two-digit year.
    value, *bounds = [numeric_operand(a) if a.type.kind in STRINGS else as_plain_number(a) for a in args]

    def position(number: Typed) -> Typed:
        tests = [compare(binder.context, "<", number, bound) for bound in bounds]
        return Op(SqlType(Kind.INT, 10), False, "INTERVAL", (number, *tests), Position())

    return evaluated_once(binder.context, value, position)


def _last_insert_id(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    if not args:
        binder.context.volatile = True
        before = SessionValue(UBIGINT_TYPE, False, "last_insert_id")
        # These clauses run from left to right, and row by row.
        if binder.scope.clause in ("SET", "VALUES", "SELECT") and _sets_insert_id(binder.context):
            return Op(UBIGINT_TYPE, False, "INSERT ID", (before,), CallbackFunction("get_insert_id"), deterministic=False)
        return before
    value = to_integer(args[0])
    binder.context.volatile = True
    return Op(UBIGINT_TYPE, value.nullable, "LAST_INSERT_ID", (value,), CallbackFunction("set_insert_id"), deterministic=False)


def _sets_insert_id(context: BindContext) -> bool:
    if context.sets_insert_id is None:
        calls = [node for node in walk(context.statement) if isinstance(node, ast.Call)]
        context.sets_insert_id = any(node.name == "LAST_INSERT_ID" and node.args for node in calls)
    return context.sets_insert_id


def _ord(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    """Bind ORD: the bytes of the first character, in its own character set, as a number."""
    value = args[0]
    if value.type.kind not in CHARACTERS or is_utf8(value.type):
        return call(binder.context, "ORD", args, list(node.args), binder)
    text, codec = to_text(value, value.type.collation), string_codec(value.type.collation)
    return Op(SqlType(Kind.INT, 7), value.nullable, "ORD", (text,), CallbackFunction("ord_", (codec,)))


def _charset(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    kind = args[0].type.kind
    collation = public_name(args[0].type.collation) if kind in STRINGS and kind not in BYTES else "binary"
    if node.name == "CHARSET":
        collation = collation.partition("_")[0]
    return Const(varchar(64, "utf8mb3_general_ci"), False, collation)


def _coercibility(binder: Binder, args: list[Typed], node: ast.Call) -> Typed:
    return Const(SqlType(Kind.INT, 10), False, coercibility(args[0]))


_CONDITIONAL: Final = frozenset({"IF", "IFNULL", "NVL", "NVL2", "COALESCE"})
_CORE: dict[str, tuple[int, int, CoreBinder]] = {
    "IF": (3, 3, _if),
    "IFNULL": (2, 2, _coalesce),
    "NVL": (2, 2, _coalesce),
    "NVL2": (3, 3, _nvl2),
    "COALESCE": (1, 10_000, _coalesce),
    "LAST_VALUE": (1, 100, _last_value),
    "NULLIF": (2, 2, _nullif),
    "GREATEST": (2, 10_000, _greatest),
    "LEAST": (2, 10_000, _greatest),
    "ISNULL": (1, 1, _isnull),
    "MOD": (2, 2, _mod),
    "ABS": (1, 1, _abs),
    "SIGN": (1, 1, _sign),
    "ROUND": (1, 2, _round),
    "TRUNCATE": (2, 2, _round),
    "CEIL": (1, 1, _ceil),
    "CEILING": (1, 1, _ceil),
    "FLOOR": (1, 1, _ceil),
    "INTERVAL": (2, 10_000, _interval),
    "LAST_INSERT_ID": (0, 1, _last_insert_id),
    "CHARSET": (1, 1, _charset),
    "COLLATION": (1, 1, _charset),
    "COERCIBILITY": (1, 1, _coercibility),
    "ORD": (1, 1, _ord),
}


# ── CAST, CONVERT, COLLATE ───────────────────────────────────────────────────────────────────────────────────────


def cast_type(context: BindContext, to: ast.TypeName, operand: Typed) -> SqlType:
    """Return the type that a CAST names."""
    name = to.name
    if name in ("BIGINT", "INT", "SIGNED"):
        return _cast_integer_type(operand, to.unsigned)
    if name == "UNSIGNED":
        return UBIGINT_TYPE
    if name == "DECIMAL":
        precision, scale = to.length if to.length is not None else 10, to.scale or 0
        _check_digits(precision, scale)
        return decimal_type(precision or 10, scale)
    if name == "DOUBLE":
        if to.length is not None and to.scale is not None:
            _check_digits(to.length, to.scale)
        return SqlType(Kind.DOUBLE, to.length or 22, min(to.scale, NOT_FIXED) if to.scale is not None else NOT_FIXED)
    if name == "FLOAT":
        return SqlType(Kind.FLOAT, 12, 31)
    if name == "DATE":
        return DATE_TYPE
    if name in ("DATETIME", "TIMESTAMP", "TIME"):
        digits = to.length or 0
        if digits > 6:
            raise error("TOO_BIG_PRECISION", name, 6)
        return time_type(digits) if name == "TIME" else datetime_type(digits)
    if name == "YEAR":
        return SqlType(Kind.YEAR, 4)
    if name in ("BINARY", "VARBINARY") or name == "CHAR" and (to.charset or to.collation or context.scope.collation) == "binary":
        if to.length is not None:
            return SqlType(Kind.BINARY, to.length, collation="binary")
        length = _text_length(operand) * (charset_of(operand.type.collation).maxlen if operand.type.kind in CHARS else 1)
        return SqlType(Kind.VARBINARY if length < 65536 else Kind.LONGBLOB, length, collation="binary")
    if name in ("CHAR", "VARCHAR", "TEXT", "LONGTEXT"):
        collation = current_revision(resolve(to.charset, to.collation, context.scope.collation))
        if to.binary:
            collation = collation.partition("_")[0] + "_bin"
        length = to.length if to.length is not None else _text_length(operand)
        return SqlType(Kind.VARCHAR if length < 16384 else Kind.LONGTEXT, length, collation=collation)
    if name == "JSON":
        return SqlType(Kind.LONGTEXT, 4294967295, collation="utf8mb4_bin")
    raise unsupported(f"CAST to {name}")


def _check_digits(precision: int, scale: int) -> None:
    if precision > 65:
        raise error("TOO_BIG_PRECISION", "CAST", 65)
    if scale > 38:
        raise error("TOO_BIG_SCALE", "CAST", 38)
    if scale > precision:
        raise error("M_BIGGER_THAN_D", "")


def _text_length(operand: Typed) -> int:
    return display_length(value_type(operand))


def _cast_integer_type(operand: Typed, unsigned: bool) -> SqlType:
    """Return the type of CAST AS SIGNED or UNSIGNED, which holds every value that the operand can give."""
    source = value_type(operand)
    if source.kind is Kind.NULL:
        return SqlType(Kind.INT, 1 if unsigned else 2, unsigned=unsigned)
    if is_hex(operand):
        length = hex_number(operand).type.length
        return SqlType(Kind.INT if source.length + (not unsigned) <= 4 else Kind.BIGINT, length, unsigned=unsigned)
    if unsigned:
        return UBIGINT_TYPE
    if source.kind in FLOATS or source.kind in (Kind.BIT, Kind.SET, Kind.ENUM):
        return BIGINT_TYPE
    length = display_length(source) - (source.scale if source.kind is Kind.DECIMAL else 0) + source.unsigned
    return integer_of(min(max(length, 2), 20), False)


def _cast_to_json(context: BindContext, operand: Typed, target: SqlType) -> Typed:
    value = _json_text(operand) if operand.type.kind in BYTES else json_operand(operand)
    letter = "T" if operand.type.kind is Kind.TIME else letters_of([value])
    given = argument(context, value, Arg.ANY, "utf8mb4_bin", False)
    return json_typed(Op(target, operand.nullable, "CAST", (given,), CallbackFunction("json_cast", (letter,))))


def cast(context: BindContext, operand: Typed, to: ast.TypeName) -> Typed:
    """Bind CAST(operand AS to)."""
    if to.name in DECLARED:
        value = as_declared(operand, to.name.lower())
        return Op(value.type, value.nullable, to.name, (value,), SAME)
    target = cast_type(context, to, operand)
    if target.kind in BYTES:
        operand = in_bytes(operand)
    if operand.type.kind is Kind.NULL:
        return Const(target, True, None)
    if target.kind is Kind.TIME and is_date_sum(operand):
        operand = to_datetime(operand, operand.type.scale)
    if target.kind is Kind.YEAR:
        return cast_to_year(operand, target)
    if to.name == "JSON":
        return _cast_to_json(context, operand, target)
    if target.kind in STRINGS and to.length is None:  # the length is an estimate, which must not cut the value
        result = retyped(converted(operand, target.with_(length=0), Mode.CAST), target)
    elif target.kind in STRINGS and not to.length:
        text = converted(operand, target.with_(length=0), Mode.CAST)
        empty = Const(target, False, b"" if target.kind in BYTES else "")
        result = Op(target, True, "NVL2", (text, empty, Const(target, True, None)), Native("NVL2"))
    else:
        result = without_zero_dates(context, converted(operand, target, Mode.CAST), [operand])
    if to.charset and operand.type.kind in CHARS and target.kind in CHARS and _may_lose_characters(operand.type, target):
        result = _recoded(retyped(result, target.with_(collation=operand.type.collation)), target)
    if target.kind in BYTES:
        return as_binary(result)
    is_strict = not context.scope.sql_mode.isdisjoint(("STRICT_TRANS_TABLES", "STRICT_ALL_TABLES"))
    nullable = operand.nullable or target.kind in TEMPORAL or target.kind in FLOATS or target.kind in CHARS and is_strict
    if isinstance(result, Const):
        return with_implicit_collation(replace(result, nullable=nullable, boolean=False))
    if isinstance(result, (Slot, SessionValue)):
        return with_implicit_collation(replace(result, nullable=nullable))
    return with_implicit_collation(Op(target, nullable, "CAST", (result,), SAME))


def as_binary(node: Typed) -> Typed:
    """Mark a byte string so that it stays binary beside character strings."""
    return Op(node.type, True, AS_BINARY, (node,), SAME)


def convert_using(context: BindContext, operand: Typed, charset: str) -> Typed:
    """Bind CONVERT(operand USING charset)."""
    return with_implicit_collation(_in_charset(context, operand, charset))


def _in_charset(context: BindContext, operand: Typed, charset: str) -> Typed:
    target = charset_named(charset)
    if target.name == "binary":
        return to_bytes(shown(operand))
    text = to_text(shown(operand), context.scope.collation)
    if text.type.kind in BYTES:
        result = SqlType(Kind.VARCHAR, text.type.length, collation=target.default_collation)
        return Op(result, True, "CONVERT", (text,), CallbackFunction("decode_", (target.name,)))
    kind = text.type.kind if text.type.kind in TEXTS else Kind.VARCHAR
    result = SqlType(kind, text.type.length, collation=target.default_collation)
    if not _may_lose_characters(text.type, result):
        return Op(result, True, "CONVERT", (text,), SAME)
    return _recoded(text, result)


def _may_lose_characters(source: SqlType, target: SqlType) -> bool:
    return not is_utf8(target) or charset_of(source.collation).holds_all and not charset_of(target.collation).holds_all


def _recoded(text: Typed, result: SqlType) -> Typed:
    source, target = charset_of(text.type.collation).name, charset_of(result.collation).name
    return Op(result, True, "CONVERT", (text,), CallbackFunction("recode_", (source, target)))


def collate(context: BindContext, operand: Typed, collation: str) -> Typed:
    """Bind `operand COLLATE collation`; may raise errors 1273 and 1253."""
    text = to_text(shown(operand), context.scope.collation)
    known = collation_named(in_charset(collation, charset_of(text.type.collation).name))
    if text.type.kind in BYTES:
        if collation.lower() == "binary":
            return text
        raise error("COLLATION_CHARSET_MISMATCH", collation, "binary")
    name = text.type.collation if public_name(text.type.collation) == known.name else current_revision(known.name)
    own = (text.type.collation or context.scope.collation).partition("_")[0]
    if name.partition("_")[0] != own and coercibility(text) <= 4 and name.partition("_")[0] not in ("utf8mb4", "utf8mb3"):
        raise error("COLLATION_CHARSET_MISMATCH", collation, own)
    if context.remote:  # SQLite would report an unsupported collation inside a callback of the row store, where it is lost
        comparison_of(name)
    return Op(text.type.with_(collation=name), text.nullable, "COLLATE", (text,), Collated(name))


# ── window functions ─────────────────────────────────────────────────────────────────────────────────────────────

_RANKS: Final = frozenset({"ROW_NUMBER", "RANK", "DENSE_RANK"})


def window_function(binder: Binder, node: ast.Call) -> Typed:
    """Bind a function that exists only with OVER."""
    name = node.name
    args = [binder.scalar(a) for a in node.args]
    if name in _RANKS:
        return Op(SqlType(Kind.BIGINT, 21), False, name, (), Window(name))
    if name in ("PERCENT_RANK", "CUME_DIST"):
        return Op(SqlType(Kind.DOUBLE, 17, 10), False, name, (), Window(name))
    if name == "NTILE":
        return Op(SqlType(Kind.BIGINT, 21), True, name, (to_integer(args[0]),), Window(name))
    if name in ("LAG", "LEAD"):
        value = members_as_text(shown(args[0]))
        bound: list[Typed] = [value]
        if len(args) > 1:
            bound.append(to_integer(args[1]))
        if len(args) > 2:
            both, merged = unified(binder.context, [value, args[2]], name)
            bound = [both[0], bound[1], both[1]]
            value = retyped(both[0], merged)
        return Op(value.type, True, name, tuple(bound), Window(name))
    if name in ("FIRST_VALUE", "LAST_VALUE"):
        value = members_as_text(shown(args[0]))
        return Op(value.type, True, name, (value,), Window(name))
    if name == "NTH_VALUE":
        value = members_as_text(shown(args[0]))
        return Op(value.type, True, name, (value, to_integer(args[1])), Window(name))
    raise unsupported(f"{name} as a window function")


def without_zero_dates(context: BindContext, result: Typed, sources: Sequence[Typed]) -> Typed:
    """Return `result`, made from `sources`, or NULL where NO_ZERO_DATE or NO_ZERO_IN_DATE forbids a converted date."""
    modes = context.scope.sql_mode
    flags = int("NO_ZERO_DATE" in modes), int("NO_ZERO_IN_DATE" in modes)
    if not any(flags) or result.type.kind not in DATETIMES or all(node.type.kind in TEMPORAL for node in sources):
        return result
    return Op(result.type, True, "ALLOWED DATE", (result,), CallbackFunction("allowed_date", flags))
