"""The handling of a dump's failed statements: each is skipped and reported, or stops the import with advice."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from fauna.client.statements import Piece
from fauna.errors import NO_SUCH_TABLE
from fauna.exporting.snapshot import NOT_SUPPORTED
from fauna.importing.definitions import (
    CHECK_FAILED,
    EXPRESSION_ADVICE,
    EXPRESSION_ERRORS,
    FAILED_CHECK_ADVICE,
    SYNTAX_ERROR,
    duplicate_cause,
)
from fauna.importing.dump import syntax
from fauna.importing.dump.losses import DumpOrigin
from fauna.importing.dump.options import Options
from fauna.importing.dump.syntax import name_in, summary
from fauna.importing.files.encodings import SAMPLE_BYTES, readings
from fauna.importing.report import Report
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link

_DATA_TRUNCATED: Final = 1265
_LOST_MEMBER: Final = "the dump may have ? for an emoji in an ENUM or SET member; import from the running server instead"
# The errors that text in another encoding causes.  After any other, bytes that are not UTF-8 are probably a binary value.
_TEXT_ERRORS: Final = frozenset({SYNTAX_ERROR, 1067, _DATA_TRUNCATED, 1300, 1366, 1977})


@dataclass(slots=True)
class Failures:
    """The handler of failed statements.  It chooses its advice by what the import has seen so far."""

    link: Link
    name: str
    options: Options
    report: Report
    origin: DumpOrigin
    computing: list[str]  # the objects that have expressions
    not_created: dict[str, str] = field(default_factory=dict)  # by table: the reason

    def skip_or_stop(self, problem: Error, piece: Piece) -> None:
        message = f"line {piece.line}: {problem.message}"
        restricts = syntax.ACCOUNT.match(piece.sql) and not syntax.ADDS_ACCESS.match(piece.sql)
        is_optional = problem.errno == NOT_SUPPORTED and not (restricts or syntax.INSERT.match(piece.sql))
        if is_optional or self.options.skip_bad and self.link.open:
            self.report.left_out.append(f"{message} ({summary(piece)})")
            return
        hint = _other_encoding(piece, problem) or "--skip-bad skips statements that fail"
        if insert := syntax.INSERT.match(piece.sql):
            hint = duplicate_cause(problem, name_in(insert), self.report.left_out) or hint
            hint = f"{FAILED_CHECK_ADVICE}; {hint}" if problem.errno == CHECK_FAILED else hint
            if problem.errno in EXPRESSION_ERRORS and name_in(insert) in self.computing:
                hint = f"{EXPRESSION_ADVICE}; {hint}"
            if problem.errno == _DATA_TRUNCATED and name_in(insert) in self.origin.with_doubtful_members:
                hint = _LOST_MEMBER
        cause = next((why for table, why in self.not_created.items() if f".{table}'" in problem.message), None)
        if problem.errno == NO_SUCH_TABLE and cause is not None:
            message = cause
        if message in self.not_created.values():
            hint = _other_encoding(piece, problem) or "change its definition; --skip-bad leaves out the table with all its rows"
        hint = f"; the earlier statements are not undone ({hint})" if self.options.add else f"; nothing is imported ({hint})"
        raise InterfaceError(0, f"{self.name}, {message}{hint}") from None


def _other_encoding(piece: Piece, problem: Error) -> str:
    """Return a hint for a statement that is not valid UTF-8, whatever it declares; otherwise ''."""
    if b"_binary '" in piece.sql or problem.errno not in _TEXT_ERRORS:
        return ""
    try:
        piece.sql.decode("utf-8", "surrogatepass")  # MariaDB accepts encoded surrogates
        return ""
    except UnicodeDecodeError:
        lines = [line for line in piece.sql.splitlines() if not line.isascii()]
    found = next(iter(readings(b"\n".join(lines)[:SAMPLE_BYTES])[0]), None)
    shown = lines[0].decode(found or "ascii", "replace").strip()
    return f"the text is not UTF-8; --encoding {found} reads it as {shown[:40]!r}" if found else "the text is not UTF-8"
