"""A table name and a value that need escaping."""

from __future__ import annotations

TABLE = "t\\' OR ran() #"
VALUE = "a\x1b[2Jb\x9b2Jc\rd"
