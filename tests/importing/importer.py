"""Imports through the command line, in this process, into one embedded database that stays open."""

from __future__ import annotations

import contextlib
import io
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fauna.cli import main
from fauna.database import Database


@dataclass
class Outcome:
    """told: the notes and what was left out, or the message of a refusal"""

    refused: bool
    told: str
    names: list[str]
    types: list[str]


class Importer:
    def __init__(self, db: Database, directory: Path) -> None:
        self.db = db
        self.directory = directory

    def clear(self, *statements: str) -> None:
        for sql in ("DROP DATABASE IF EXISTS x", "CREATE DATABASE x", "USE x", *statements):
            self.db.execute(sql)

    def file(self, name: str, content: str | bytes = b"") -> Path:
        path = self.directory / name
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    def run(self, path: Path, *options: str) -> Outcome:
        """Import the file `t.*` into the database x."""
        out, err = io.StringIO(), io.StringIO()
        with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
            code = main(["import", str(path), "--path", str(self.directory / "data"), "-D", "x", "--json", *options])
        assert code in (0, 1) and "internal error" not in err.getvalue(), err.getvalue()
        if code:
            return Outcome(True, err.getvalue(), [], [])
        report = json.loads(out.getvalue())
        columns = report["tables"][0]["columns"]
        warnings = [line for line in err.getvalue().splitlines() if line.startswith("warning:")]
        told = "\n".join(report["notes"] + report["left_out"] + warnings)
        return Outcome(False, told, [each["name"] for each in columns], [each["type"] for each in columns])

    def texts(self, sql: str = "SELECT * FROM x.t") -> list[tuple[Any, ...]]:
        """Return rows as the server prints them."""
        return list(self.db._link.run(sql, as_text=True).rows)
