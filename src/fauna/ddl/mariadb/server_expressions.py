"""Fills and refusals for new table expressions that a data node would evaluate differently from the client's session. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Final, NamedTuple, TypeGuard

from fauna.catalog.collation_revisions import public_name
from fauna.catalog.schema import Table
from fauna.ddl.mariadb.definitions import charset_clause
from fauna.errors import unsupported
from fauna.parser import ast, parse_expression
from fauna.parser.deparse import deparse
from fauna.parser.lexer import tokenize
from fauna.parser.trees import replaced, walk
from fauna.sql.bind.expressions.functions import NOT_IN_MARIADB
from fauna.sql.parameter_substitution import literal
from fauna.sql.runtime.declared import GEOMETRIES
from fauna.sqltypes import CHARS, INTEGERS, SqlType, Stored

SETTINGS: Final = {
    "lc_time_names": frozenset({"MONTHNAME", "DAYNAME", "DATE_FORMAT", "FROM_UNIXTIME"}),
    "default_week_format": frozenset({"WEEK"}),
    "div_precision_increment": frozenset({"/"}),
    "default_regex_flags": frozenset({"REGEXP", "RLIKE", "REGEXP_INSTR", "REGEXP_REPLACE", "REGEXP_SUBSTR"}),
}
"""The variables that a replicated ALTER TABLE does not carry, with the tokens of the expressions that depend on each."""
CASE_SENSITIVE: Final = "utf8mb4_0900_as_cs"
"""The collation under whose substitute MariaDB's regular expressions wrongly ignore case."""
_SIGNED_SHORT_UUID: Final = f"UUID_SHORT() & {(1 << 63) - 1}"  # the highest bit comes from the data node's server_id
Evaluate = Callable[[ast.Expr], tuple[SqlType, Stored]]


class Fill(NamedTuple):
    """The expression with which UPDATE fills an added column, and the assignments for SET under which it runs."""

    text: str
    settings: tuple[str, ...] = ()


def session_fills(old: Table, new: Table, changed_settings: Mapping[str, str], evaluate: Evaluate) -> dict[int, Fill]:
    """Return a fill, by column number, for each added column whose default depends on the client's session or the server.

    changed_settings: the literals of those SETTINGS that the session has changed."""
    known, fills = {column.number for column in old.columns}, {}
    for column in [each for each in new.columns if each.default_expr and each.number not in known]:
        text = column.default_expr
        expr, words = parse_expression(text), {token.key for token in tokenize(text)}
        if _named_zones([text]) or any(map(_is_stateful, walk(expr))):
            raise unsupported(
                "adding a column whose default has an assignment (:=), LASTVAL or a named time zone, on a cluster; "
                "add the column first and set the default afterwards"
            )
        settings = tuple([f"{name} = {value}" for name, value in changed_settings.items() if SETTINGS[name] & words])
        if settings or any(_reads_session(node) or _is_short_uuid(node) for node in walk(expr)):
            constant = replaced(expr, lambda node: _constant(*evaluate(node)) if _reads_session(node) else None)
            filled = replaced(constant, lambda node: parse_expression(_SIGNED_SHORT_UUID) if _is_short_uuid(node) else None)
            assert isinstance(filled, ast.Expr)
            fills[column.number] = Fill(deparse(filled), settings)
    return fills


def differing_fill(old: Table, new: Table, *, has_default_cipher: bool) -> str:
    """Return the construct with which a data node would fill an added column differently from an INSERT, or "".

    has_default_cipher: the session's block_encryption_mode is the only one that MariaDB has."""
    known = {column.number for column in old.columns}
    for column in [each for each in new.columns if each.default_expr and each.number not in known]:
        if column.declared.upper() in GEOMETRIES:  # MariaDB's stack does not bound the nesting of a geometry
            return "a geometry"
        if _ignores_case(new, column.default_expr):
            return f"a regular expression under {CASE_SENSITIVE}"
        for node in [each for each in walk(parse_expression(column.default_expr)) if isinstance(each, ast.Call)]:
            if _differs(node, has_default_cipher):
                return "->" if node.written == "->" else node.name
    return ""


def makes_geometries(old: Table, new: Table) -> bool:
    """Tell whether a column's values become geometries, which only the query node validates in depth."""
    others = {column.number for column in old.columns if column.declared.upper() not in GEOMETRIES}
    return any(column.number in others and column.declared.upper() in GEOMETRIES for column in new.columns)


def _differs(call: ast.Call, has_default_cipher: bool) -> bool:
    """Tell whether MariaDB lacks the function, or may compute another result from these arguments."""
    if call.name in ("AES_ENCRYPT", "AES_DECRYPT"):
        return not has_default_cipher or len(call.args) > 2
    if call.name == "CONVERT_TZ":  # a computed zone may be a name
        return not all(isinstance(zone, ast.Literal) for zone in call.args[1:])
    if call.name == "REGEXP_REPLACE":  # MariaDB does not expand $1
        return len(call.args) != 3 or not isinstance(call.args[2], ast.Literal) or "$" in str(call.args[2].value)
    return call.written == "->" or call.name in NOT_IN_MARIADB or call.name in ("EXTRACTVALUE", "UPDATEXML", "SFORMAT")


def _ignores_case(table: Table, expression: str) -> bool:
    """Tell whether a table's expression may match a regular expression under `CASE_SENSITIVE`."""
    if not SETTINGS["default_regex_flags"] & {token.key for token in tokenize(expression)}:
        return False
    collations = [public_name(each) for each in (table.collation, *[column.sql_type.collation for column in table.columns])]
    return CASE_SENSITIVE in collations or CASE_SENSITIVE in expression.lower()


def _constant(sql_type: SqlType, value: Stored) -> ast.Expr:
    """Return an expression with a variable's value, sign and collation."""
    plain = literal(sql_type, value)
    if sql_type.kind in CHARS:
        clause = charset_clause(sql_type.collation)
        return parse_expression(f"CAST({deparse(plain)} AS CHAR {clause})")
    return parse_expression(f"CAST({deparse(plain)} AS UNSIGNED)") if sql_type.kind in INTEGERS and sql_type.unsigned else plain


def _reads_session(node: object) -> TypeGuard[ast.Expr]:
    if isinstance(node, ast.Call):
        return node.name in ("DATABASE", "SCHEMA")
    return isinstance(node, (ast.UserVariable, ast.SystemVariable))


def _is_short_uuid(node: object) -> bool:
    return isinstance(node, ast.Call) and node.name == "UUID_SHORT"


def _is_stateful(node: object) -> bool:
    return node.previous if isinstance(node, ast.NextValue) else isinstance(node, ast.AssignVariable)


def _named_zones(texts: Iterable[str]) -> set[str]:
    nodes = [node for text in texts if "convert_tz" in text.lower() for node in walk(parse_expression(text))]
    zones = [zone for node in nodes if isinstance(node, ast.Call) and node.name == "CONVERT_TZ" for zone in node.args[1:]]
    literals = [each for zone in zones for each in walk(zone) if isinstance(each, ast.Literal)]
    names = {each.value.upper() for each in literals if each.kind is ast.LiteralKind.STRING and isinstance(each.value, str)}
    return {name for name in names if name[:1].isalpha()} - {"SYSTEM"}
