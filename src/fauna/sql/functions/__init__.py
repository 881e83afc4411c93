"""The function library: MySQL's functions and the aggregates that SQLite lacks.

For: `registry.FUNCTIONS` and `registry.AGGREGATES`, filled by `load()`; `sqlite.register_all(connection)`;
reading dates and times (`temporal_parse`), time zones (`time_zone`), JSON as text (`json_text`), named locks
(`user_locks`).

Not for: operators, CAST, COUNT/SUM/AVG/MIN/MAX, control flow and comparison functions: the binder has those.

A new function is a `register(Function(…))` in the module of its subject, which are those of MySQL's manual.  The common case
of many functions also exists in C (native/scalars.h); tests/unit/sql/test_functions_in_c.py keeps the two equal.

Invariants: a function sees plain values, never scaled integers; whatever it needs of the session comes as an argument
or from `context.current()`; bad values give NULL and a warning, as in MariaDB; results are bounded by
max_allowed_packet.

    >>> from fauna.sql.functions import load
    >>> load()["CONCAT"].call("a", "b")
    'ab'

Known limit: XPath in ExtractValue and UpdateXML is a subset (see `xml`).
"""

from __future__ import annotations

from importlib import import_module

from fauna.sql.functions.registry import FUNCTIONS, Function

_MODULES = (
    "string",
    "letter_case",
    "numeric",
    "temporal",
    "to_char",
    "json",
    "json_values",
    "regex",
    "digest",
    "network",
    "information",
    "misc",
    "xml",
    "aggregates",
    "geojson",
    "geometry",
    "measures",
    "spatial_relations",
)


def load() -> dict[str, Function]:
    """Import every module of the library, and return the functions."""
    for name in _MODULES:
        import_module(f"fauna.sql.functions.{name}")
    return FUNCTIONS
