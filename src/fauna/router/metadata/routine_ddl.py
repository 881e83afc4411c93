"""DDL that runs inside stored procedures, found in the local catalog: the data node does not report it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.catalog.schema import Catalog, Procedure, View
from fauna.ddl.plan_ddl import DDL_STATEMENTS
from fauna.errors import SqlError, unsupported
from fauna.parser import ast, parse, parse_flags_of
from fauna.router import policy_statements
from fauna.router.classify import defined_by, innermost
from fauna.router.metadata.schema_tracker import Named
from fauna.router.restrictions import renamed_tables
from fauna.session.routines.procedures import statements_of
from fauna.session.session import Session

_CACHED_MAX: Final = 256
Called = tuple[tuple[str | None, str], ...]


class Ddl(NamedTuple):
    """A DDL statement that may run.  `definer` is the account that runs it, or "" for the caller."""

    statement: ast.Statement
    names: list[Named]
    definer: str


class Effects(NamedTuple):
    """The possible effects of a CALL.  unknown: it also runs dynamic SQL or a procedure that the local catalog lacks."""

    statements: list[Ddl]
    unknown: bool


class RoutineDdl:
    """The analysis for one session, cached until the catalog changes."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._catalog: Catalog | None = None
        self._cached: BoundedCache[tuple[Called, str], Effects] = BoundedCache(_CACHED_MAX)

    def effects(self, called: Called) -> Effects:
        catalog, database = self._session.storage.catalog, self._session.database or ""
        if catalog is not self._catalog:
            self._catalog = catalog
            self._cached.clear()
        found = self._cached.get((called, database))
        if found is None:
            seen: set[tuple[int, str]] = set()
            every = [each for schema, name in called for each in self._of_call(schema or database, name, "", seen)]
            found = Effects([each for each in every if each is not None], None in every)
            self._cached.put((called, database), found)
        return found

    def check(self, called: Called) -> None:
        """Refuse a CALL with DDL that would be refused outside a procedure, or whose effect depends on whether it ran."""
        catalog = self._session.storage.catalog
        for statement, names, _ in self.effects(called).statements:
            policy_statements.must_keep(self._session, names, statement)
            if renamed_tables(statement) and any(isinstance(catalog.relation(*each[:2]), View) for each in names):
                raise unsupported("renaming a view in a procedure, on a cluster")

    def _of_call(self, schema: str, name: str, definer: str, seen: set[tuple[int, str]]) -> Iterator[Ddl | None]:
        """Yield the DDL of a procedure and of those that it calls, and None for each statement that is not known."""
        procedure = self._session.storage.catalog.procedure(schema, name)
        if procedure is None:
            yield None
        elif (id(procedure), definer) not in seen:
            seen.add((id(procedure), definer))
            definer = procedure.definer if procedure.security == "DEFINER" else definer
            for each in _resolved(statements_of(self._session, procedure), procedure):
                if each is None:
                    yield None
                elif isinstance(each, ast.CallProcedure):
                    yield from self._of_call(each.name[0] if len(each.name) > 1 else schema, each.name[-1], definer, seen)
                elif isinstance(each, DDL_STATEMENTS) and not getattr(each, "temporary", False):
                    names = [Named(database or schema, *rest) for database, *rest in defined_by(each)]
                    yield from [Ddl(each, names, definer)] if names else ()


def _resolved(statements: Iterable[ast.Statement], procedure: Procedure) -> Iterator[ast.Statement | None]:
    """Replace dynamic SQL by its statement where the text is a literal, else by None."""
    for each in map(innermost, statements):
        if isinstance(each, ast.ExecuteStatement):  # the caller may have prepared it
            yield None
        elif not isinstance(each, (ast.PrepareStatement, ast.ExecuteImmediate)):
            yield each
        elif isinstance(each.source, ast.Literal):
            try:
                yield innermost(parse(str(each.source.value), parse_flags_of(procedure.sql_mode)))
            except SqlError:
                yield None
        else:
            yield None
