"""The report of an import, for users and for scripts."""

from __future__ import annotations

from dataclasses import asdict, dataclass, field
from typing import Any


@dataclass(slots=True)
class Table:
    """An imported table.

    columns   the name and type of each column
    verified  the row count and the column checksums were compared with the source's
    database  its database, if the source may have several
    """

    name: str
    rows: int = 0
    columns: list[tuple[str, str]] = field(default_factory=list)
    verified: bool = False
    database: str = ""


@dataclass(slots=True)
class Report:
    """The outcome of an import.

    source      the name of the source
    recognised  the format settings that were detected rather than specified
    notes       points that the user should review
    left_out    rows and definitions that were not imported, each with the reason
    """

    source: str
    form: str
    database: str = ""
    recognised: dict[str, str] = field(default_factory=dict)
    tables: list[Table] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    left_out: list[str] = field(default_factory=list)

    def as_json(self) -> dict[str, Any]:
        found = asdict(self)
        for table in found["tables"]:
            if table["database"] in ("", self.database):
                del table["database"]
            table["columns"] = [{"name": name, "type": sql_type} for name, sql_type in table["columns"]]
        return found
