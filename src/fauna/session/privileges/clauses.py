"""The privileges that each clause of a DDL or account statement requires besides those of its statement.

A clause that is not listed here is refused to every account that lacks some privilege.  Expressions and queries are not
clauses: the binder collects what they require.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import fields, is_dataclass
from typing import TYPE_CHECKING, Any, Final

from fauna.access.privileges import ANY_OF_ROWS, RequiredPrivilege
from fauna.catalog.schema import Table
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.ast import accounts, events, partitions, routines
from fauna.parser.trees import walk
from fauna.session.privileges.required import RequiredPrivileges, moved_table, on_table

if TYPE_CHECKING:
    from fauna.session.state import State

ClausePrivileges = Callable[["State", Any, Any], Iterable[RequiredPrivilege]]
"""A function of the session, the statement and the clause."""


def with_clauses(of_statement: RequiredPrivileges) -> RequiredPrivileges:
    """Return a function that lists the privileges of a statement and its clauses, or raises 1227 for an undeclared clause."""

    def requirements(session: State, statement: ast.Statement) -> Iterator[RequiredPrivilege]:
        yield from of_statement(session, statement)
        parts = tuple([getattr(statement, each.name) for each in fields(statement)])
        for node in walk(parts, without=(ast.Expr, ast.Query, ast.Statement)):  # a body's statements are checked as they run
            if is_dataclass(node):
                of_clause = CLAUSES.get(type(node))
                if of_clause is None:
                    raise error("SPECIFIC_ACCESS_DENIED", "ALL PRIVILEGES")
                yield from of_clause(session, statement, node)

    return requirements


def nothing_more(session: State, statement: ast.Statement, clause: object) -> tuple[RequiredPrivilege, ...]:
    return ()


def when_run(session: State, statement: ast.Statement, clause: object) -> tuple[RequiredPrivilege, ...]:
    """Require nothing now: the clause names a table that is checked each time the routine runs."""
    return ()


def _references(session: State, statement: ast.Statement, clause: ast.ReferenceClause) -> Iterator[RequiredPrivilege]:
    """Require a privilege on the parent's columns, whose values a child's rows reveal."""
    for requirement in on_table(session, clause.table, "REFERENCES", instead=ANY_OF_ROWS):
        yield requirement
        parent = session.storage.catalog.relation(requirement.database, requirement.table)
        if isinstance(parent, Table) and clause.columns and all(parent.column(name) for name in clause.columns):
            yield requirement._replace(columns=tuple([parent.by_name[name.lower()].name for name in clause.columns]))
        else:
            yield requirement._replace(columns=None)


def _renames(session: State, statement: ast.AlterTable, clause: ast.RenameTableTo) -> Iterator[RequiredPrivilege]:
    yield from on_table(session, clause.table, "INSERT", "CREATE")
    yield from moved_table(session, [(statement.table, clause.table)])


def _moves_rows(session: State, statement: ast.AlterTable, clause: partitions.ExchangePartition) -> Iterator[RequiredPrivilege]:
    for name in (statement.table, clause.table):
        yield from on_table(session, name, "ALTER", "DROP", "INSERT", "CREATE")
    yield from moved_table(session, [(statement.table, clause.table)])
    yield from moved_table(session, [(clause.table, statement.table)])


_COVERED_BY_STATEMENT: Final = (
    ast.TableName, ast.TypeName, ast.ColumnDef, ast.CheckClause, ast.KeyPart, ast.KeyDef, ast.ForeignKeyDef, ast.TableOptions,
    ast.AddColumn, ast.ChangeColumn, ast.RenameColumn, ast.AlterColumnDefault, ast.DropColumn, ast.AddKey, ast.AddForeignKey,
    ast.AddCheck, ast.EnforceCheck, ast.DropKey, ast.DropForeignKey, ast.DropConstraint, ast.RenameKey, ast.IgnoreKey,
    ast.ConvertCharset, ast.SetTableOptions, ast.OrderTable, ast.RebuildTable, ast.EnableKeys, ast.ProcedureParameter,
    ast.Characteristics, ast.Xid, ast.SetUserVariable, ast.SetSystemVariable, ast.SetNames,
    partitions.PartitionDef, partitions.SubpartitionBy, partitions.PartitionBy, partitions.AddPartitions,
    partitions.DropPartitions, partitions.TruncatePartitions, partitions.ReorganizePartitions, partitions.CoalescePartitions,
    partitions.RebuildPartitions, partitions.RemovePartitioning,
    accounts.Authentication, accounts.AccountSpec, accounts.Privilege, accounts.PrivilegeLevel, events.Schedule, events.Times,
    routines.DeclareVariables, routines.Condition, routines.DeclareCondition, routines.DeclareCursor, routines.DeclareHandler,
)  # fmt: skip
_COVERED_BY_BINDER: Final = (
    ast.WindowSpec, ast.Frame, ast.FrameBound, ast.OrderItem, ast.Limit, ast.SelectItem, ast.SystemTime, ast.NamedTable,
    ast.DerivedTable, ast.JsonResponse, ast.JsonColumn, ast.JsonTable, ast.Join, ast.Cte, ast.With, ast.Locking, ast.Assignment,
)  # fmt: skip
CLAUSES: Final[dict[type, ClausePrivileges]] = {
    **dict.fromkeys((*_COVERED_BY_STATEMENT, *_COVERED_BY_BINDER), nothing_more),
    ast.RowType: when_run,
    routines.TypeOf: when_run,
    ast.ReferenceClause: _references,
    ast.RenameTableTo: _renames,
    partitions.ExchangePartition: _moves_rows,
    partitions.PartitionToTable: _moves_rows,
    partitions.TableToPartition: _moves_rows,
}
