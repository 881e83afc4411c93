"""Definitions from MySQL or MariaDB 11, adapted as an import adapts them. Pure."""

from __future__ import annotations

from typing import Final

from fauna.exporting.programs import Program
from fauna.foreign import Context, Server, Tree, adapt, collations, expressions
from fauna.foreign.notes import dialect_notes, differences

VIEW: Final = "the view"


def adapted_program(program: Program, version: str, database_collation: str) -> Program:
    """Keep a program's meaning.  What it loses is decided when it is created."""
    collation_of = {"connection": program.collation, "database": program.database_collation or database_collation}.get
    context = Context(Server(version), collation_of=collation_of)
    transforms = [expressions.mysql_tokens, expressions.json_types] if context.source.is_mysql else []
    tree = Tree(program.text, backslash_escapes=program.backslash_escapes)
    tree, _ = adapt(tree, context, [*transforms, collations.converts_as_casts, collations.implied_collations])
    if context.source.is_mariadb or program.what == VIEW:
        return program._replace(text=str(tree))
    modes = {*program.sql_mode.split(",")} - {""}
    modes ^= {"TIME_TRUNCATE_FRACTIONAL" if "TIME_TRUNCATE_FRACTIONAL" in modes else "TIME_ROUND_FRACTIONAL"}  # opposite defaults
    return program._replace(text=str(tree), sql_mode=",".join(sorted(modes)))


def warnings(version: str, texts: dict[str, str]) -> list[str]:
    """Name the definitions, given by their names, whose expressions may give other results here."""
    known = [f"{name}: {note}" for name, text in texts.items() if "MariaDB" not in version for note in differences(Tree(text))]
    return known + dialect_notes(version, list(texts))
