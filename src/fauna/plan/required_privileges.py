"""What a run of a plan needs of who runs it, and of those whose views it reads."""

from __future__ import annotations

from typing import Final, NamedTuple

from fauna.access.privileges import RequiredPrivilege


class ViewPrivileges(NamedTuple):
    """What the text of a view needs, whoever reads it.

    schema, name  the view that the statement names, which may read others
    definer       `user@host` whose rights count; "" for those of who runs the statement
    secrets       DECRYPT on the HASHED and ENCRYPTED columns that it reads
    """

    schema: str
    name: str
    definer: str
    requirements: tuple[RequiredPrivilege, ...]
    secrets: tuple[RequiredPrivilege, ...] = ()


class RequiredPrivileges:
    """Made with a plan, and asked at every one of its runs.

    tables   what is asked before anything is said of the tables
    views    then what the views' texts need
    columns  then what is asked of columns, in the order in which they are named
    hashes   texts are hashed, to be stored or compared
    calls    stored functions run in the middle of it
    copies   for each hash that is copied, DECRYPT on the target and on the source: the first requires the second
    outputs  DECRYPT on the ENCRYPTED columns from which a query's result comes; without it the result has masks
    assigns  it sets user variables
    held_by  the rights that were found last to have all of it.  None are those of an account that holds every privilege; a plan
             that reads views is always asked for, for its definers may lose theirs
    """

    def __init__(
        self,
        tables: tuple[RequiredPrivilege, ...],
        views: tuple[ViewPrivileges, ...],
        columns: tuple[RequiredPrivilege, ...],
        *,
        hashes: bool = False,
        calls: bool = False,
        copies: tuple[tuple[RequiredPrivilege, RequiredPrivilege], ...] = (),
        outputs: tuple[RequiredPrivilege, ...] = (),
        assigns: bool = False,
    ) -> None:
        self.tables = tables
        self.views = views
        self.columns = columns
        self.hashes = hashes
        self.calls = calls
        self.copies = copies
        self.outputs = outputs
        self.assigns = assigns
        self.held_by: object = self if views else None

    def each(self) -> list[RequiredPrivilege]:
        """List all needs, those of views included."""
        return [*self.tables, *self.columns, *[requirement for view in self.views for requirement in view.requirements]]


NO_REQUIRED_PRIVILEGES: Final = RequiredPrivileges((), (), ())
