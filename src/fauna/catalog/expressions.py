"""Helpers that find, check and rename the column references in expression trees."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final, cast

from fauna.errors import error
from fauna.parser import ast
from fauna.parser.trees import rebuilt, walk

# Calls that the normalised text writes as operators, so that a default made of one needs parentheses.
_OPERATOR_CALLS: Final = frozenset({"DATE_ADD", "DATE_SUB"})


def names_in(expr: ast.Expr) -> list[str]:
    """Return the columns that an expression names, in order and with repeats."""
    return [node.parts[-1] for node in walk(expr) if isinstance(node, ast.Name)]


def with_json_type(node: object) -> object:
    """Put a CAST around `->`, which is printed as JSON_EXTRACT and would lose its JSON type."""
    return ast.Cast(node, ast.TypeName("JSON")) if isinstance(node, ast.Call) and node.written == "->" else node


def has_subquery(expr: ast.Expr) -> bool:
    return any(isinstance(node, ast.Query) for node in walk(expr))


def with_sequences_in[Tree: (ast.Expr, ast.Query)](expr: Tree, database: str) -> Tree:
    """Qualify the names of sequences that have no database."""

    def qualified(node: object) -> object:
        if isinstance(node, (ast.NextValue, ast.SetValue)) and not node.sequence.schema:
            return replace(node, sequence=replace(node.sequence, schema=database))
        return node

    return cast(Tree, rebuilt(expr, qualified)) if database else expr


def rename_columns(expr: ast.Expr, names: Mapping[str, str]) -> ast.Expr:
    """Return the expression with columns renamed; `names` maps lower-case old names to new ones."""

    def change(node: object) -> object:
        if isinstance(node, ast.Name):
            return ast.Name((*node.parts[:-1], names.get(node.parts[-1].lower(), node.parts[-1])))
        return node

    changed = rebuilt(expr, change)
    assert isinstance(changed, ast.Expr)
    return changed


def with_bare_columns(expr: ast.Expr) -> ast.Expr:
    """Remove column qualifiers, so that the expression survives a rename of its table or database."""
    changed = rebuilt(expr, lambda node: ast.Name(node.parts[-1:]) if isinstance(node, ast.Name) else node)
    assert isinstance(changed, ast.Expr)
    return changed


def check_column_qualifiers(expr: ast.Expr, schema: str, table: str, clause: str, name: str) -> None:
    """Raise error 1901 for a column that is qualified with another table."""
    for node in walk(expr):
        if isinstance(node, ast.Name) and node.parts[:-1] not in ((), (table,), (schema, table)):
            raise error("GENERATED_FUNCTION_NOT_ALLOWED", ".".join(node.parts), clause, f"`{name}`")


def expression_default_text(expr: ast.Expr, deparsed: str) -> str:
    """Format an expression for DEFAULT: a function call or column as it is, anything else in parentheses."""
    bare = isinstance(expr, (ast.Name, ast.NextValue)) or isinstance(expr, ast.Call) and expr.name not in _OPERATOR_CALLS
    return deparsed if bare else f"({deparsed})"


def check_names(expr: ast.Expr, columns: Mapping[str, object], clause: str) -> None:
    """Raise error 1054 for a column that the table does not have."""
    for name in names_in(expr):
        if name.lower() not in columns:
            raise error("BAD_FIELD", name, clause)


# Nondeterministic functions, which neither a generated column nor a CHECK may call.
_CHANGING: Final = frozenset(
    """
    RAND UUID UUID_SHORT SYS_GUID RANDOM_BYTES NOW CURRENT_TIMESTAMP LOCALTIME LOCALTIMESTAMP SYSDATE CURDATE
    CURRENT_DATE CURTIME CURRENT_TIME UTC_DATE UTC_TIME UTC_TIMESTAMP CONNECTION_ID USER CURRENT_USER SESSION_USER
    SYSTEM_USER CURRENT_ROLE DATABASE SCHEMA VERSION LAST_INSERT_ID ROW_COUNT FOUND_ROWS SLEEP GET_LOCK
    RELEASE_LOCK IS_FREE_LOCK IS_USED_LOCK BENCHMARK LOAD_FILE
    """.split()
)
_CHANGING_NODES: Final = (
    ast.UserVariable,
    ast.AssignVariable,
    ast.SystemVariable,
    ast.NextValue,
    ast.AggregateCall,
    ast.WindowCall,
)


def find_nondeterministic(expr: ast.Expr) -> ast.Expr | None:
    """Return the first nondeterministic part of an expression, or None."""
    for node in walk(expr):
        if isinstance(node, ast.Call) and (node.name in _CHANGING or (node.name == "UNIX_TIMESTAMP" and not node.args)):
            return node
        if isinstance(node, _CHANGING_NODES):
            return node
    return None
