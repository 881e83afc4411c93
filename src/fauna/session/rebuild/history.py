"""The past as the planning of a rebuild sees it: implements `ddl.rebuild.goal.History`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.catalog.schema import Table
from fauna.ddl.rebuild.goal import Version
from fauna.session.flashback.steps import history_of
from fauna.session.rebuild.rows import fingerprint
from fauna.session.rebuild.site import Site
from fauna.session.system_time import fate_of

if TYPE_CHECKING:
    from fauna.session.state import State


class SiteHistory:
    """Without `reads_rows` it assumes that all rows have changed, which gives the most that a statement may touch."""

    def __init__(self, session: State, site: Site, *, reads_rows: bool) -> None:
        self._session, self._site, self._reads_rows = session, site, reads_rows
        self._past = history_of(session)

    def last(self, then: Table) -> Table:
        return fate_of(self._session, then, self._site.catalog).table

    def before(self, table: Table, ddl_us: int) -> Version:
        return Version(table, self._past.time_before(table.id, ddl_us))

    def after(self, table: Table, ddl_us: int) -> Version | None:
        time_us = self._past.time_after(table.id, ddl_us, self._session.watch.stop_reason) if self._reads_rows else ddl_us
        return None if time_us is None else Version(table, time_us)

    def has_same_rows(self, version: Version, present: Table) -> bool:
        site = self._site
        if not self._reads_rows:
            return False
        if version.table.id == present.id and site.is_unwritten(version):
            return True
        return fingerprint(version.table, site.past_rows(version)) == fingerprint(present, site.present_rows(present))
