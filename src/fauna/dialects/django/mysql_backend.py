"""Django's MySQL backend, with our driver substituted for MySQLdb.

Its modules are loaded a second time as private copies: a project may also use `django.db.backends.mysql`, or may lack
mysqlclient, without which that backend cannot be imported.
"""

from __future__ import annotations

import builtins
import importlib.util
from types import ModuleType, SimpleNamespace
from typing import Any, Final

from pymysql import converters  # type: ignore[import-untyped]
from pymysql.constants import CLIENT, FIELD_TYPE  # type: ignore[import-untyped]

import fauna

_PACKAGE: Final = "django.db.backends.mysql"


class _Driver:
    """A stand-in for MySQLdb: the `fauna` module plus the attributes that Django needs beyond PEP 249."""

    version_info = (2, 2, 7, "final", 0)  # the mysqlclient version whose interface is emulated
    __version__ = "2.2.7"
    constants = SimpleNamespace(CLIENT=CLIENT, FIELD_TYPE=FIELD_TYPE)
    converters = SimpleNamespace(conversions=converters.conversions)

    def __getattr__(self, name: str) -> Any:
        return getattr(fauna, name)


DRIVER: Final[Any] = _Driver()


def _module(name: str, ours: dict[str, ModuleType]) -> ModuleType:
    """Load a private copy of a module of Django's backend, making it import `ours` instead of the originals."""

    def imported(
        asked: str, globals_: Any = None, locals_: Any = None, names: tuple[str, ...] | None = (), level: int = 0
    ) -> Any:
        if level == 0 and asked.partition(".")[0] == "MySQLdb":
            return getattr(DRIVER, asked.partition(".")[2]) if names and "." in asked else DRIVER
        if level == 1 and asked in ours:
            return ours[asked]
        return builtins.__import__(asked, globals_, locals_, names or (), level)

    spec = importlib.util.find_spec(f"{_PACKAGE}.{name}")
    assert spec is not None and spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    module.__dict__["__builtins__"] = {**vars(builtins), "__import__": imported}
    spec.loader.exec_module(module)
    return module


base: Final[Any] = _module("base", {"introspection": _module("introspection", {})})
