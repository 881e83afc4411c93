"""The session settings that are stored with a view or a routine."""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Catalog, Procedure, View

# The default for views and routines created before the settings were stored.
UNKNOWN: Final = ("utf8mb4", "utf8mb4_general_ci")


def creation_settings(made: Procedure | View) -> tuple[str, str]:
    """Return CHARACTER_SET_CLIENT and COLLATION_CONNECTION."""
    return (made.character_set_client, made.collation_connection) if made.collation_connection else UNKNOWN


def database_collation(procedure: Procedure, catalog: Catalog) -> str:
    return procedure.database_collation or catalog.databases[procedure.schema].collation
