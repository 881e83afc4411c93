"""Test databases for an embedded database: in memory unless TEST has a NAME, and copied for parallel tests."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path
from typing import Any

from django.db.backends.base.creation import BaseDatabaseCreation

from fauna.client.embedded_link import close_directory
from fauna.client.memory import MemoryDirectory


class DirectoryCreation(BaseDatabaseCreation):
    _memory: MemoryDirectory | None = None

    def _get_test_db_name(self) -> str:
        named = self.connection.settings_dict["TEST"]["NAME"]
        if named:
            return str(named)
        if self._memory is None:
            self._memory = MemoryDirectory()
        return str(self._memory.path / f"test_{self.connection.alias}")

    def _create_test_db(self, verbosity: int, autoclobber: bool, keepdb: bool = False) -> str:
        name = self._get_test_db_name()
        if Path(name).exists() and not keepdb:
            if not autoclobber and input(f"Type 'yes' to delete the test database in '{name}', or 'no' to cancel: ") != "yes":
                self.log("Tests cancelled.")
                sys.exit(1)
            self._destroy_test_db(name, verbosity)
        return name

    def _clone_test_db(self, suffix: str, verbosity: int, keepdb: bool = False) -> None:
        source = Path(self.connection.settings_dict["NAME"])
        target = Path(self.get_test_db_clone_settings(suffix)["NAME"])
        if target.exists():
            if keepdb:
                return
            shutil.rmtree(target)
        self.connection.close()
        close_directory(source)  # so that the copy is consistent
        shutil.copytree(source, target)

    def _destroy_test_db(self, test_database_name: str, verbosity: int) -> None:
        close_directory(Path(test_database_name))
        shutil.rmtree(test_database_name, ignore_errors=True)

    def test_db_signature(self) -> tuple[Any, ...]:
        """Return a signature by which aliases of one directory share a test database, unless TEST says otherwise."""
        settings = self.connection.settings_dict
        return settings["ENGINE"], str(settings["NAME"]), settings["TEST"]["NAME"], settings["OPTIONS"].get("database")
