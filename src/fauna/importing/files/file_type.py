"""File type detection, by file name if possible and otherwise by content."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from fauna.client.compressed_files import reading, unpacked
from fauna.importing.files.workbook import is_workbook

HEAD_BYTES: Final = 4096
_SQLITE: Final = b"SQLite format 3\0"
_TABLE_NAMES: Final = frozenset({"csv", "tsv", "tab", "txt", "json", "jsonl", "ndjson", "parquet"})
_STATEMENT: Final = re.compile(
    r"\ufeff?(?:\s|--.*[\r\n]|/\*[\s\S]*?\*/;?|#.*[\r\n])*"
    r"(?:CREATE|INSERT|SET|DROP|USE|BEGIN|START|REPLACE|LOCK|ALTER|DELIMITER|PRAGMA)\s+[\w`@'\"]", re.IGNORECASE,
)  # fmt: skip


def kind_of(path: Path, name: str) -> str:
    """Return 'sqlite', 'dump' or 'table'."""
    if is_workbook(path):
        return "table"
    with path.open("rb") as file, reading(name):
        head = unpacked(file, name).peek()[:HEAD_BYTES]
    if head.startswith(_SQLITE):
        return "sqlite"
    endings = [ending.lower() for ending in name.rsplit("/", 1)[-1].split(".")[1:]]
    if "sql" in endings:
        return "dump"
    if _TABLE_NAMES & set(endings):
        return "table"
    text = head.replace(b"\0", b"").decode("latin-1").removeprefix("\xff\xfe").removeprefix("\xfe\xff").removeprefix("ï»¿")
    return "dump" if _STATEMENT.match(text) else "table"
