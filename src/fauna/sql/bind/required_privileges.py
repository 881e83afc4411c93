"""What a statement needs, collected where its tables and columns are named."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Table, View
from fauna.ir.expressions import ColumnRef, Typed
from fauna.parser.privilege_words import DECRYPT
from fauna.plan.required_privileges import RequiredPrivileges, ViewPrivileges

INFORMATION_SCHEMA: Final = "information_schema"
PSEUDO_NUMBER: Final = 1 << 40
"""The number of `row_start`, beyond that of every column."""


@dataclass(slots=True)
class HashUse:
    """What a statement does with HASHED columns, filled while binding.

    written    it stores hashes
    compared   how often it compares one with a text
    named      an expression names one
    copies     see `RequiredPrivileges`
    """

    written: bool = False
    compared: int = 0
    named: bool = False
    copies: dict[tuple[RequiredPrivilege, RequiredPrivilege], None] = field(default_factory=dict)

    @property
    def any(self) -> bool:
        return self.written or self.compared > 0


@dataclass(slots=True)
class PrivilegeCollector:
    """Of a statement, or of the text of a view in it.

    view     the outermost one, and whose rights count in it: see `ViewPrivileges`
    sources  views that are read, by the aliases of their rows
    past     by the aliases of tables of the past: the latest name of each column that still exists, by its number
    secrets  the HASHED and ENCRYPTED columns of its tables, as database, table and name
    outputs, assigns  see `RequiredPrivileges`
    hashes, sequences, functions  of all of the statement; sequences: ids of those whose values it takes; functions: stored ones
    """

    view: tuple[str, str, str] | None = None
    tables: dict[RequiredPrivilege, None] = field(default_factory=dict)
    columns: dict[RequiredPrivilege, None] = field(default_factory=dict)
    views: list[PrivilegeCollector] = field(default_factory=list)
    sources: dict[str, View] = field(default_factory=dict)
    past: dict[str, dict[int, str]] = field(default_factory=dict)
    secrets: set[tuple[str, str, str]] = field(default_factory=set)
    hashes: HashUse = field(default_factory=HashUse)
    sequences: list[int] = field(default_factory=list)
    functions: list[tuple[str, str]] = field(default_factory=list)
    outputs: tuple[RequiredPrivilege, ...] = ()
    assigns: bool = False

    @property
    def definer(self) -> str:
        """The `user@host` whose privileges count here; "" for the account that runs the statement."""
        return self.view[2] if self.view is not None else ""

    def table(self, privilege: str, schema: str, name: str, *instead: str) -> None:
        """The privilege on the table, or on a column of it.  information_schema is for everybody: it has what one may see."""
        if schema.lower() != INFORMATION_SCHEMA:
            self.tables[RequiredPrivilege(privilege, schema, name, (), instead=instead)] = None

    def function(self, schema: str, name: str) -> None:
        self.functions.append((schema, name))
        self.tables[RequiredPrivilege("EXECUTE", schema, name.lower(), None, "FUNCTION")] = None

    def missing_function(self, schema: str, name: str) -> None:
        self.tables[RequiredPrivilege("EXECUTE", schema, name.lower(), None, "FUNCTION")] = None

    def column(self, privilege: str, relation: Table | View, *names: str) -> None:
        """Several: as `*` names them.  A temporary table is its session's, whatever that may else."""
        if not (isinstance(relation, Table) and relation.temporary):
            self.columns[RequiredPrivilege(privilege, relation.schema, relation.name, names)] = None

    def also(self, privilege: str, table: Table) -> None:
        """A further one on a table of FROM, which is written, too."""
        if not table.temporary:
            self.columns[RequiredPrivilege(privilege, table.schema, table.name, ())] = None

    def read(self, node: Typed) -> None:
        """A name means this."""
        if isinstance(node, ColumnRef):
            relation = node.table or self.sources.get(node.source)
            if relation is not None:
                self._reads(relation, [node])

    def read_all(self, nodes: Iterable[Typed]) -> None:
        """`*` means these."""
        named: dict[str, list[ColumnRef]] = {}
        for node in nodes:
            if isinstance(node, ColumnRef):
                named.setdefault(node.source, []).append(node)
        for source, columns in named.items():
            relation = columns[0].table or self.sources.get(source)
            if relation is not None:
                self._reads(relation, columns)

    def _reads(self, relation: Table | View, columns: list[ColumnRef]) -> None:
        today = self.past.get(columns[0].source)
        if today is None:
            self.column("SELECT", relation, *[column.name for column in columns])
            return
        numbers = [each.column.number for each in columns if each.column is not None and each.column.number < PSEUDO_NUMBER]
        # No column grant is about a column that was dropped.
        names = tuple([today[number] for number in numbers]) if all(number in today for number in numbers) else None
        self.columns[RequiredPrivilege("SELECT", relation.schema, relation.name, names)] = None

    def inside(self, view: View) -> PrivilegeCollector:
        """For the text of a view.  One by INVOKER has the rights of who reads it, which may be the definer of another view."""
        schema, name, reader = self.view or (view.schema, view.name, "")
        whose = (schema, name, reader if view.security == "INVOKER" else view.definer)
        inner = PrivilegeCollector(whose, hashes=self.hashes, sequences=self.sequences, functions=self.functions)
        self.views.append(inner)
        return inner

    def take(self, others: PrivilegeCollector, *, besides: Table) -> None:
        """What a row policy of that table reads: its own columns need no privilege."""
        for mine, theirs in ((self.tables, others.tables), (self.columns, others.columns)):
            mine.update({requirement: None for requirement in theirs if requirement[1:3] != (besides.schema, besides.name)})
        self.views += others.views

    def apart(self) -> PrivilegeCollector:
        """For a part of the same text, of which not all is needed of who runs the statement."""
        return PrivilegeCollector(self.view, hashes=self.hashes, sequences=self.sequences, functions=self.functions)

    def found(self) -> RequiredPrivileges:
        calls = bool(self.functions)
        asked = tuple(self.tables), tuple(self._of_views()), tuple(self.columns)
        copies = tuple(self.hashes.copies)
        return RequiredPrivileges(
            *asked, hashes=self.hashes.any, calls=calls, copies=copies, outputs=self.outputs, assigns=self.assigns
        )

    def has_secrets(self) -> bool:
        """Tell whether a table of this text, or of a view in it, has a secret column."""
        return bool(self.secrets) or any(inner.has_secrets() for inner in self.views)

    def _of_views(self) -> Iterator[ViewPrivileges]:
        for inner in self.views:
            assert inner.view is not None
            yield ViewPrivileges(*inner.view, (*inner.tables, *inner.columns), tuple(inner._secrets_read()))
            yield from inner._of_views()

    def _secrets_read(self) -> Iterator[RequiredPrivilege]:
        for requirement in self.columns if self.secrets else ():
            for name in requirement.columns or ():
                if requirement.privilege == "SELECT" and (requirement.database, requirement.table, name) in self.secrets:
                    yield RequiredPrivilege(DECRYPT, requirement.database, requirement.table, (name,))
