"""The session settings that are stored with a view or a routine."""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Catalog, Procedure, View

# Of views and procedures that were made before it was kept.
UNKNOWN: Final = ("utf8mb4", "utf8mb4_general_ci")


def made_under(made: Procedure | View) -> tuple[str, str]:
    """CHARACTER_SET_CLIENT and COLLATION_CONNECTION."""
    return (made.character_set_client, made.collation_connection) if made.collation_connection else UNKNOWN


def database_collation(procedure: Procedure, catalog: Catalog) -> str:
    return procedure.database_collation or catalog.databases[procedure.schema].collation
