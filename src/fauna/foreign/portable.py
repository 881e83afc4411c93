"""Definitions as MariaDB and FaunaDB print them, respelled so that MySQL 8 accepts them too, with the same meaning."""

from __future__ import annotations

from typing import Final

from fauna.catalog.literals import quote_plain
from fauna.foreign import Context, Tree, adapt
from fauna.parser.lexer import LITERALS, QUOTED

_MARIADB_MODES: Final = frozenset({"NO_AUTO_CREATE_USER"})
_JSON_STORAGE: Final = ("longtext CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", "longtext COLLATE utf8mb4_bin")


def portable_table(definition: str) -> str:
    """Respell the output of SHOW CREATE TABLE."""
    return str(adapt(Tree(definition), Context(), (_defaults_in_parentheses, _json_columns, _versioned_clauses))[0])


def _defaults_in_parentheses(tree: Tree, context: Context) -> None:
    """Parenthesize the default where MySQL requires it: an expression, or any default of a TEXT or BLOB column."""
    for column in tree.columns:
        first = column.find("DEFAULT").next
        last = first.next if first.is_call or first.key == "-" else first
        is_clock = first.key == "CURRENT_TIMESTAMP" and column.type.key in ("DATETIME", "TIMESTAMP")
        is_long = last.kind in LITERALS and column.type.key.endswith(("TEXT", "BLOB"))
        if first.is_call and not is_clock or first.kind == QUOTED or is_long:
            first.to(last).wrap("(", ")")


def _json_columns(tree: Tree, context: Context) -> None:
    for column in tree.columns:
        check, collation = column.find("CHECK"), column.find("COLLATE").next
        if (
            column.is_json
            and check.next is column[-1]
            and collation
            and str(storage := column.type.to(collation)) in _JSON_STORAGE
        ):
            storage.replace("json")
            check.to(check.next).replace()


def _versioned_clauses(tree: Tree, context: Context) -> None:
    for key in tree.elements:
        if key.kind != "COLUMN" and key[-1].key == "IGNORED":
            key[-1].text = "/*M!100600 IGNORED */ /*!80000 INVISIBLE */"
    for token in tree.tokens:
        in_cast = token.key == "COLLATE" and token.prev.prev.key == "CHARSET" and token.up and not token.next.next
        if in_cast and token.next.value == "utf8mb4_0900_ai_ci":  # MySQL's default, which it does not accept there
            token.to(token.next).wrap("/*M! ", " */")


def with_unique_check_names(definition: str, used: set[str]) -> str:
    """Hide from MySQL the names of checks that are in `used`, and add the others: there a name is unique in its database."""
    tree = Tree(definition)
    for check in [each for each in tree.of_kind("CHECK") if each.name]:
        if (name := check.name.value.casefold()) in used and "*" not in name:  # a name must not end or nest the comment
            check[0].to(check.name).wrap("/*M! ", " */")
        used.add(name)
    return str(tree)


def set_sql_mode(sql_mode: str) -> str:
    """Return a SET statement in which MySQL 8 does not see the modes that it has dropped."""
    common = ",".join(mode for mode in sql_mode.split(",") if mode not in _MARIADB_MODES)
    rest = f" /*M! , sql_mode = {quote_plain(sql_mode)} */" if common != sql_mode else ""
    return f"SET sql_mode = {quote_plain(common)}{rest}"
