"""The collations of a cluster's tables that only MariaDB has, or that its foreign keys misread. Pure."""

from __future__ import annotations

from collections.abc import Iterable

from fauna.catalog import difference
from fauna.catalog.mariadb import is_padded
from fauna.catalog.schema import Catalog, Table
from fauna.errors import unsupported
from fauna.sql.runtime.collation import is_supported
from fauna.sqltypes import CHARS


def unsupported_collations(table: Table) -> set[str]:
    """Return the collations in which FaunaDB cannot compare the table's texts. Its statements must then pass through."""
    used = {column.sql_type.collation for column in table.columns if column.sql_type.kind in CHARS}
    return {collation for collation in used if not is_supported(collation)}


def must_pad_alike(before: Catalog, after: Catalog) -> None:
    """Refuse a new foreign key between a CHAR and a VARCHAR with a NO PAD collation.

    InnoDB compares the CHAR with its trailing spaces, so it refuses valid children, and its actions miss or pad them."""
    found = _unevenly_padded(after, difference.made_tables(before, after))
    if len(found) > len(_unevenly_padded(before, difference.lost_tables(before, after))):
        raise unsupported(
            f"a foreign key between CHAR and VARCHAR with a 0900 or NO PAD collation ({min(found)}) on a cluster with one shard; "
            "give both columns the same type"
        )


def _unevenly_padded(catalog: Catalog, tables: Iterable[Table]) -> set[str]:
    """Return such children, among the foreign keys from and to these tables."""
    keys = [pair for table in tables for pair in (*[(table, key) for key in table.foreign_keys], *catalog.children_of(table))]
    return {
        f"{child.name}.{name}"
        for child, key in keys if isinstance(parent := catalog.referenced_by(key), Table)
        for name, referenced in zip(key.columns, key.ref_columns, strict=True)
        if (one := child.column(name)) and (other := parent.column(referenced))
        if is_padded(one.sql_type) != is_padded(other.sql_type)
    }  # fmt: skip
