"""Definitions of other servers, for dumps, live imports, exports and the ledger.

`adapt` applies small named transforms to a definition's syntax tree (`tree`).  The two servers alone decide which, so nothing
is run to find out.  `creation` runs the result, `notes` reports what may behave differently, and `portable` is for exports.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from fauna.foreign import collations, expressions, tables
from fauna.foreign.context import Context, Note, Server, Transform
from fauna.foreign.tree import Tree

__all__ = ["Context", "Note", "Server", "Tree", "adapt"]


def adapt(tree: Tree, context: Context, transforms: Iterable[Transform] | None = None) -> tuple[Tree, list[str]]:
    """Return the definition for the target, and a message for each loss.  A `Note` among them describes no loss."""
    tree, losses = tree.copy(), list[str]()
    for transform in _transforms(tree, context.source, context.target) if transforms is None else transforms:
        losses += transform(tree, context) or ()
        tree = tree.edited()
    return tree, list(dict.fromkeys(losses))


def _transforms(tree: Tree, source: Server, target: Server) -> Iterator[Transform]:
    is_table = tree.kind == "TABLE"
    if source.is_mysql and target.is_mariadb:
        yield expressions.mysql_tokens
    yield from (tables.local_sequences, expressions.renamed_database)
    if is_table:
        yield from (tables.unique_foreign_key_names, tables.explicit_null, tables.table_encryption)
    if target.is_mariadb:
        yield from (tables.mysql_clauses, tables.invisible_columns, tables.multi_valued_keys, tables.keys_on_generated_columns)
        yield from (collations.hexadecimal_defaults, collations.gb18030_as_utf8mb4)
        yield from (expressions.offset_as_name, expressions.truncating_mode)
    if target.is_mariadb and target.release < (11, 5):
        yield from (tables.sequence_types, expressions.late_event_end)
    if target.release < ((11, 7) if target.is_mariadb else (9, 0)):
        yield tables.vectors
    if target.release < (11, 7) or target.is_mysql:
        yield tables.newer_uuids
    if target.is_faunadb:
        yield from (collations.converts_as_casts, collations.implied_collations)
        yield from (tables.application_periods, tables.system_periods, tables.history_partitions)
        if source.is_mysql:
            yield expressions.json_types
        if not target.is_cluster:
            yield tables.large_counters
    elif target.is_mariadb:
        yield tables.unenforced_checks
    if target.is_mariadb and target.is_other or target.is_cluster and is_table:  # MariaDB evaluates the expressions
        yield from (expressions.without_json_casts, expressions.regexp_operator)
    yield collations.nearest_collations
