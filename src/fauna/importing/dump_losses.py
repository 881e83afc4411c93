"""What a dump program may have lost of a table, as far as the table's definition shows.  Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.exporting.sql_text import masked, replaced
from fauna.importing import dump_syntax as syntax
from fauna.importing.definitions import FLAT_GEOMETRY, full_text_notes

WITHOUT_OPTIONS: Final = (
    "the dump has no table options, so character sets, collations, AUTO_INCREMENT and ON UPDATE may be missing; "
    "dump without --compatible, --skip-opt and --skip-create-options"
)
_COLUMN_NAME: Final = re.compile(r'(?m)(?<=^  )(?:"_*"|\w+)(?= [a-z])')


def with_backticks(definition: str) -> str:
    """Quote the column names of a dump made with --compatible=ansi or --skip-quote-names as an ordinary dump does."""
    return replaced(definition, _COLUMN_NAME, lambda found: quote_name(definition[found.start() : found.end()].strip('"')))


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
    yield from full_text_notes(definition)
    if syntax.NULLABLE_COUNTER.search(mask):
        yield "its AUTO_INCREMENT column allows NULL, but any NULL in the dump gets a number"
    if syntax.BLANK_MEMBER.search(definition):
        yield "an ENUM or SET member is empty or ends in a space; such spaces are removed, and numeric forms may change"
    if from_mysql_8 and syntax.GEOMETRY.search(mask) and "SRID" not in mask:
        yield f"for any values with a spatial reference system, {FLAT_GEOMETRY}"
