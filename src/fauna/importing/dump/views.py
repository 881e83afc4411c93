"""The views of a dump, which first creates a stand-in for each and replaces it later."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.client.statements import Piece
from fauna.foreign.creation import run_in_dependency_order
from fauna.importing.dump.failures import Failures
from fauna.importing.dump.row_counts import TableName
from fauna.importing.report import Report
from fauna.importing.target import value_of
from fauna.link.exceptions import Error
from fauna.link.interface import Answer, Link

_VIEW_SETTINGS: Final = ("sql_mode", "character_set_client", "collation_connection")


@dataclass(slots=True)
class PendingViews:
    """The views whose real definition has not been created yet."""

    link: Link
    report: Report
    failures: Failures
    stand_ins: set[TableName] = field(default_factory=set)
    postponed: list[tuple[list[str], Piece]] = field(default_factory=list)  # each after its USE and SET

    def postpone(self, piece: Piece, database: str) -> bool:
        """Keep a failed CREATE VIEW for `finish` if another pending view may be the cause; return whether it is kept."""
        if not (self.stand_ins or self.postponed) or not self.link.open:
            return False
        self.postponed.append((self._context(database), piece))
        return True

    def _context(self, database: str) -> list[str]:
        """Return the statements that restore the session state on which CREATE VIEW depends."""
        values = [f"{name} = {quote_for_any_mode(value_of(self.link, f'SELECT @@{name}') or '')}" for name in _VIEW_SETTINGS]
        return ["SET NAMES utf8mb4", f"USE {quote_name(database)}", f"SET {', '.join(values)}"]

    def finish(self, run: Callable[[str], Answer], make_view: Callable[[Piece], None], database: str) -> None:
        """Create the views that failed on the column types of stand-ins, and report the stand-ins that remain."""
        self.report.left_out += [
            f"the view {name}: the dump has only its stand-in, which returns constants" for _, name in sorted(self.stand_ins)
        ]
        if not self.postponed:
            return
        current, problems = self._context(database), dict[str, Error]()
        views = {str(place): view for place, view in enumerate(self.postponed)}

        def create(key: str) -> str:
            context, piece = views[key]
            for sql in context:
                run(sql)
            try:
                make_view(piece)
            except Error as problem:
                problems[key] = problem
                return problem.message
            return ""

        failed = run_in_dependency_order({key: key for key in views}, create)
        for sql in current:
            run(sql)
        for key in failed:
            self.failures.skip_or_stop(problems[key], views[key][1])
