"""What an import has done, for people and for programs."""

from __future__ import annotations

from dataclasses import asdict, dataclass, field
from typing import Any


@dataclass(slots=True)
class Table:
    """columns   name and type of each
    verified  its row count and the checksum of each column were compared with the source's"""

    name: str
    rows: int = 0
    columns: list[tuple[str, str]] = field(default_factory=list)
    verified: bool = False


@dataclass(slots=True)
class Report:
    """source      what was read
    recognised  how it is written, by what was not told
    notes       what the user should look at
    left_out    rows and definitions that are not in the database, each with the reason"""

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
            table["columns"] = [{"name": name, "type": sql_type} for name, sql_type in table["columns"]]
        return found
