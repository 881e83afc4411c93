"""ANALYZE, CHECK, OPTIMIZE and REPAIR TABLE; FLUSH."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fauna.access.acl import AclSnapshot
from fauna.catalog.partitioning import Partitioning
from fauna.catalog.schema import Table, View
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.parser.deparse import quote_name
from fauna.result import Result
from fauna.rowstore.store import RowStore
from fauna.session.accounts.changed_accounts import change
from fauna.session.ddl.view_columns import present_columns
from fauna.session.state import State
from fauna.session.statements import check_table
from fauna.session.statements.lock_tables import lock_for_flush
from fauna.session.statements.show import table_result
from fauna.session.statements.table_checksum import checksum_tables
from fauna.sql.bind.queries.query import find_relation
from fauna.sqltypes import Row
from fauna.txn.statistics import analyze
from fauna.upgrade.definitions import advice

_LOCK_WAIT_S: Final = 50.0


def flush(session: State, statement: ast.Flush) -> Result:
    """Run FLUSH, which ends the open transaction as in MariaDB.

    It can reset account usage and failed login counts, and reload the server certificate; there is nothing else to flush.
    """
    session.transactions.must_be_ordinary()
    if statement.read_lock:
        lock_for_flush(session, statement)
    if "USER_RESOURCES" in statement.what:
        session.instance.sessions.admission.forget()
    if "PRIVILEGES" in statement.what:
        session.instance.accounts.blocked.forget()
        if any(account.document.until_flush for account in session.instance.accounts.acl.accounts.values()):
            change(session, AclSnapshot.flushed)
    if "STATUS" in statement.what:
        session.instance.sessions.restart(session.status_counters)
    if "USER_VARIABLES" in statement.what:
        session.variables.user_defined.clear()
        session.scope_changed()
    if "SSL" in statement.what:
        _read_certificate(session)
    if "HOSTS" in statement.what:
        session.instance.accounts.delays.forget()
    ticket = session.transactions.commit()
    result = session.done()
    result.durable = ticket
    return result


def _read_certificate(session: State) -> None:
    try:
        session.instance.read_certificate()
    except (OSError, ValueError) as problem:  # an SSLError is an OSError
        raise error("UNKNOWN_ERROR", f"Failed to refresh SSL, error: {problem}") from None


def admin_tables(session: State, statement: ast.AdminTables) -> Result:
    """Run a table maintenance statement, which ends the open transaction as in MariaDB.

    ANALYZE gathers the engine's statistics; CHECK reads the table and, without QUICK, the whole chain.
    """
    session.transactions.must_be_ordinary()
    if statement.action == "CHECKSUM":
        return checksum_tables(session, statement)
    ticket = session.transactions.commit()
    if ticket is not None:
        ticket.wait()
    rows: list[Row] = []
    findings = check_table.compared(session, _to_compare(session, statement))
    for name in statement.tables:
        schema = name.schema or session.database
        if schema is None:
            raise error("NO_DB")
        label = f"{schema}.{name.name}"
        verb = statement.action.lower()
        try:
            relation = find_relation(session.catalog, schema, name.name)
            if isinstance(relation, View) and statement.action != "CHECK":
                raise error("WRONG_OBJECT", schema, name.name, "BASE TABLE")
        except SqlError as problem:
            rows.append((label, verb, "Error", problem.message))
            rows.append((label, verb, "status", "Operation failed"))
            continue
        by = relation.partitioning if isinstance(relation, Table) else None
        if by is None and statement.partitions is not None:
            raise error("PARTITION_MGMT_ON_NONPARTITIONED")
        if "UPGRADE" in statement.options and isinstance(relation, Table):
            rows += [(label, verb, "warning", each) for each in advice(session, [relation])]
        if by is not None and (found := _of_partitions(by, statement)):
            rows += [(label, verb, *each) for each in found]
        else:
            report = list(_admin_rows(session, statement.action, label, verb, relation))
            if isinstance(relation, Table) and not relation.temporary:
                if errors := [(label, verb, *each) for each in check_table.differences(session, label, findings)]:
                    report = [*[row for row in report if row[2] != "status"], *errors]
            rows += report
    return table_result(("Table", "Op", "Msg_type", "Msg_text"), rows, session)


def _to_compare(session: State, statement: ast.AdminTables) -> list[Table]:
    """Return the tables whose rows the statement compares with the chain."""
    if statement.action != "CHECK" or "QUICK" in statement.options:
        return []
    found = [session.catalog.relation(name.schema or session.database or "", name.name) for name in statement.tables]
    return [each for each in found if isinstance(each, Table)]


def _of_partitions(by: Partitioning, statement: ast.AdminTables) -> list[tuple[str, str]]:
    """Return the messages specific to a partitioned table; all partitions are analyzed and checked together."""
    if any(by.place(name) is None for name in statement.partitions or ()):
        return [("error", error("DROP_PARTITION_NON_EXISTENT").message)]
    if statement.action == "OPTIMIZE" and statement.partitions is not None:
        note = "Table does not support optimize on partitions. All partitions will be rebuilt and analyzed."
        return [("note", note), ("status", "OK")]
    return [("status", "OK")] if statement.action == "REPAIR" else []


def _admin_rows_on_cluster(remote: RowStore, action: str, label: str, verb: str, table: Table) -> Iterator[Row]:
    if table.temporary:
        yield (label, verb, "status", "OK")
        return
    for row in remote.maintain(action, f"{quote_name(table.schema)}.{quote_name(table.name)}"):
        yield tuple([(cell or b"").decode("utf-8", "replace") for cell in row])


def _admin_rows(session: State, action: str, label: str, verb: str, relation: object) -> Iterator[Row]:
    physical = getattr(relation, "physical", "")
    if session.remote is not None and isinstance(relation, Table):
        yield from _admin_rows_on_cluster(session.remote, action, label, verb, relation)
        return
    if action in ("ANALYZE", "OPTIMIZE") and isinstance(relation, Table) and not session.storage.read_only:
        analyze(session.storage.shards, session.catalog, relation, _LOCK_WAIT_S)
    if action == "ANALYZE" and isinstance(relation, Table) and session.storage.read_only:
        yield (label, verb, "note", "Skipped because the server is read-only")
    elif action == "CHECK" and physical.startswith("t"):
        problems = check_table.structure_problems(
            session, physical, is_temporary=isinstance(relation, Table) and relation.temporary
        )
        yield from [(label, verb, "error", text) for text in problems] or [(label, verb, "status", "OK")]
    elif action == "CHECK" and isinstance(relation, View) and present_columns(session, relation) is None:
        yield (label, verb, "Error", error("VIEW_INVALID", relation.schema, relation.name).message)
        yield (label, verb, "error", "Corrupt")
    elif action == "REPAIR":
        yield (label, verb, "note", "The storage engine for the table doesn't support repair")
    else:
        if action == "OPTIMIZE":
            yield (label, verb, "note", "Table does not support optimize, doing recreate + analyze instead")
        yield (label, verb, "status", "OK")
