"""Collection of the privileges that a statement requires, as its tables and columns are bound."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import field
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Table, View
from fauna.ir.expressions import ColumnRef, Typed
from fauna.nodes import mutable
from fauna.parser.privilege_words import DECRYPT
from fauna.plan.required_privileges import RequiredPrivileges, ViewPrivileges

INFORMATION_SCHEMA: Final = "information_schema"
PSEUDO_NUMBER: Final = 1 << 40
"""The number of `row_start`, beyond that of every column."""


@mutable
class HashUse:
    """A statement's use of HASHED columns, filled while binding.

    written    it stores hashes
    compared   the number of comparisons of a hash with a text
    named      an expression names a HASHED column
    copies     see `RequiredPrivileges`
    """

    written: bool = False
    compared: int = 0
    named: bool = False
    copies: dict[tuple[RequiredPrivilege, RequiredPrivilege], None] = field(default_factory=dict)

    @property
    def any(self) -> bool:
        return self.written or self.compared > 0


@mutable
class PrivilegeCollector:
    """The collector of the required privileges of a statement, or of a view's query in it.

    view     the outermost view, and the account whose privileges count in it: see `ViewPrivileges`
    sources  the views that are read, by row source alias
    system   the database and name of each system table that needs privileges, by row source alias
    past     for each history table's alias: the latest name of each column that still exists, by column number
    secrets  the HASHED and ENCRYPTED columns of its tables, as database, table and name
    assigns  see `RequiredPrivileges`
    has_side_effects  the text can pass a value to other sessions through a stored function, a named lock or a sequence
    policy_secrets  see `RequiredPrivileges`; shared by the whole statement
    hashes, sequences, functions  shared by the whole statement: hash use, ids of the sequences used, stored functions called
    concealed  also shared: the ids of the tables whose hidden values the statement may compute with
    """

    view: tuple[str, str, str] | None = None
    tables: dict[RequiredPrivilege, None] = field(default_factory=dict)
    columns: dict[RequiredPrivilege, None] = field(default_factory=dict)
    views: list[PrivilegeCollector] = field(default_factory=list)
    sources: dict[str, View] = field(default_factory=dict)
    system: dict[str, tuple[str, str]] = field(default_factory=dict)
    past: dict[str, dict[int, str]] = field(default_factory=dict)
    secrets: set[tuple[str, str, str]] = field(default_factory=set)
    hashes: HashUse = field(default_factory=HashUse)
    sequences: list[int] = field(default_factory=list)
    functions: list[tuple[str, str]] = field(default_factory=list)
    concealed: set[int] = field(default_factory=set)
    assigns: bool = False
    has_side_effects: bool = False
    policy_secrets: list[tuple[str, RequiredPrivilege]] = field(default_factory=list)

    @property
    def definer(self) -> str:
        """The `user@host` whose privileges count here; "" for the account that runs the statement."""
        return self.view[2] if self.view is not None else ""

    def table(self, privilege: str, schema: str, name: str, *instead: str) -> None:
        """Require the privilege on the table or any of its columns.  information_schema needs none: it shows only visible
        objects.
        """
        if schema.lower() != INFORMATION_SCHEMA:
            self.tables[RequiredPrivilege(privilege, schema, name, (), instead=instead)] = None

    def function(self, schema: str, name: str) -> None:
        self.functions.append((schema, name))
        self.has_side_effects = True
        self.tables[RequiredPrivilege("EXECUTE", schema, name.lower(), None, "FUNCTION")] = None

    def missing_function(self, schema: str, name: str) -> None:
        self.tables[RequiredPrivilege("EXECUTE", schema, name.lower(), None, "FUNCTION")] = None

    def column(self, privilege: str, relation: Table | View, *names: str) -> None:
        """Require the privilege on columns; `*` passes several.  A session's temporary table needs no privilege."""
        if not (isinstance(relation, Table) and relation.temporary):
            self.columns[RequiredPrivilege(privilege, relation.schema, relation.name, names)] = None

    def also(self, privilege: str, table: Table | View) -> None:
        """Require a further privilege on a table or view of FROM that may be written."""
        if not (isinstance(table, Table) and table.temporary):
            self.columns[RequiredPrivilege(privilege, table.schema, table.name, ())] = None

    def read(self, node: Typed) -> None:
        """Require SELECT on the column that a name has resolved to."""
        if not isinstance(node, ColumnRef):
            return
        if node.table is None or self.past:
            self.read_all((node,))
        elif not node.table.temporary:
            self.columns[RequiredPrivilege("SELECT", node.table.schema, node.table.name, (node.name,))] = None

    def read_all(self, nodes: Iterable[Typed]) -> None:
        """Require SELECT on the columns that `*` has expanded to."""
        named: dict[str, list[ColumnRef]] = {}
        for node in nodes:
            if isinstance(node, ColumnRef):
                named.setdefault(node.source, []).append(node)
        for source, columns in named.items():
            relation = columns[0].table or self.sources.get(source)
            if relation is not None:
                self._reads(relation, columns)
            elif source in self.system:
                self.columns[RequiredPrivilege("SELECT", *self.system[source], tuple([each.name for each in columns]))] = None

    def _reads(self, relation: Table | View, columns: list[ColumnRef]) -> None:
        today = self.past.get(columns[0].source)
        if today is None:
            self.column("SELECT", relation, *[column.name for column in columns])
            return
        numbers = [each.column.number for each in columns if each.column is not None and each.column.number < PSEUDO_NUMBER]
        # No column grant covers a dropped column.
        names = tuple([today[number] for number in numbers]) if all(number in today for number in numbers) else None
        self.columns[RequiredPrivilege("SELECT", relation.schema, relation.name, names)] = None

    def inside(self, view: View) -> PrivilegeCollector:
        """Return the collector for a view's query.  An INVOKER view has its reader's privileges, who may be another view's
        definer.
        """
        schema, name, reader = self.view or (view.schema, view.name, "")
        whose = (schema, name, reader if view.security == "INVOKER" else view.definer)
        inner = self._sharing(whose)
        self.views.append(inner)
        return inner

    def take(self, others: PrivilegeCollector, *, besides: Table) -> None:
        """Add the requirements of a row policy on `besides`, whose own columns need no privilege."""
        for mine, theirs in ((self.tables, others.tables), (self.columns, others.columns)):
            mine.update({requirement: None for requirement in theirs if requirement[1:3] != (besides.schema, besides.name)})
        self.views += others.views

    def apart(self) -> PrivilegeCollector:
        """Return a separate collector, for a part of the statement whose requirements do not all apply to the current user."""
        return self._sharing(self.view)

    def _sharing(self, view: tuple[str, str, str] | None) -> PrivilegeCollector:
        return PrivilegeCollector(
            view, hashes=self.hashes, sequences=self.sequences, functions=self.functions, concealed=self.concealed,
            policy_secrets=self.policy_secrets,
        )  # fmt: skip

    def found(self) -> RequiredPrivileges:
        calls = bool(self.functions)
        asked = tuple(self.tables), tuple(self._of_views()), tuple(self.columns)
        copies = tuple(self.hashes.copies)
        return RequiredPrivileges(
            *asked, hashes=self.hashes.any, calls=calls, copies=copies, assigns=self.assigns,
            hides=bool(self.concealed), policy_secrets=tuple(self.policy_secrets),
        )  # fmt: skip

    def has_secrets(self) -> bool:
        """Tell whether a table of this text, or of a view in it, has a secret column."""
        return bool(self.secrets) or any(map(PrivilegeCollector.has_secrets, self.views))

    def _of_views(self) -> Iterator[ViewPrivileges]:
        for inner in self.views:
            assert inner.view is not None
            yield ViewPrivileges(
                *inner.view, (*inner.tables, *inner.columns), tuple(inner.secrets_read()), inner.has_side_effects
            )
            yield from inner._of_views()

    def secrets_read(self) -> Iterator[RequiredPrivilege]:
        """Yield DECRYPT on the secret columns that the text reads and, if it has side effects, on those that its views read."""
        yield from self._secrets_named()
        below = list(self.views) if self.has_side_effects else []
        for inner in below:  # the list grows
            below += inner.views
            yield from inner._secrets_named()

    def _secrets_named(self) -> Iterator[RequiredPrivilege]:
        for requirement in self.columns if self.secrets else ():
            for name in requirement.columns or ():
                if requirement.privilege == "SELECT" and (requirement.database, requirement.table, name) in self.secrets:
                    yield RequiredPrivilege(DECRYPT, requirement.database, requirement.table, (name,))
