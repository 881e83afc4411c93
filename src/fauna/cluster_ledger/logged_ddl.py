"""The effect of a logged statement on the rows under each table name. Definitions come from the catalog instead. Pure."""

from __future__ import annotations

import re
from typing import Final

from fauna.binlog.query import Query
from fauna.catalog.mariadb import SHARED
from fauna.catalog.schema import Catalog
from fauna.cluster_ledger.alterations import keeps_every_row
from fauna.cluster_ledger.tables import key_of
from fauna.errors import SqlError
from fauna.parser import ast, parse
from fauna.parser.trees import walk

ALTERED: Final = "altered"  # all rows stay, though columns may change
MOVED: Final = "moved"  # renamed or dropped
EMPTIED: Final = "emptied"  # created or truncated
UNKNOWN: Final = "unknown"
_HARMLESS: Final = re.compile(
    r"(?:GRANT|REVOKE|FLUSH|ANALYZE|OPTIMIZE|(?:CREATE|ALTER|DROP) (?:OR REPLACE )?"
    r"(?:USER|VIEW|ALGORITHM|DEFINER|FUNCTION|PROCEDURE|TRIGGER|EVENT|SEQUENCE|TEMPORARY)|(?:CREATE|ALTER) DATABASE)\b"
)
_PREAMBLE: Final = re.compile(r"\A(?:/\*fauna_stamp\w*\*/|SET STATEMENT [^`]*? FOR )+")
_MARKERS: Final = ("renaming", "renamed")  # the internal tables that take part in a swap of names


def effects_of(query: Query, catalog: Catalog, rules: int) -> dict[str, str]:
    text = _PREAMBLE.sub("", query.text.decode(errors="replace"))
    if not query.has_effect or _HARMLESS.match(text) or rules and text.startswith("REPAIR"):  # InnoDB has no repair
        return {}
    try:
        statement = parse(text)
    except SqlError:
        return {key_of(each.schema, each.name): UNKNOWN for each in catalog.tables() if each.name.replace("`", "``") in text}
    if isinstance(statement, ast.DropDatabase):
        return {key_of(each.schema, each.name): MOVED for each in catalog.tables() if each.schema == statement.name}
    effect, named = UNKNOWN, [each for each in walk(statement, without=(ast.ReferenceClause,)) if isinstance(each, ast.TableName)]
    if isinstance(statement, (ast.CreateTable, ast.TruncateTable)):
        effect, named = EMPTIED, [statement.table]
    elif isinstance(statement, ast.AlterTable) and keeps_every_row(statement):
        effect = ALTERED
    elif isinstance(statement, (ast.DropTable, ast.RenameTable)):
        effect = UNKNOWN if any(each.schema == SHARED and each.name not in _MARKERS for each in named) else MOVED
    names = [(each.schema or query.database, each.name) for each in named]
    return {key_of(*name): effect for name in names if name[0] != SHARED}


def combined(earlier: str | None, later: str) -> str:
    return later if earlier in (None, later) or later == EMPTIED else UNKNOWN
