"""The connection options that set up a session: system variables by name, and `init_command`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from decimal import Decimal
from typing import Any, Final

from fauna.link.address import OPTIONS, flag, options_of
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Runner
from fauna.nodes import immutable
from fauna.settings import KEYS

_INIT_COMMAND: Final = "init_command"
_OTHERS: Final = frozenset({*OPTIONS, *KEYS, "uri", "path", "settings", "autocommit"})
_NUMBER: Final = re.compile(r"-?[0-9]{1,20}(\.[0-9]+)?")
_DECODED_PLUS: Final = re.compile(r" [0-9]+:[0-9]+")  # in a URL, + stands for a space


@immutable
class SessionSetup:
    """The statements that a session runs when it is new, and again after a reset.

    names  the options that they come from
    """

    names: frozenset[str]
    statements: tuple[tuple[str, tuple[Any, ...] | None], ...]

    @classmethod
    def of(cls, uri: str | None, options: Mapping[str, Any]) -> SessionSetup:
        """Pick these options from the arguments of `connect`. Raise InterfaceError for an invalid value."""
        given = options_of(uri) if uri is not None else {}
        given |= {name: value for name, value in options.items() if value is not None or name not in given}
        given = {name: value for name, value in given.items() if name == _INIT_COMMAND or _is_variable(name)}
        variables = {name: value for name, value in given.items() if name != _INIT_COMMAND and value is not None}
        statements = [(f"SET SESSION {name} = %s", (_typed(name, value),)) for name, value in variables.items()]
        return cls(frozenset(given), (*statements, *[(text, None) for text in _commands(given.get(_INIT_COMMAND))]))

    def others(self, options: Mapping[str, Any]) -> dict[str, Any]:
        """Return the options that are not part of this setup."""
        return {name: value for name, value in options.items() if name not in self.names}

    def apply(self, runner: Runner) -> None:
        for sql, params in self.statements:
            runner.run(sql, params).raise_pending_error()


def _is_variable(name: str) -> bool:
    if name in _OTHERS:
        return False
    from fauna.session.variable_definitions import VARIABLES  # loads much of the engine, which most clients do not need

    return name in VARIABLES


def _typed(name: str, value: Any) -> Any:
    """Convert the text of a URL: a variable that takes a number refuses a string of digits."""
    from fauna.session.variable_definitions import must_variable

    if not isinstance(value, (str, int, float, Decimal)):
        raise InterfaceError(0, f"{name}= must be a string, a number, True or False, not {value!r}")
    if isinstance(must_variable(name).default, bool):
        value = flag(value)
    if not isinstance(value, str):
        return value
    if number := _NUMBER.fullmatch(value):
        return Decimal(value) if number[1] else int(value)
    return "+" + value[1:] if _DECODED_PLUS.fullmatch(value) else value


def _commands(script: Any) -> list[str]:
    if script is None:
        return []
    if not isinstance(script, str):
        raise InterfaceError(0, f"{_INIT_COMMAND}= must be a string of SQL, not {script!r}")
    from fauna.client.statements import split

    lines = script.encode("utf-8", "surrogateescape").splitlines(keepends=True)
    return [piece.sql.decode("utf-8", "surrogateescape") for piece in split(lines)]
