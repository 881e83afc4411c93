"""Sequences in a dump of MySQL's mysqldump, which knows none and writes each as a table with SEQUENCE=1 and one row."""

from __future__ import annotations

from fauna.catalog.literals import quote_name
from fauna.exporting.snapshot import sequence_position
from fauna.link.interface import Link


def convert(link: Link, database: str, table: str) -> bool:
    """Replace the table by the sequence that its row describes; return False if it has no row."""
    name = quote_name(database, table)
    columns = "minimum_value, maximum_value, start_value, increment, cache_size, cycle_option"
    rows = list(link.run(f"SELECT {columns} FROM {name}").rows)
    if not rows:
        return False
    minimum, maximum, start, increment, cache, cycles = map(int, rows[0])
    position = sequence_position(link, name)
    link.run(f"DROP TABLE {name}")
    link.run(
        f"CREATE SEQUENCE {name} START WITH {start} MINVALUE {minimum} MAXVALUE {maximum} INCREMENT BY {increment} "
        f"CACHE {cache} {'CYCLE' if cycles else 'NOCYCLE'}"
    )
    link.run(position)
    return True


def restart_before_start(link: Link, sequence: str, value: int) -> None:
    """Move a new sequence to a value that precedes its start value, which a dump's SETVAL fails to do."""
    name = quote_name(sequence)
    [(start, increment)] = link.run(f"SELECT start_value, increment FROM {name}").rows
    if (value - int(start)) * (int(increment) or 1) < 0:
        link.run(f"ALTER SEQUENCE {name} RESTART WITH {value}")
