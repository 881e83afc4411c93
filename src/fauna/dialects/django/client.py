"""`manage.py dbshell`: the shell of `faunadb sql`, on the directory or the server."""

from __future__ import annotations

import sys
from typing import Any

from fauna.database import MAIN
from fauna.dialects.django import mysql_backend


class DatabaseClient(mysql_backend.base.DatabaseClient):
    executable_name = sys.executable

    @classmethod
    def settings_to_cmd_args_env(
        cls, settings_dict: dict[str, Any], parameters: list[str]
    ) -> tuple[list[str], dict[str, str] | None]:
        command = [sys.executable, "-m", "fauna", "sql"]
        if not settings_dict["HOST"]:
            database = settings_dict["OPTIONS"].get("database", MAIN)
            return [*command, "--path", str(settings_dict["NAME"]), "--database", database, *parameters], None
        names = {"HOST": "--host", "PORT": "--port", "USER": "--user", "NAME": "--database"}
        for name, option in names.items():
            if settings_dict[name]:
                command += [option, str(settings_dict[name])]
        return [*command, *parameters], {"FAUNADB_PASSWORD": str(settings_dict["PASSWORD"])}
