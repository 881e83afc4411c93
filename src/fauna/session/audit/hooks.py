"""Audit hooks, which sessions call for each statement that the rules cover.

planned, stated    an audited statement begins (also `read`); it has a `Note` from then on
sealed             the statement has changed data; its record joins the transaction
failed, ended      the outcome is known; a record that is not in a transaction is queued now
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from fauna.access.redaction import Hidden, masked, secrets_in
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.secret_names import secret_names
from fauna.ddl.plan_ddl import DDL_STATEMENTS
from fauna.errors import SqlError
from fauna.parser import ast
from fauna.parser.ast import accounts as account_ast
from fauna.parser.ast import policies as policy_ast
from fauna.parser.trees import walk
from fauna.plan.plan import Plan
from fauna.plan.query import QueryPlan
from fauna.session.audit.record import DONE, Record, failed_with
from fauna.session.audit.rules import DCL, DDL, DML, OTHER
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_DENIED: Final = frozenset({1044, 1045, 1142, 1143, 1227, 1370, 1410, 1698})
"""Error numbers for missing privileges."""
_ROWS: Final = ("SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "(", "LOAD", "VALUES")
_ACCOUNT_STATEMENTS: Final = (
    ast.SetPassword, account_ast.CreateUser, account_ast.AlterUser, account_ast.DropUser, account_ast.RenameUser,
    account_ast.CreateRole, account_ast.DropRole, account_ast.Grant, account_ast.Revoke, account_ast.RevokeAll,
    account_ast.GrantProxy, account_ast.RevokeProxy, account_ast.GrantRole, account_ast.RevokeRole,
    account_ast.SetDefaultRole, policy_ast.CreatePolicy, policy_ast.AlterPolicy,
    policy_ast.DropPolicy,
)  # fmt: skip
_WRITES_OF_ACCOUNTS: Final = (ast.Insert, ast.Update, ast.Delete)
"""Statements that have a plan unless they write the account tables of `mysql`."""
_PRIVILEGED_PROCEDURES: Final = frozenset({
    "fauna.shred", "fauna.rotate_master_key", "fauna.prune", "fauna.backup", "fauna.shard_file", "fauna.shards_add",
    "fauna.shards_move", "fauna.shards_split", "fauna.create_token", "fauna.revoke_token", "fauna.origin",
})  # fmt: skip
"""Procedures that destroy or expose server-wide data, or give access; they are audited like GRANT."""
_ASKED_AGAIN: Final = frozenset({"fauna.chain_heads", "fauna.blocks", "fauna.row_keys", "fauna.changes"})
"""Procedures that followers and change stream readers poll; recording a call would itself produce a new change."""
_AUDIT: Final = "server_audit_"


class Note:
    """The audit state of a running statement.

    plan      the plan that started last
    objects   the tables and accounts involved
    hidden    the secrets to remove from its text
    row       the row of its record, once that is in a transaction
    errno     its error number, or 0
    """

    __slots__ = ("errno", "event", "hidden", "objects", "plan", "row")

    def __init__(self, event: str, objects: Iterable[str], hidden: Hidden, plan: Plan | None = None) -> None:
        self.event = event
        self.objects = dict.fromkeys(objects)
        self.hidden: Hidden = hidden
        self.plan = plan
        self.row: tuple[Stored, ...] | None = None
        self.errno = 0


# ── statement start ──


def planned(session: State, plan: Plan) -> None:
    """Note the start of a plan in a session whose reads and writes may be audited."""
    before = session.statement.note
    if isinstance(before, Note) and before.plan is plan:
        return  # another row of the same statement
    requirements = plan.requirements
    named = {(requirement.database, requirement.table): None for requirement in requirements.tables}
    named |= {(requirement.database, requirement.table): None for view in requirements.views for requirement in view.requirements}
    changed = [each for each in requirements.tables if each.privilege in ("UPDATE", "DELETE")]
    changed += [each for view in requirements.views for each in view.requirements if each.privilege in ("UPDATE", "DELETE")]
    named |= _cascaded(session.catalog, [(each.privilege, each.database, each.table) for each in changed])
    tables = [f"{database}.{table}" for database, table in named]
    if not session.instance.audit.rules.wants(session.client.user, DML, writes=not isinstance(plan, QueryPlan), tables=tables):
        return
    secret = any(_keeps_secrets(session.catalog, *name) for name in named) or _may_pass_secrets(session, plan, named)
    _note_rows(session, tables, plan, secret=secret)


def _cascaded(catalog: Catalog, changes: list[tuple[str, str, str]]) -> dict[tuple[str, str], None]:
    """Return the tables that foreign keys may change after these changes, each UPDATE or DELETE with a database and table."""
    reached: dict[tuple[str, str], None] = {}
    for change, database, name in changes:  # the list grows
        for child, key in catalog.references_to(database, name):
            action = key.on_delete if change == "DELETE" else key.on_update
            following = (change if action == "CASCADE" else "UPDATE", child.schema, child.name)
            if action in ("CASCADE", "SET NULL") and following not in changes:
                changes.append(following)
                reached[child.schema, child.name] = None
    return reached


def writes(session: State, written: Iterable[Table]) -> None:
    """Note the tables that a statement without a plan has found to change."""
    tables = [f"{table.schema}.{table.name}" for table in written]
    if session.instance.audit.rules.wants(session.client.user, DML, writes=True, tables=tables):
        _note_rows(session, tables, None, secret=False)


def read(session: State, database: str, table: str) -> None:
    """Note that a statement reads a table without a plan."""
    tables = [f"{database}.{table}"]
    if session.instance.audit.rules.wants(session.client.user, DML, tables=tables):
        _note_rows(session, tables, None, secret=bool(_secret_names(session)))


def _open_note(session: State, errno: int = 0) -> object:
    """Return the note that the statement continues. A denial that a routine has handled gets its own record first."""
    note = session.statement.note
    if isinstance(note, Note) and note.errno in _DENIED and note.errno != errno:
        ended(session)
    return session.statement.note


def _note_rows(session: State, tables: list[str], plan: Plan | None, *, secret: bool) -> None:
    before = _open_note(session)
    if session.statement.outermost is not None and not secret:  # the text is the whole CALL, whose other parts are not known yet
        secret = secrets_in(session.statement.text, _secret_names(session)) == "values"
    if isinstance(before, Note) and before.row is None:  # part of a statement that is already audited
        before.objects |= dict.fromkeys(tables)
        before.hidden = "values" if secret else before.hidden
        before.plan = plan
        return
    session.statement.note = Note(DML, tables, "values" if secret else "passwords", plan)


def stated(session: State, statement: ast.Statement) -> None:
    """Note the start of a statement that has no plan."""
    if isinstance(statement, ast.LoadData):
        return  # audited through its plan
    event, objects = _event_of(statement), _objects(session, statement)
    about_audit = isinstance(statement, ast.SetStatement) and _sets_audit(statement)
    if not (about_audit or session.instance.audit.rules.wants(session.client.user, event, writes=True, tables=objects)):
        return
    if isinstance(statement, ast.CallProcedure) and ".".join(statement.name).lower() in _ASKED_AGAIN:
        session.instance.audit.add(_record(session, Note(event, objects, "passwords"), DONE), counted=True)
        return
    hidden: Hidden = "passwords"
    if event != DCL and (_secret_names(session) or _defines_secrets(session.statement.text)):
        hidden = "strings" if event == DDL and session.statement.outermost is None else "values"
    elif isinstance(statement, ast.CallProcedure) and _shreds_by_secret(session, statement):
        hidden = "values"
    elif isinstance(statement, (policy_ast.CreatePolicy, policy_ast.AlterPolicy)):
        hidden = secrets_in(session.statement.text, _secret_names(session)) or hidden
    elif session.statement.outermost is not None:
        hidden = secrets_in(session.statement.text, _secret_names(session)) or hidden
    before = _open_note(session)
    if isinstance(before, Note) and before.row is None and session.statement.outermost is not None:
        objects = [*before.objects, *objects]  # the earlier statements of a routine have no record yet
        hidden = "values" if before.hidden == "values" else hidden
    session.statement.note = Note(event, objects, hidden)


def _secret_names(session: State) -> frozenset[str]:
    return secret_names(session.storage.catalog, session.temporaries.by_name.values())


def _shreds_by_secret(session: State, call: ast.CallProcedure) -> bool:
    """Tell whether a call of fauna.shred may name a row by an ENCRYPTED key.  Other keys belong in the record."""
    if ".".join(call.name).lower() != "fauna.shred" or not call.args:
        return False
    first = call.args[0]
    named = first.value.lower() if isinstance(first, ast.Literal) and isinstance(first.value, str) else None
    tables = [table for table in session.catalog.tables() if named is None or table.name.lower() in named]
    keys = [(table, part) for table in tables if table.primary_key is not None for part in table.primary_key.parts]
    return not tables or any(table.by_name[part.column.lower()].secret for table, part in keys)


def _event_of(statement: ast.Statement) -> str:
    if isinstance(statement, (*_ACCOUNT_STATEMENTS, *_WRITES_OF_ACCOUNTS)):
        return DCL
    if isinstance(statement, DDL_STATEMENTS):
        return DDL
    if isinstance(statement, ast.SetStatement) and any(getattr(item, "scope", "") == "GLOBAL" for item in statement.items):
        return DCL
    if isinstance(statement, ast.CallProcedure) and ".".join(statement.name).lower() in _PRIVILEGED_PROCEDURES:
        return DCL
    if isinstance(statement, (ast.FlashbackDatabase, ast.UndropTable, ast.UndropDatabase, ast.ForkDatabase)):
        return DDL
    return DML if isinstance(statement, (ast.FlashbackTable, ast.FlashbackTransaction)) else OTHER


def _sets_audit(statement: ast.SetStatement) -> bool:
    """Return whether the statement changes the audit rules, which is recorded for every user."""
    return any(isinstance(item, ast.SetSystemVariable) and item.name.lower().startswith(_AUDIT) for item in statement.items)


def _objects(session: State, statement: ast.Statement) -> list[str]:
    found = [
        f"{node.schema or session.database or ''}.{node.name}" for node in walk(statement) if isinstance(node, ast.TableName)
    ]
    for named in ("users", "pairs", "roles", "to", "of"):
        found += [_account(node) for node in getattr(statement, named, None) or ()]
    if isinstance(statement, ast.SetPassword) and statement.user is not None:
        found.append(_account((statement.user, statement.host or "%")))
    name = getattr(statement, "name", None)
    return found or ([name] if isinstance(name, str) else [])


def _account(node: object) -> str:
    """Format an account or role name; a rename shows both names."""
    if isinstance(node, account_ast.AccountSpec):
        return _account(node.name)
    if isinstance(node, tuple) and isinstance(node[0], tuple):
        return " -> ".join(map(_account, node))
    if not isinstance(node, tuple):
        return str(node)
    user, host = node
    if host == account_ast.UNSAID:
        return str(user)
    return f"{user}@{host}" if user and host else f"{user}{host}"


def _keeps_secrets(catalog: Catalog, database: str, name: str) -> bool:
    found = catalog.relation(database, name)
    return isinstance(found, Table) and any(column.secret for column in found.columns)


def _may_pass_secrets(session: State, plan: Plan, tables: Iterable[tuple[str, str]]) -> bool:
    """Tell whether the statement's values may reach a secret column by a function or trigger, or in a temporary table."""
    relations = [session.catalog.relation(*name) for name in tables]
    has_triggers = any(isinstance(each, Table) and each.triggers for each in relations)
    if not (plan.requirements.calls or has_triggers or session.temporaries.by_name):
        return False
    return secrets_in(session.statement.text, _secret_names(session)) == "values"


def _defines_secrets(text: str) -> bool:
    upper = text.upper()
    return "HASHED" in upper or "ENCRYPTED" in upper


# ── statement outcome ──


def line(session: State) -> tuple[str, tuple[Stored, ...]] | None:
    """Return the SQL and arguments that insert the running statement's record in its transaction, or None if there is none."""
    note = session.statement.note
    if not isinstance(note, Note) or note.row is not None:
        return None
    found = session.instance.audit.line(_record(session, note, DONE))
    if found is not None:
        note.row = found[1]
    return found


def sealed(session: State) -> None:
    """Add the record to the transaction, after the running statement has changed data."""
    found = line(session)
    if found is not None:
        attachments = session.transactions.attachments
        attachments.lines.append(found)
        attachments.placed = session.instance.audit.table.placed


def committed_on_cluster(session: State) -> None:
    """Write the record of a change of definitions or accounts, which a cluster does not make in a session's transaction."""
    note = session.statement.note
    if isinstance(note, Note) and note.row is None:
        record = _record(session, note, DONE)
        note.row = record.row()
        session.instance.audit.write_now(record)


def failed(session: State, problem: BaseException) -> None:
    """Note a failure, even of a statement that failed before it had a `Note`."""
    errno = problem.errno if isinstance(problem, SqlError) else 1105
    note = _open_note(session, errno)
    if isinstance(note, Note):
        note.errno = errno
        return
    if session.statement.errno == errno and not session.statement.runs:
        return  # the statement that EXECUTE ran has ended, and has recorded this failure
    audit, text = session.instance.audit, session.statement.text
    event = DML if text.lstrip().upper().startswith(_ROWS) else OTHER
    wanted = session.security.audited and audit.rules.wants(session.client.user, event, writes=True, tables=("*.*",))
    if wanted or errno in _DENIED:
        note = Note(event, (), "values" if _secret_names(session) else "passwords")
        if wanted and session.statement.outermost is not None:  # the CALL may fail with it, and is recorded once
            note.errno, session.statement.note = errno, note
        else:
            audit.add(_record(session, note, failed_with(errno)), counted=not wanted)


def ended(session: State) -> None:
    """Finish the record of a statement that has a `Note`."""
    note = session.statement.note
    assert isinstance(note, Note)
    session.statement.note = None
    if note.errno:
        session.instance.audit.add(_record(session, note, failed_with(note.errno)))
    elif note.row is None:
        session.instance.audit.add(_record(session, note, DONE))


def paused(session: State) -> None:
    """Record what a CALL has done for a result after its first, which follows the epilogue."""
    if session.statement.note is not None:
        ended(session)


def replaced(session: State) -> None:
    """Record what the text and arguments of EXECUTE have read, before the prepared statement takes its place."""
    note = session.statement.note
    if isinstance(note, Note) and note.plan is not None:
        ended(session)


def left(session: State, outcome: str) -> None:
    """Queue the records that the transaction did not write.

    The transaction was rolled back, or is prepared and may still be, or changed nothing on the records' shard.
    """
    note = session.statement.note
    rows = [row for _, row in session.transactions.attachments.take()]
    if isinstance(note, Note) and any(row is note.row for row in rows):
        rows = [row for row in rows if row is not note.row]
        note.row = None
    session.instance.audit.left(rows, outcome)


def _record(session: State, note: Note, outcome: str) -> Record:
    client, audit = session.client, session.instance.audit
    text = masked(
        session.statement.text, session.scope.flags, hidden=note.hidden, characters_max=audit.rules.characters_max or 1024
    )
    objects = ", ".join(note.objects)
    return audit.record(
        client.user, client.host, client.connection_id, note.event, object=objects, statement=text, outcome=outcome
    )
