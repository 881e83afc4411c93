"""The MariaDB statements of one DDL statement."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from fauna.nodes import immutable

Name = tuple[str, str]
"""A database and a relation in it.  An empty relation means the database itself."""


class Step(NamedTuple):
    """A statement for MariaDB.

    undo      reverts a preparing step; it may run whether or not the step has
    creates   the object that a finishing step creates, and that the catalog omits if the step fails
    settings  assignments for SET under which the text is parsed and stored
    database  the default database, if the text has unqualified names
    optional  a failure is ignored
    """

    text: str
    undo: str = ""
    creates: Name | None = None
    settings: str = ""
    database: str = ""
    optional: bool = False


@immutable
class Script:
    """The steps of a DDL statement.  MariaDB runs each atomically, and `main` decides the outcome.

    prepare     steps without a visible effect, which are undone unless `main` succeeds
    finish      idempotent steps that follow `main`, and that recovery repeats
    watched     the objects whose SHOW CREATE tells after a crash whether `main` has run
    repeats     `main` is idempotent and may stop halfway, so recovery repeats it
    time_zone   the zone in which the steps run
    """

    main: Step | None = None
    prepare: tuple[Step, ...] = ()
    finish: tuple[Step, ...] = ()
    watched: tuple[Name, ...] = ()
    repeats: bool = False
    time_zone: str = "+00:00"

    @property
    def is_empty(self) -> bool:
        return self.main is None and not self.finish


def in_database(script: Script, database: str) -> Script:
    """Return the script with a default database for all its steps."""
    return replace(
        script,
        main=script.main and script.main._replace(database=database),
        prepare=tuple([step._replace(database=database) for step in script.prepare]),
        finish=tuple([step._replace(database=database) for step in script.finish]),
    )
