"""Definitions from MySQL or MariaDB 11, adapted as an import adapts them. Pure.

The adaptations expect the spelling of SHOW CREATE. A logged statement that may need one is therefore read again from the source.
"""

from __future__ import annotations

import re
from typing import Final

from fauna.exporting.programs import Program
from fauna.importing.default_collations import with_default_collation
from fauna.importing.mysql_expressions import (
    is_other_dialect,
    with_json_columns,
    with_json_types,
    with_mysql_tokens,
    with_rounded_times,
)
from fauna.parser import ast
from fauna.parser.trees import walk

VIEW: Final = "the view"
_IN_EXPRESSIONS: Final = re.compile(r"->(?!>)|\bJSON_EXTRACT\b|\bUSING UTF8|(?:\bAS|,) ?CHAR\b")
_BOOLEAN: Final = re.compile(r"\b(?:TRUE|FALSE)\b")  # MariaDB stores them as 1 and 0, which JSON tells from booleans
_IN_PROGRAMS: Final = re.compile(rf"{_IN_EXPRESSIONS.pattern}|\b(?:CHARSET|CHARACTER SET|JSON_TABLE|CURRENT_ROLE)\b")


def adapted_table(definition: str, version: str) -> str:
    definition = with_default_collation(definition, version, lambda scope: None)
    return definition if "MariaDB" in version else with_rounded_times(with_json_columns(definition))


def adapted_program(program: Program, version: str, database_collation: str) -> Program:
    collations = {"connection": program.collation, "database": program.database_collation or database_collation}
    text = with_default_collation(program.text, version, collations.get)
    if "MariaDB" in version:
        return program._replace(text=text)
    if program.what == VIEW:
        return program._replace(text=with_json_types(text))
    modes = {*program.sql_mode.split(",")} - {""}
    modes ^= {"TIME_TRUNCATE_FRACTIONAL" if "TIME_TRUNCATE_FRACTIONAL" in modes else "TIME_ROUND_FRACTIONAL"}  # opposite defaults
    return program._replace(text=with_mysql_tokens(text), sql_mode=",".join(sorted(modes)))


def may_need_adaptation(statement: ast.Statement, words: str, version: str, *, is_program: bool) -> bool:
    """Tell whether a logged statement may mean something else here. `words` is its masked text in upper case."""
    if "MariaDB" not in version and any(map(_is_generated_time, walk(statement))):
        return True
    is_respelled = "MariaDB" in version and "JSON_" in words and bool(_BOOLEAN.search(words))
    if is_respelled or is_other_dialect(version) and (_IN_PROGRAMS if is_program else _IN_EXPRESSIONS).search(words):
        return is_program or any(map(_has_expression, walk(statement)))
    return False


def _is_generated_time(node: object) -> bool:
    return isinstance(node, ast.ColumnDef) and node.generated is not None and "TIME" in node.type.name.upper()


def _has_expression(node: object) -> bool:
    if isinstance(node, ast.ColumnDef):
        return node.generated is not None or "(" in node.default_text
    return isinstance(node, (ast.CheckClause, ast.AlterColumnDefault)) or isinstance(node, ast.KeyPart) and node.expr is not None
