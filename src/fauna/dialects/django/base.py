"""The module that Django imports for the connection class, `DatabaseWrapper`."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any, Final

from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.operations import BaseDatabaseOperations
from django.utils.asyncio import async_unsafe
from django.utils.timezone import get_default_timezone

from fauna.client.dbapi import Connection, connect
from fauna.client.memory import NAME
from fauna.client.session_setup import SessionSetup
from fauna.database import MAIN
from fauna.dialects.django import mysql_backend
from fauna.dialects.django.client import DatabaseClient
from fauna.dialects.django.creation import DirectoryCreation
from fauna.dialects.django.cursor import DjangoCursor, literal

_MYSQL_ONLY: Final = ("conv", "charset", "client_flag")
_kept: Final[dict[tuple[int, Path], Connection]] = {}
"""An extra connection per process and directory, which keeps the database open between the connections of requests."""


class DatabaseSchemaEditor(mysql_backend.base.DatabaseSchemaEditor):
    def quote_value(self, value: Any) -> str:
        return literal(value)


class DatabaseOperations(mysql_backend.base.DatabaseOperations):
    def binary_placeholder_sql(self, value: Any, *compiler: Any) -> Any:
        """Bind bytes without MySQL's _binary introducer. The arguments and the result differ by Django version."""
        return BaseDatabaseOperations.binary_placeholder_sql(self, value, *compiler)


class DatabaseWrapper(mysql_backend.base.DatabaseWrapper):
    SchemaEditorClass = DatabaseSchemaEditor
    client_class = DatabaseClient
    ops_class = DatabaseOperations

    @property
    def creation_class(self) -> Any:
        """Return the class that creates test databases."""
        return mysql_backend.base.DatabaseCreation if self.settings_dict["HOST"] else DirectoryCreation

    def get_connection_params(self) -> dict[str, Any]:
        """Return the arguments for `fauna.connect`."""
        given = super().get_connection_params()  # this also reads the isolation level
        options = {name: value for name, value in self.settings_dict["OPTIONS"].items() if name != "isolation_level"}
        if not self.settings_dict["HOST"]:
            given = {"path": _directory(self.settings_dict, self.alias), "database": MAIN, **options}
        given = {name: value for name, value in given.items() if name not in _MYSQL_ONLY}
        return {"found_rows": True} | SessionSetup.of(None, given).others(given)

    @async_unsafe  # type: ignore[untyped-decorator]
    def get_new_connection(self, conn_params: dict[str, Any]) -> Connection:
        path: Any = conn_params.get("path")
        key = os.getpid(), path
        if path is not None and (key not in _kept or not _kept[key].open):
            _kept[key] = connect(**conn_params, autocommit=True)
        return connect(**conn_params)

    def init_connection_state(self) -> None:
        super().init_connection_state()
        with self.wrap_database_errors:  # after Django's own settings, so that OPTIONS override them
            SessionSetup.of(None, self.settings_dict["OPTIONS"]).apply(self.connection.link)

    @async_unsafe  # type: ignore[untyped-decorator]
    def create_cursor(self, name: str | None = None) -> Any:
        return mysql_backend.base.CursorWrapper(DjangoCursor(self.connection, self.timezone or get_default_timezone()))

    def _set_autocommit(self, autocommit: bool) -> None:
        with self.wrap_database_errors:
            self.connection.autocommit = autocommit


def _directory(settings: dict[str, Any], alias: str) -> Path:
    if not settings["NAME"]:
        raise ImproperlyConfigured("NAME is required: the data directory, or the database name if HOST is set")
    if settings["USER"] or settings["PASSWORD"]:
        raise ImproperlyConfigured("USER and PASSWORD require HOST; without HOST, NAME is the path of a data directory")
    # An in-memory database is shared by all threads until the process ends.
    return Path(f"{NAME}{alias}" if str(settings["NAME"]) == NAME else settings["NAME"])
