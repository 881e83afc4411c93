"""The options of a dump import."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Options:
    """The options of a dump import.

    into      the target database, if the dump names none or a different one
    encoding  the dump's encoding, overriding what the dump declares
    add       allow a database that is not empty
    skip_bad  continue after statements that fail
    triggers  False skips the triggers and events; True creates only those
    """

    into: str | None = None
    encoding: str | None = None
    add: bool = False
    skip_bad: bool = False
    triggers: bool | None = None
