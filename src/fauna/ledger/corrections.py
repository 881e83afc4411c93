"""The ALTER TABLE statements that give a table the source's constraints, column attributes, partitions and engine.

The table keeps its history.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator

from fauna.catalog import partitions
from fauna.catalog.foreign_keys import definition_text
from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Check, Table
from fauna.ledger.definitions import (
    Definition,
    attributes_of,
    foreign_keys_of,
    has_same_layout,
    identity_of,
    indexes_of,
    is_same,
    qualified,
)
from fauna.ledger.state import Name, listed
from fauna.ledger.target import Target
from fauna.link.exceptions import Error
from fauna.sql.show.create import show_create_table

log = logging.getLogger(__name__)


def correctable(target: Target, definitions: dict[Name, Definition]) -> dict[Name, Table]:
    """Return the source's definitions of the tables that differ only in what `correct` can change."""
    return {
        name: theirs
        for name, definition in definitions.items()
        if isinstance(theirs := definition.relation, Table) and isinstance(ours := target.catalog.relation(*name), Table)
        if has_same_layout(ours, theirs) and not is_same(ours, theirs)
    }


def correct(target: Target, wanted: dict[Name, Table]) -> None:
    """Alter the tables. One that refuses a change, such as a unique key over stale rows, still differs afterwards."""
    # A foreign key's name may move to another table, and a new key replaces the index that was generated for an earlier one.
    for step in (
        _remove_partitioning,
        _drop_foreign_keys,
        _drop_checks,
        _change_columns_and_indexes,
        _add_foreign_keys,
        _add_checks,
        _change_columns_and_indexes,
        _add_partitioning,
    ):
        for name, theirs in wanted.items():
            ours = target.catalog.relation(*name)
            assert isinstance(ours, Table)
            if actions := ", ".join(step(ours, theirs)):
                target.use(name[0])
                try:
                    target.run(f"ALTER TABLE {qualified(name)} {actions}")
                except Error as problem:
                    log.info("correcting the definition of %s failed with error %d", listed([name]), problem.errno)


def _remove_partitioning(ours: Table, theirs: Table) -> Iterator[str]:
    if ours.partitioning not in (None, theirs.partitioning):
        yield "REMOVE PARTITIONING"


def _add_partitioning(ours: Table, theirs: Table) -> Iterator[str]:
    if theirs.partitioning is not None and ours.partitioning is None:
        yield partitions.clause(theirs.partitioning)


def _drop_foreign_keys(ours: Table, theirs: Table) -> Iterator[str]:
    wanted = foreign_keys_of(theirs)
    return (f"DROP FOREIGN KEY {quote_name(key.name)}" for each, key in foreign_keys_of(ours).items() if each not in wanted)


def _add_foreign_keys(ours: Table, theirs: Table) -> Iterator[str]:
    present = foreign_keys_of(ours)
    return (f"ADD {definition_text(theirs, key)}" for each, key in foreign_keys_of(theirs).items() if each not in present)


def _checks(table: Table, column: str = "") -> dict[object, Check]:
    """Return the CHECK constraints of a column, or the table's own, by the attributes that are compared."""
    return {identity_of(each): each for each in table.checks if each.column.lower() == column.lower()}


def _drop_checks(ours: Table, theirs: Table) -> Iterator[str]:
    wanted = _checks(theirs)
    return (f"DROP CONSTRAINT {quote_name(check.name)}" for each, check in _checks(ours).items() if each not in wanted)


def _add_checks(ours: Table, theirs: Table) -> Iterator[str]:
    present = _checks(ours)
    return (
        f"ADD CONSTRAINT {quote_name(check.name)} {check.clause}"
        for each, check in _checks(theirs).items()
        if each not in present
    )


def _change_columns_and_indexes(ours: Table, theirs: Table) -> Iterator[str]:
    # SHOW CREATE TABLE has a line for each column, and then for each index.
    lines = (line.removesuffix(",") for line in show_create_table(theirs).split("\n")[1:])
    for old, new, line in zip(ours.declared_columns, theirs.declared_columns, lines, strict=False):
        if attributes_of(old) != attributes_of(new) or _checks(ours, old.name).keys() != _checks(theirs, new.name).keys():
            yield f"MODIFY {line}"
    present, wanted = indexes_of(ours), indexes_of(theirs)
    yield from (f"DROP INDEX {quote_name(index.name)}" for each, index in present.items() if each not in wanted)
    yield from (f"ADD {line}" for each, line in zip(wanted, lines, strict=False) if each not in present)
    if ours.engine != theirs.engine:
        yield f"ENGINE = {theirs.engine}"
