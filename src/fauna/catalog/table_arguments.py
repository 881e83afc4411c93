"""Table names in the text arguments of system procedures.  A part that has a dot or a comma is written in backticks."""

from __future__ import annotations

import re
from typing import Final

_QUOTED: Final = r"`(?:[^`]|``)*`"
_LISTED: Final = re.compile(rf"(?:{_QUOTED}|[^,])+")
_QUALIFIED: Final = re.compile(rf"({_QUOTED}|(?!{_QUOTED}$)[^.]*)\.(.*)", re.S)


def listed_names(text: str) -> list[str]:
    """Split a list of names at its commas."""
    return [name.strip() for name in _LISTED.findall(text) if name.strip()]


def name_parts(text: str) -> tuple[str | None, str]:
    """Return the database, or None if none is named, and the table."""
    found = _QUALIFIED.fullmatch(text)
    return (_unquoted(found[1]), _unquoted(found[2])) if found is not None else (None, _unquoted(text))


def _unquoted(name: str) -> str:
    return name[1:-1].replace("``", "`") if re.fullmatch(_QUOTED, name) else name
