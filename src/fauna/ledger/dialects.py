"""Definitions from MySQL or MariaDB 11, adapted as an import adapts them. Pure."""

from __future__ import annotations

from typing import Final

from fauna.exporting.programs import Program
from fauna.importing.default_collations import with_default_collation
from fauna.importing.mysql_expressions import (
    dialect_notes,
    difference_notes,
    with_json_columns,
    with_json_types,
    with_mysql_tokens,
    with_rounded_times,
)

VIEW: Final = "the view"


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


def warnings(version: str, texts: dict[str, str]) -> list[str]:
    """Name the definitions, given by their names, whose expressions may give other results here."""
    known = [f"{name}: {note}" for name, text in texts.items() if "MariaDB" not in version for note in difference_notes(text)]
    return known + dialect_notes(version, list(texts))
