"""The errors that MariaDB finds while it parses DDL, and therefore before the statement commits the open transaction.  Pure."""

from __future__ import annotations

from typing import Final

from fauna.ddl.column_definition import is_null
from fauna.errors import CONDITIONS, SqlError
from fauna.parser import ast
from fauna.parser.trees import walk

_OF_TYPES: Final = """
    TOO_BIG_PRECISION TOO_BIG_SCALE M_BIGGER_THAN_D TOO_BIG_DISPLAYWIDTH WRONG_FIELD_SPEC INVALID_ON_UPDATE
    UNKNOWN_CHARACTER_SET UNKNOWN_COLLATION COLLATION_CHARSET_MISMATCH
"""
_OF_DEFINITIONS: Final = """
    WRONG_TABLE_NAME TOO_LONG_IDENT KEY_PART_0 GENERATED_FUNCTION_NOT_ALLOWED VIEW_SELECT_VARIABLE
    WRONG_PARAMCOUNT_TO_NATIVE_FCT WRONG_PARAMETERS_TO_NATIVE_FCT UNKNOWN_SYSTEM_VARIABLE
"""
_OF_BODIES: Final = """
    SP_DUP_PARAM SP_DUP_VAR SP_DUP_COND SP_DUP_CURS SP_DUP_HANDLER SP_COND_MISMATCH SP_CURSOR_MISMATCH SP_UNDECLARED_VAR
    SP_LILABEL_MISMATCH SP_LABEL_REDEFINE SP_LABEL_MISMATCH SP_BADRETURN SP_NORETURN SP_BADSTATEMENT SP_NO_RETSET
    STMT_NOT_ALLOWED_IN_SF_OR_TRG COMMIT_NOT_ALLOWED_IN_SF_OR_TRG TRG_CANT_CHANGE_ROW TRG_NO_SUCH_ROW_IN_TRG
"""
_ALWAYS_EARLY: Final = frozenset(CONDITIONS[name][0] for name in (_OF_TYPES + _OF_DEFINITIONS + _OF_BODIES).split())
_CHAR_LENGTH_MAX: Final = 255


def is_early(problem: SqlError, statement: ast.Statement) -> bool:
    """Return whether a planning error leaves the open transaction as it is."""
    columns = (node for node in walk(statement) if isinstance(node, ast.ColumnDef))
    if problem.errno == CONDITIONS["INVALID_DEFAULT"][0]:  # a default is converted to its column's type only after the commit
        return any(map(_forbids_its_default, columns))
    if problem.errno == CONDITIONS["TOO_BIG_FIELDLENGTH"][0]:  # the limit of VARCHAR depends on the table's character set
        return any(each.type.name in ("CHAR", "BINARY") and (each.type.length or 0) > _CHAR_LENGTH_MAX for each in columns)
    return problem.errno in _ALWAYS_EARLY


def _forbids_its_default(column: ast.ColumnDef) -> bool:
    if column.default is None:
        return False
    if is_null(column.default):
        return not column.auto_increment and (column.nullable is False or column.primary_key)
    return column.auto_increment
