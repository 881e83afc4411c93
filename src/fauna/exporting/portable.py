"""Definitions as MariaDB and FaunaDB print them, respelled so that MySQL 8 accepts them too, with the same meaning."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.literals import quote_plain
from fauna.link.sql_text import group_end, masked, replaced

INVISIBLE_INDEX: Final = "/*M!100600 IGNORED */ /*!80000 INVISIBLE */"
_COLUMN: Final = re.compile(r"\s+(?P<name>`_*`) (?P<type>\w+)")
_DEFAULT: Final = re.compile(r" DEFAULT (?P<value>(?P<function>\w+)\(|`_*`|(?P<literal>[xX]?'_*'|-?\d[\w.+-]*))")
_IGNORED: Final = re.compile(r"\s+(?:\w+ )?KEY .* (IGNORED),?")
_JSON_STORAGE: Final = re.compile(r"longtext(?: CHARACTER SET utf8mb4)? COLLATE utf8mb4_bin")
_IN_CAST: Final = re.compile(r"(?<=charset utf8mb4) collate utf8mb4_0900_ai_ci(?=\))", re.IGNORECASE)  # MySQL's default
_CHECK_NAME: Final = re.compile(r"(?<=\n  )CONSTRAINT `_*`(?= CHECK )")
_MARIADB_MODES: Final = frozenset({"NO_AUTO_CREATE_USER"})


def portable_table(definition: str) -> str:
    """Respell the output of SHOW CREATE TABLE, which has one column or index on each line."""
    return "\n".join(map(_portable_line, definition.split("\n")))


def with_unique_check_names(definition: str, used: set[str]) -> str:
    """Hide from MySQL the names of checks that are in `used`, and add the others: there a name is unique in its database."""

    def clause(found: re.Match[str]) -> str:
        text = definition[found.start() : found.end()]
        is_repeated = text.casefold() in used
        used.add(text.casefold())
        return f"/*M! {text} */" if is_repeated and "*" not in text else text  # a name must not end or nest the comment

    return replaced(definition, _CHECK_NAME, clause)


def set_sql_mode(sql_mode: str) -> str:
    """Return a SET statement in which MySQL 8 does not see the modes that it has dropped."""
    common = ",".join(mode for mode in sql_mode.split(",") if mode not in _MARIADB_MODES)
    rest = f" /*M! , sql_mode = {quote_plain(sql_mode)} */" if common != sql_mode else ""
    return f"SET sql_mode = {quote_plain(common)}{rest}"


def _portable_line(line: str) -> str:
    line = replaced(line, _IN_CAST, lambda found: f" /*M!{found[0]} */")
    mask = masked(line)
    if ignored := _IGNORED.fullmatch(mask):
        return line[: ignored.start(1)] + INVISIBLE_INDEX + line[ignored.end(1) :]
    column = _COLUMN.match(mask)
    if column is None:
        return line
    line = _with_default_in_parentheses(line, mask, column["type"])
    check = f" CHECK (json_valid({line[column.start('name') : column.end('name')]}))"
    storage = _JSON_STORAGE.match(line, column.start("type"))
    if storage and line.removesuffix(",").endswith(check):
        before, _, after = line[storage.end() :].rpartition(check)
        return f"{line[: storage.start()]}json{before}{after}"
    return line


def _with_default_in_parentheses(line: str, mask: str, data_type: str) -> str:
    """Parenthesize the default where MySQL requires it: an expression, or any default of a TEXT or BLOB column."""
    default = _DEFAULT.search(mask)
    if default is None:
        return line
    if default["function"] == "current_timestamp" and data_type in ("datetime", "timestamp"):
        return line
    if default["literal"] and not data_type.endswith(("text", "blob")):
        return line
    start = default.start("value")
    end = group_end(mask, start) if default["function"] else default.end()
    return f"{line[:start]}({line[start:end]}){line[end:]}"
