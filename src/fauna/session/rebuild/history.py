"""The past as the planning of a rebuild sees it: implements `ddl.rebuild.goal.History`."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from fauna.catalog.schema import Table
from fauna.ddl.rebuild.goal import Version
from fauna.errors import SqlError
from fauna.session.flashback.steps import history_of
from fauna.session.rebuild.rows import fingerprint
from fauna.session.rebuild.site import Batches, Site
from fauna.session.system_time import fate_of

if TYPE_CHECKING:
    from fauna.session.state import State


class SiteHistory:
    """The history of one statement.

    reads_rows  while False, all rows count as changed, which gives the most that the statement may touch
    """

    def __init__(self, session: State, site: Site, *, is_held: bool) -> None:
        """Without `is_held`, clients go on writing the tables, so their present is the time of this call."""
        self._session, self._site, self.reads_rows = session, site, False
        self._past = history_of(session)
        self._now_us = 0 if is_held else self._past.now_us()

    def present_rows(self, table: Table) -> Batches:
        if self._now_us:
            with suppress(SqlError):  # a cluster's history may lack the table for now
                if self._past.catalog_at(self._now_us).table_by_id(table.id) == table:
                    self._past.check_kept(table.id, self._now_us)
                    return self._site.past_rows(Version(table, self._now_us))
        return self._site.present_rows(table)

    def last(self, then: Table) -> Table:
        return fate_of(self._session, then, self._site.catalog).table

    def before(self, table: Table, ddl_us: int) -> Version:
        return Version(table, self._past.time_before(table.id, ddl_us))

    def after(self, table: Table, ddl_us: int) -> Version | None:
        time_us = self._past.time_after(table.id, ddl_us, self._session.watch.stop_reason) if self.reads_rows else ddl_us
        return None if time_us is None else Version(table, time_us)

    def has_same_rows(self, version: Version, present: Table, *, if_quick: bool = False) -> bool:
        site = self._site
        if not self.reads_rows:
            return False
        if version.table.id == present.id and site.is_unwritten(version):
            return True
        if if_quick:
            return False
        return fingerprint(version.table, site.past_rows(version)) == fingerprint(present, self.present_rows(present))
