"""Column and check expressions that were stored with their table's and database's names, which a RENAME would outdate."""

from __future__ import annotations

from typing import Any

from fauna.catalog.expressions import expression_default_text, with_bare_columns
from fauna.parser import parse_expression


def forget_table_names(saved: dict[str, Any]) -> None:
    for key in ("generated", "default_expr", "text"):
        if "`.`" in saved.get(key, ""):
            expr = with_bare_columns(parse_expression(saved[key]))
            from fauna.parser.deparse import deparse

            saved[key] = deparse(expr)
            if key == "default_expr":
                saved["default_text"] = expression_default_text(expr, saved[key])
