"""Required privileges of statements without a plan, derived from the syntax tree before execution.

For statements that have a plan, or read tables in their expressions, the binder collects them.  See `statements.dispatch`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final

from fauna.access.acl import Name
from fauna.access.privileges import ANY_OF_ROWS, RequiredPrivilege
from fauna.access.subjects import GOVERNING
from fauna.access.visibility import sees_database
from fauna.catalog.schema import Table
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.ast.accounts import CreateRole
from fauna.parser.ast.events import AlterEvent, CreateEvent, DropEvent
from fauna.parser.ast.partitions import DropPartitions, TruncatePartitions
from fauna.parser.ast.policies import AlterPolicy, CreatePolicy, DropPolicy
from fauna.parser.ast.routines import AlterRoutine
from fauna.parser.ast.triggers import CreateTrigger, DropTrigger
from fauna.parser.privilege_words import DECRYPT
from fauna.parser.trees import walk
from fauna.session.accounts.names import could_hold, current_account, definer_named, lacks
from fauna.session.privileges.definers import with_kept_clauses
from fauna.session.system_time import dropped_with_policies

if TYPE_CHECKING:
    from fauna.session.state import State

RequiredPrivileges = Callable[["State", Any], Iterable[RequiredPrivilege]]
ANY_OF_TABLE: Final = (
    *ANY_OF_ROWS, "CREATE", "DROP", "REFERENCES", "INDEX", "ALTER", "CREATE VIEW", "SHOW VIEW", "TRIGGER", "DELETE HISTORY",
)  # fmt: skip
SET_USER: Final = RequiredPrivilege("SUPER", instead=("SET USER",))


def nothing(session: State, statement: ast.Statement) -> tuple[RequiredPrivilege, ...]:
    """Require no privilege."""
    return ()


def checked_when_run(session: State, statement: ast.Statement) -> tuple[RequiredPrivilege, ...]:
    """Require nothing up front: the statement checks as it runs, depending on existing objects or on its expressions."""
    return ()


def on_server(*privileges: str) -> RequiredPrivileges:
    """Require any one of these global privileges."""
    requirements = (RequiredPrivilege(privileges[0], instead=privileges[1:]),)
    return lambda session, statement: requirements


def on_table(session: State, name: ast.TableName, *privileges: str, instead: tuple[str, ...] = ()) -> Iterator[RequiredPrivilege]:
    """Require all `privileges` (on some column at least) or one of `instead`, on the permanent object with this name."""
    for privilege in privileges:
        yield RequiredPrivilege(privilege, _schema(session, name), name.name, (), instead=instead)


def unless_temporary(
    session: State, name: ast.TableName, *privileges: str, instead: tuple[str, ...] = ()
) -> Iterator[RequiredPrivilege]:
    """Do `on_table` for a name that the statement resolves to the session's temporary table, if there is one."""
    if (_schema(session, name), name.name) not in session.temporaries.by_name:
        yield from on_table(session, name, *privileges, instead=instead)


def _schema(session: State, name: ast.TableName) -> str:
    schema = name.schema or session.database
    if schema is None:
        raise error("NO_DB")
    return schema


# ── definitions ──────────────────────────────────────────────────────────────────────────────────────────────────


def create_table(session: State, statement: ast.CreateTable) -> Iterator[RequiredPrivilege]:
    if statement.temporary:
        yield RequiredPrivilege("CREATE TEMPORARY TABLES", _schema(session, statement.table))
    else:
        schema, name = _schema(session, statement.table), statement.table.name
        if statement.query is not None:
            yield RequiredPrivilege("INSERT", schema, name)
        yield RequiredPrivilege("CREATE", schema, name)
        if statement.or_replace:
            yield RequiredPrivilege("DROP", schema, name)
    if statement.like is not None:
        yield from unless_temporary(session, statement.like, "SELECT")
    yield from _on_sequences(session, statement)


def alter_table(session: State, statement: ast.AlterTable) -> Iterator[RequiredPrivilege]:
    """List the privileges on the table itself.  Those on other tables belong to its clauses."""
    if statement.actions and all(isinstance(action, TruncatePartitions) for action in statement.actions):
        yield from unless_temporary(session, statement.table, "DROP")
        return
    drops = any(isinstance(action, (ast.RenameTableTo, DropPartitions, TruncatePartitions)) for action in statement.actions)
    yield from unless_temporary(
        session, statement.table, *(("DROP",) if drops else ()), "INDEX" if statement.of_index else "ALTER"
    )
    yield from _on_sequences(session, statement)


def _on_sequences(session: State, statement: ast.Statement) -> Iterator[RequiredPrivilege]:
    """List the privileges on the sequences in column defaults, which DDL evaluates for existing rows."""
    for node in walk(statement, without=(ast.Query,)):
        if isinstance(node, ast.NextValue):
            yield from on_table(session, node.sequence, "SELECT", *(() if node.previous else ("INSERT",)))
        elif isinstance(node, ast.SetValue):
            yield from on_table(session, node.sequence, "INSERT")


def policy(session: State, statement: CreatePolicy | AlterPolicy | DropPolicy) -> Iterator[RequiredPrivilege]:
    """Require the privileges that govern a table, so that accounts subject to its policies cannot change them."""
    for requirement in on_table(session, statement.table, *GOVERNING):
        yield requirement._replace(columns=None)


def rename_table(session: State, statement: ast.RenameTable) -> Iterator[RequiredPrivilege]:
    """List the privileges of each step in turn: once a temporary table is renamed, its name means the permanent table."""
    temporary = set(session.temporaries.by_name)
    for before, after in statement.renames:
        if (old := (_schema(session, before), before.name)) in temporary:
            temporary = temporary - {old} | {(_schema(session, after), after.name)}
        else:
            yield from on_table(session, before, "DROP", "ALTER")
            yield from on_table(session, after, "INSERT", "CREATE")
    yield from moved_table(session, statement.renames)


def moved_table(session: State, moves: Iterable[tuple[ast.TableName, ast.TableName]]) -> Iterator[RequiredPrivilege]:
    """Keep an account from escaping row policies or masks by moving rows to a name on which it holds more."""
    moved: dict[tuple[str, str], object] = {}
    temporary = dict(session.temporaries.by_name)
    for before, after in moves:
        old, new = (_schema(session, before), before.name), (_schema(session, after), after.name)
        table: object
        if old in temporary:
            table = temporary[new] = temporary.pop(old)
        else:
            table = moved[new] = moved.pop(old, None) or session.storage.catalog.relation(*old)
        if not isinstance(table, Table):
            continue
        has_policies = table.row_security.enabled and not table.temporary
        if has_policies and could_hold(session, *[RequiredPrivilege(name, *new) for name in GOVERNING]):
            yield from [RequiredPrivilege(name, *old) for name in GOVERNING]
        for column in table.columns:
            if column.secret and could_hold(session, RequiredPrivilege(DECRYPT, *new, (column.name,))):
                yield RequiredPrivilege(DECRYPT, *old, (column.name,))


def drop_table(session: State, statement: ast.DropTable) -> Iterator[RequiredPrivilege]:
    for name in () if statement.temporary else statement.tables:
        yield from unless_temporary(session, name, "DROP")


def truncate_table(session: State, statement: ast.TruncateTable) -> Iterator[RequiredPrivilege]:
    return unless_temporary(session, statement.table, "DROP")


def create_view(session: State, statement: ast.CreateView) -> Iterator[RequiredPrivilege]:
    """List the privileges of CREATE VIEW.  It may name unreadable columns of a writable table; reading them fails later."""
    replaces = statement.or_replace or statement.alter
    yield from on_table(session, statement.view, "CREATE VIEW")
    if replaces:
        yield RequiredPrivilege("DROP", _schema(session, statement.view), statement.view.name)
    yield from _definer(session, with_kept_clauses(session, statement).definer)


def drop_view(session: State, statement: ast.DropView) -> Iterator[RequiredPrivilege]:
    for name in statement.views:
        yield from on_table(session, name, "DROP")


def create_sequence(session: State, statement: ast.CreateSequence) -> Iterator[RequiredPrivilege]:
    if statement.alter:
        return on_table(session, statement.sequence, "ALTER")
    return on_table(session, statement.sequence, "CREATE", *(("DROP",) if statement.or_replace else ()))


def drop_sequence(session: State, statement: ast.DropSequence) -> Iterator[RequiredPrivilege]:
    for name in statement.sequences:
        yield from on_table(session, name, "DROP")


def create_database(session: State, statement: ast.CreateDatabase) -> Iterator[RequiredPrivilege]:
    yield RequiredPrivilege("CREATE", statement.name)
    if statement.or_replace:
        yield RequiredPrivilege("DROP", statement.name)


def alter_database(session: State, statement: ast.AlterDatabase) -> Iterator[RequiredPrivilege]:
    name = statement.name or session.database
    if name is None:
        raise error("NO_DB")
    yield RequiredPrivilege("ALTER", name)


def drop_database(session: State, statement: ast.DropDatabase) -> Iterator[RequiredPrivilege]:
    yield RequiredPrivilege("DROP", statement.name)


def create_routine(session: State, statement: ast.CreateProcedure) -> Iterator[RequiredPrivilege]:
    yield RequiredPrivilege("CREATE ROUTINE", _schema(session, statement.procedure))
    if statement.or_replace:
        schema, name = _schema(session, statement.procedure), statement.procedure.name
        if session.catalog.routine(statement.kind, schema, name) is not None:
            yield RequiredPrivilege("ALTER ROUTINE", schema, name.lower(), None, statement.kind)
    yield from _definer(session, statement.definer)


def _definer(session: State, definer: tuple[str, str] | None) -> Iterator[RequiredPrivilege]:
    """Require SUPER or SET USER for another definer, whose privileges and row policies the object would have."""
    name = current_account(session) if definer is None else definer_named(session, definer)
    is_own_role = name == Name(session.security.role) and not _escapes_policy(session, name)
    if name != current_account(session) and not is_own_role:
        yield SET_USER


def _escapes_policy(session: State, role: Name) -> bool:
    """Tell whether a restrictive row policy applies to the account but not to its role, also in a dropped table's history."""
    account = session.security.subject()
    as_definer = account.definer(f"{role.user}@")
    tables = (*session.storage.catalog.secured_tables(), *dropped_with_policies(session))
    policies = [each for table in tables for each in table.row_security.policies]
    return any(
        account.is_among(each.to, restrictive=True) and not as_definer.is_among(each.to, restrictive=True)
        for each in policies if each.restrictive
    )  # fmt: skip


def create_role(session: State, statement: CreateRole) -> Iterator[RequiredPrivilege]:
    yield RequiredPrivilege("CREATE USER")
    yield from _definer(session, statement.admin)


def drop_routine(session: State, statement: ast.DropProcedure) -> Iterator[RequiredPrivilege]:
    yield RequiredPrivilege(
        "ALTER ROUTINE", _schema(session, statement.procedure), statement.procedure.name.lower(), None, statement.kind
    )


def alter_routine(session: State, statement: AlterRoutine) -> Iterator[RequiredPrivilege]:
    schema, name = _schema(session, statement.routine), statement.routine.name
    yield RequiredPrivilege("ALTER ROUTINE", schema, name.lower(), None, statement.kind)
    found = session.catalog.routine(statement.kind, schema, name)
    if found is not None and (found.security, statement.security) == ("INVOKER", "DEFINER"):
        if session.security.is_other_account(found.definer):  # its callers would gain that account's privileges
            yield SET_USER


def create_trigger(session: State, statement: CreateTrigger) -> Iterator[RequiredPrivilege]:
    schema = statement.trigger.schema or _schema(session, statement.table)
    yield RequiredPrivilege("TRIGGER", schema, statement.table.name)
    table = session.storage.catalog.relation(schema, statement.table.name)
    if isinstance(table, Table) and table.row_security.enabled:  # its body sees the rows that every account writes
        yield from [RequiredPrivilege(name, schema, table.name) for name in GOVERNING]
    yield from _definer(session, statement.definer)


def drop_trigger(session: State, statement: DropTrigger) -> Iterator[RequiredPrivilege]:
    """List the privileges of DROP TRIGGER, without revealing triggers to an account that has no privilege in the database."""
    schema, granted_privileges = _schema(session, statement.trigger), session.security.granted_privileges
    found = session.storage.catalog.trigger(schema, statement.trigger.name)
    if granted_privileges is not None and not sees_database(granted_privileges, schema):
        yield RequiredPrivilege("TRIGGER", schema, statement.trigger.name)
    elif found is not None:
        yield RequiredPrivilege("TRIGGER", found[0].schema, found[0].name)


def event(session: State, statement: CreateEvent | AlterEvent | DropEvent) -> Iterator[RequiredPrivilege]:
    yield RequiredPrivilege("EVENT", _schema(session, statement.event))
    if isinstance(statement, AlterEvent) and statement.new_name is not None:
        yield RequiredPrivilege("EVENT", _schema(session, statement.new_name))
    if not isinstance(statement, DropEvent):
        yield from _definer(session, statement.definer)


def revoke_all(session: State, statement: ast.Statement) -> Iterator[RequiredPrivilege]:
    if lacks(session, RequiredPrivilege("UPDATE", "mysql")):
        yield RequiredPrivilege("CREATE USER")


def set_transaction(session: State, statement: ast.SetTransaction) -> Iterator[RequiredPrivilege]:
    if statement.scope == "GLOBAL":
        yield RequiredPrivilege("SUPER")


# ── rows ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def lock_tables(session: State, statement: ast.LockTables) -> Iterator[RequiredPrivilege]:
    for table, _ in statement.tables:
        requirements = list(unless_temporary(session, table.table, "SELECT"))
        if requirements:
            yield RequiredPrivilege("LOCK TABLES", requirements[0].database)
        yield from requirements


def load_data(session: State, statement: ast.LoadData) -> Iterator[RequiredPrivilege]:
    """List the privileges of LOAD DATA.  Its columns and assignments are checked through its INSERT plan."""
    if not statement.local and lacks(session, RequiredPrivilege("FILE")):
        raise error("ACCESS_DENIED_GLOBALLY", *session.security.effective)
    yield from unless_temporary(session, statement.table, "INSERT", *(("DELETE",) if statement.duplicates == "REPLACE" else ()))


def flashback_table(session: State, statement: ast.FlashbackTable) -> Iterator[RequiredPrivilege]:
    """Require all row privileges on all columns: FLASHBACK reads history and inserts, updates and deletes whole rows."""
    for name in statement.tables:
        yield from [each._replace(columns=None) for each in on_table(session, name, *ANY_OF_ROWS)]


def flashback_database(session: State, statement: ast.FlashbackDatabase) -> list[RequiredPrivilege]:
    """List what it always requires.  Like the next two, it checks the rest once it knows the objects (`rebuild.privileges`)."""
    return [RequiredPrivilege(privilege, statement.name) for privilege in ANY_OF_ROWS]


def undrop_table(session: State, statement: ast.UndropTable) -> list[RequiredPrivilege]:
    return [
        *on_table(session, statement.table, "SELECT"),
        *on_table(session, statement.to or statement.table, "CREATE", "INSERT"),
    ]


def copy_database(session: State, statement: ast.UndropDatabase | ast.ForkDatabase) -> list[RequiredPrivilege]:
    return [RequiredPrivilege("SELECT", statement.name), RequiredPrivilege("CREATE", statement.to or statement.name)]


def admin_tables(session: State, statement: ast.AdminTables) -> Iterator[RequiredPrivilege]:
    for name in statement.tables:
        if statement.partitions is not None:
            yield from unless_temporary(session, name, "SELECT", "INSERT", instead=("ALTER",))
        elif statement.action == "CHECK":
            yield from unless_temporary(session, name, "CHECK TABLE", instead=ANY_OF_TABLE)
        elif statement.action == "CHECKSUM":
            yield from unless_temporary(session, name, "SELECT")
        else:
            yield from unless_temporary(session, name, "SELECT", "INSERT")
