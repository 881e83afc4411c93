"""The form in which the MariaDB servers of a cluster hold the catalog's objects."""

from __future__ import annotations

from functools import lru_cache
from typing import Final

from fauna.catalog.collation_revisions import current_revision, public_name
from fauna.catalog.placement import Placement, placement_of
from fauna.catalog.schema import Catalog, Table, View
from fauna.parser import ast, parse
from fauna.parser.deparse import quote_name
from fauna.parser.trees import walk
from fauna.sqltypes import BLOBS, TEXTS, Kind, SqlType

SHARED: Final = "fauna_cluster"
"""The internal database of agents and query nodes in the replica group."""
UNREADABLE_VIEW: Final = "select `view that only MariaDB can read`()"
"""The catalog text of a view that FaunaDB cannot parse."""
ROW_KEY: Final = "fauna_row"
"""The invisible BINARY(16) key column of a table with `row_key`.  `Table.columns` does not list it.

With one shard MariaDB fills it.  With several the query node does, and its first eight bytes are the row's hidden id."""
FROZEN: Final = ("", "")
"""The entry among the changing tables with which DDL on several shards, or resharding, refuses all commits on the others."""
SUBSTITUTE_COLLATIONS: Final = {
    "utf8mb4_0900_ai_ci": "utf8mb4_unicode_520_nopad_ci",
    "utf8mb4_0900_as_ci": "utf8mb4_uca1400_nopad_as_ci",
    "utf8mb4_0900_as_cs": "utf8mb4_uca1400_nopad_as_cs",
    "utf8mb4_0900_bin": "utf8mb4_nopad_bin",
}
"""Collations that MariaDB 10.11 lacks, each with an equivalent."""
_LONG: Final = TEXTS | BLOBS | {Kind.JSON}


def server_zone(zone: str) -> str:
    """Return a session's time zone as MariaDB accepts it: without time zone tables, it knows UTC only as an offset."""
    return "+00:00" if zone == "UTC" else zone


def server_collation(collation: str) -> str:
    """Return MariaDB's name for a collation of the catalog."""
    name = public_name(collation)
    return SUBSTITUTE_COLLATIONS.get(name, name)


def is_padded(sql_type: SqlType) -> bool:
    """Tell whether it is a CHAR with a NO PAD collation, whose index compares values with their trailing spaces."""
    return sql_type.kind is Kind.CHAR and "nopad" in server_collation(sql_type.collation)


def has_uneven_weights(collation: str) -> bool:
    """Tell whether texts of different lengths can be equal in a NO PAD collation, as `ß` and `ss` are."""
    return any(word in server_collation(collation) for word in ("uca", "unicode"))


def code_pattern(length: int) -> str:
    """Return a regular expression for the ASCII codes that fill a CHAR.  Only ligatures would equal one with another length."""
    return f"(?!.*[Ss][Ss])[ -~]{{{max(length - 1, 0)}}}[!-~]"


def needs_row_key(table: Table, *, sharded: bool = False) -> bool:
    """Tell whether a replica would have no unique key by which to find a changed row, or the hidden row id picks its shard."""
    if sharded and placement_of(table) == Placement("HASH"):
        return True
    if table.primary_key is not None or table.column(ROW_KEY) is not None:
        return False
    for index in table.indexes:
        parts = [(part, table.by_name[part.column.lower()]) for part in index.parts]
        if index.unique and not any(each.nullable or part.length or each.sql_type.kind in _LONG for part, each in parts):
            return False
    return True


def is_alias(name: str) -> bool:
    """Tell whether MariaDB reads a name as a raw file name, which may be the file of another database or table."""
    return name.startswith("#mysql50#")


def is_on_server(catalog: Catalog, view: View) -> bool:
    """Tell whether MariaDB has this view and all views below it.

    MariaDB's copy applies no privileges, row policies or masks: the caller checks the base tables as for any statement."""
    seen: set[tuple[str, str]] = set()
    waiting = [view]
    while waiting:
        view = waiting.pop()
        if not view.on_server:
            return False
        names = (
            set() if view.mariadb_only else {(schema or view.schema, name) for schema, name in _relations_in(view.text)} - seen
        )
        seen |= names
        waiting += [each for name in names if isinstance(each := catalog.without_temporaries().relation(*name), View)]
    return True


@lru_cache(maxsize=1024)
def _relations_in(query: str) -> frozenset[tuple[str | None, str]]:
    return frozenset([(node.schema, node.name) for node in walk(parse(query)) if isinstance(node, ast.TableName)])


def has_zoned_expressions(table: Table) -> bool:
    """Tell whether a generated column or a CHECK may depend on the session's time zone."""
    texts = " ".join([*[column.generated for column in table.columns], *[check.text for check in table.checks]]).lower()
    names = [quote_name(column.name.lower()) for column in table.columns if column.sql_type.kind is Kind.TIMESTAMP]
    is_computed = any(column.generated and column.sql_type.kind is Kind.TIMESTAMP for column in table.columns)
    return is_computed or any(
        name in texts for name in (*names, "unixtime(", "unix_timestamp(", "current_timestamp(", "curdate(")
    )


def has_generated_key(table: Table) -> bool:
    """Tell whether a unique key includes a generated column."""
    return any(table.by_name[part.column.lower()].generated for index in table.indexes if index.unique for part in index.parts)


def compared_on_server(collation: str) -> str:
    """Return the engine's collation that has exactly the weights by which MariaDB compares a column of this collation."""
    return current_revision(server_collation(collation))
