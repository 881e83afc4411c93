"""What a dump program may have lost of a table, as far as the table's definition shows.  Pure."""

from __future__ import annotations

from collections.abc import Iterator

from fauna.exporting.sql_text import masked
from fauna.importing import dump_syntax as syntax
from fauna.importing.definitions import FLAT_GEOMETRY


def loss_notes(definition: str, charset: str, *, from_mysql_8: bool) -> Iterator[str]:
    """Yield the notes for a CREATE TABLE.  `charset` is the one in which the rows were dumped, or "" if unknown."""
    mask = masked(definition)
    if "?" in definition:
        yield "a ? in its definition may stand for an emoji; an import from the running server reads exact defaults and members"
    if found := syntax.LEGACY_CHARSET.search(mask):
        yield f"a dump changes any {found[1]} codes that have no Unicode character; an import from the running server counts them"
    if charset == "binary" and not definition.isascii():
        yield "in a binary dump, defaults and members in other character sets than UTF-8 may be garbled"
    elif charset not in ("", "binary", "utf8mb4") and ("utf8mb4" if charset.startswith("utf8") else "utf") in mask:
        yield f"the dump is in {charset}, and has ? for any other character; dump with --default-character-set=utf8mb4"
    if syntax.NULLABLE_COUNTER.search(mask):
        yield "its AUTO_INCREMENT column allows NULL, but any NULL in the dump gets a number"
    if syntax.BLANK_MEMBER.search(definition):
        yield "an ENUM or SET member is empty or ends in a space; such spaces are removed, and numeric forms may change"
    if from_mysql_8 and syntax.GEOMETRY.search(mask) and "SRID" not in mask:
        yield f"for any values with a spatial reference system, {FLAT_GEOMETRY}"
