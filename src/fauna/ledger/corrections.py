"""The ALTER TABLE statements that give a table the source's definition. The table keeps its history."""

from __future__ import annotations

import logging
from collections.abc import Iterator

from fauna.catalog import partitions
from fauna.catalog.foreign_keys import definition_text
from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Check, Column, Table
from fauna.ledger.definitions import attributes_of, foreign_keys_of, identity_of, indexes_of, layout_of, qualified
from fauna.ledger.state import Name, listed
from fauna.ledger.target import Target
from fauna.link.exceptions import Error
from fauna.sql.show.create import show_create_table

log = logging.getLogger(__name__)


def correct(target: Target, wanted: dict[Name, Table]) -> None:
    """Alter the tables. One that refuses a change, such as a unique key over stale rows, still differs afterwards."""
    # A foreign key's name may move to another table, and a new key replaces the index that was generated for an earlier one.
    for step in (_drops, _columns_and_indexes, _additions, _columns_and_indexes):
        for name, theirs in wanted.items():
            ours = target.catalog.relation(*name)
            for actions in filter(None, step(ours, theirs)) if isinstance(ours, Table) else ():
                target.use(name[0])
                try:
                    target.run(f"ALTER TABLE {qualified(name)} {actions}")
                except Error as problem:
                    log.info("correcting the definition of %s failed with error %d", listed([name]), problem.errno)


def _lacking[T](found: dict[object, T], others: dict[object, T]) -> list[T]:
    return [each for key, each in found.items() if key not in others]


def _checks(table: Table, column: str = "") -> dict[object, Check]:
    """Return the CHECK constraints of a column, or the table's own, by the attributes that are compared."""
    return {identity_of(each): each for each in table.checks if each.column.lower() == column.lower()}


def _drops(ours: Table, theirs: Table) -> Iterator[str]:
    yield "REMOVE PARTITIONING" if ours.partitioning not in (None, theirs.partitioning) else ""
    yield ", ".join([f"DROP FOREIGN KEY {quote_name(each.name)}" for each in _lacking(*map(foreign_keys_of, (ours, theirs)))])
    yield ", ".join([f"DROP CONSTRAINT {quote_name(each.name)}" for each in _lacking(_checks(ours), _checks(theirs))])


def _additions(ours: Table, theirs: Table) -> Iterator[str]:
    yield ", ".join([f"ADD {definition_text(theirs, each)}" for each in _lacking(*map(foreign_keys_of, (theirs, ours)))])
    yield ", ".join([f"ADD CONSTRAINT {quote_name(each.name)} {each.clause}" for each in _lacking(*map(_checks, (theirs, ours)))])
    yield partitions.clause(theirs.partitioning) if theirs.partitioning is not None and ours.partitioning is None else ""


def _columns_and_indexes(ours: Table, theirs: Table) -> Iterator[str]:
    yield ", ".join(_actions(ours, theirs))


def _described(table: Table, column: Column) -> object:
    return layout_of(column), attributes_of(column), _checks(table, column.name).keys()


def _actions(ours: Table, theirs: Table) -> Iterator[str]:
    # SHOW CREATE TABLE has a line for each column, and then for each index.
    lines = (line.removesuffix(",") for line in show_create_table(theirs).split("\n")[1:])
    yield from (f"DROP {quote_name(old.name)}" for old in ours.columns if theirs.column(old.name) is None)
    place, is_moved = "FIRST", [each.name for each in ours.declared_columns] != [each.name for each in theirs.declared_columns]
    for new, line in zip(theirs.declared_columns, lines, strict=False):
        if (old := ours.column(new.name)) is None:
            yield f"ADD {line} {place}"
        elif is_moved or _described(ours, old) != _described(theirs, new):
            yield f"MODIFY {line} {place}"
        place = f"AFTER {quote_name(new.name)}"
    if ours.collation != theirs.collation:
        yield f"COLLATE = {theirs.collation}"
    present, wanted = indexes_of(ours), indexes_of(theirs)
    yield from (f"DROP INDEX {quote_name(index.name)}" for each, index in present.items() if each not in wanted)
    yield from (f"ADD {line}" for each, line in zip(wanted, lines, strict=False) if each not in present)
    if ours.engine != theirs.engine:
        yield f"ENGINE = {theirs.engine}"
