"""The preflight check: the settings, privileges and tables that prevent following a server."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.exporting.visibility import hidden_objects
from fauna.importing.mysql_expressions import dialect_notes, difference_notes, has_expressions, is_other_dialect
from fauna.ledger.definitions import CHANGED_MEANWHILE, Translator, sequences_first
from fauna.ledger.errors import CannotFollow
from fauna.ledger.programs import read_programs, syntax_problem
from fauna.ledger.source import Source
from fauna.ledger.state import State, listed, reserved_note
from fauna.ledger.target import Target
from fauna.link.exceptions import Error

# A variable that the server lacks is no obstacle.
_REQUIRED: Final = {
    "log_bin": "ON", "binlog_format": "ROW", "binlog_row_image": "FULL", "binlog_row_metadata": "FULL", "gtid_mode": "ON",
    "enforce_gtid_consistency": "ON", "binlog_row_value_options": "",
}  # fmt: skip
_RESERVED_IN_USE: Final = (
    "SELECT schema_name, '' FROM information_schema.schemata WHERE schema_name = 'fauna' UNION ALL "
    "SELECT table_schema, table_name FROM information_schema.tables "
    "WHERE table_schema = 'sys' AND table_type <> 'VIEW' AND table_name <> 'sys_config'"
)
UNLOGGED_REPLICA: Final = "the server is a replica that does not log what it applies; restart with --log-slave-updates"
_FILTERED: Final = "the binlog is filtered; remove binlog_do_db and binlog_ignore_db"
_NOT_LOGGING: Final = "log_bin is OFF; restart with --log-bin"
LOSES_CHANGES: Final = frozenset({UNLOGGED_REPLICA, _FILTERED, _NOT_LOGGING})
"""The problems with which the source's binlog lacks changes, and has no trace of them."""
_PARTIAL_REVOKE: Final = re.compile(r"REVOKE SELECT\b[^`]* ON `((?:[^`]|``)+)`\.\* FROM ")
_GLOBAL_GRANT: Final = re.compile(r"GRANT (.+?) ON \*\.\* TO ")


class Findings(NamedTuple):
    """The problems, which prevent following, and the notes, which do not."""

    problems: list[str]
    notes: list[str]


def server_problems(source: Source, state: State, *, promotes: bool) -> Iterator[str]:
    """Yield the settings and privileges to change."""
    variables = source.pairs("SHOW GLOBAL VARIABLES")
    if "binlog_row_metadata" not in variables:
        yield f"the version {source.version} is too old; upgrade to MariaDB 10.5 or MySQL 8.0 at least"
        return
    for name, wanted in _REQUIRED.items():
        if variables.get(name, wanted) != wanted:
            yield _NOT_LOGGING if name == "log_bin" else f"{name} is {variables[name]}; set it to '{wanted}'"
    if variables["lower_case_table_names"] != "0":
        yield "lower_case_table_names is not 0, but table names are case-sensitive in FaunaDB"
    grants = [line for (line,) in source.rows("SHOW GRANTS")]
    if missing := _missing_privileges(source, grants, promotes):
        yield f"the account lacks privileges; GRANT {', '.join(missing)} ON *.* TO it"
        return
    for database in [found[1].replace("``", "`") for line in grants if (found := _PARTIAL_REVOKE.match(line))]:
        if state.follows((database, "")):
            yield f"SELECT on the database {database} is revoked from the account; grant it, or use --ignore '{database}.*'"
    is_renamed = not source.is_mariadb and not source.version.startswith(("8.0.", "8.1."))
    if any(row[2] or row[3] for row in source.rows("SHOW BINARY LOG STATUS" if is_renamed else "SHOW MASTER STATUS")):
        yield _FILTERED
    if not source.logs_replicated and (source.is_replicating() or variables.get("wsrep_on") == "ON"):
        yield UNLOGGED_REPLICA


def _missing_privileges(source: Source, lines: list[str], promotes: bool) -> list[str]:
    grants = [found[1] for line in lines if (found := _GLOBAL_GRANT.match(line))]
    held = {each.strip() for grant in grants for each in grant.split(",")}
    monitors = (
        ["BINLOG MONITOR", "SLAVE MONITOR"] if source.is_mariadb else ["REPLICATION CLIENT", *["XA_RECOVER_ADMIN"] * promotes]
    )
    return [each for each in ("SELECT", "RELOAD", "REPLICATION SLAVE", *monitors) if held.isdisjoint((each, "ALL PRIVILEGES"))]


def reserved_databases(source: Source, state: State) -> list[str]:
    """Return a note for each database that has a reserved name and holds more than the source's own tables."""
    found = source.rows(_RESERVED_IN_USE)
    return [reserved_note(name) for name in sorted({row[0] for row in found if state.is_lost((row[0], row[1]))})]


def hidden_notes(source: Source, databases: Iterable[str]) -> list[str]:
    """Return a note for each kind of object that the account may not see in these databases."""
    return [f"{name}: left out: {hidden}" for name in databases for hidden in hidden_objects(source.definitions(name))]


def program_notes(source: Source, target: Target, state: State) -> list[str]:
    """Name the views and programs that FaunaDB cannot read, and the expressions that were written for MySQL or MariaDB 11."""
    left_out, texts, tables = list[str](), list[tuple[str, str]](), source.tables(state)
    is_foreign = is_other_dialect(source.version)
    for database, collation in source.databases(state).items():
        here = {name[1]: listing.kind for name, listing in tables.items() if name[0] == database}
        try:
            programs = read_programs(source, database, collation, [name for name in here if here[name] == "VIEW"], left_out)
            shown = source.definitions(database)
            defined = {name: shown.shown("TABLE", name) for name in here if here[name] == "BASE TABLE" and is_foreign}
        except Error as problem:
            if problem.errno not in CHANGED_MEANWHILE:
                raise
            continue
        texts += [(f"{database}.{name}", text) for name, text in defined.items() if has_expressions(text)]
        for each in programs:
            if reason := syntax_problem(target, database, each):
                left_out.append(f"{each.what} {database}.{each.name}: {reason}")
            elif is_foreign:
                texts.append((f"{database}.{each.name}", each.text))
    known = [f"{name}: {note}" for name, text in texts if not source.is_mariadb for note in difference_notes(text)]
    return [f"left out: {each}" for each in left_out] + known + dialect_notes(source.version, [name for name, _ in texts])


def preflight(source: Source, target: Target, state: State, *, promotes: bool) -> Findings:
    """Check the server and every followed table, without changing either side."""
    problems, notes = list(server_problems(source, state, promotes=promotes)), reserved_databases(source, state)
    tables, translator = source.tables(state), Translator(source, target, state)
    for name in sequences_first(tables):
        try:
            definition = translator.read(name, tables[name])
            notes += definition.notes
            columns = definition.relation.declared_columns if isinstance(definition.relation, Table) else ()
            if any(column.generated and not column.stored for column in columns):
                notes.append(f"{listed([name])}: FaunaDB computes its VIRTUAL columns, and does not compare them")
        except CannotFollow as refusal:
            problems.append(str(refusal))
        except Error as problem:
            if problem.errno not in CHANGED_MEANWHILE:
                problems.append(f"the table {listed([name])} cannot be read: {problem.message}")
    notes += hidden_notes(source, source.databases(state)) + ([] if problems else program_notes(source, target, state))
    if locked := [name for name, listing in tables.items() if listing.needs_lock]:
        notes.append(f"all writes on the source wait while tables without transactions are copied: {listed(locked)}")
    return Findings(problems, notes)
