"""Change streams filtered for one account, for callers without a session (GET /changes)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from fauna.access.acl import AclSnapshot, Name
from fauna.changes.reader import ChangeReader, ChangeSource
from fauna.changes.transaction_events import PendingEvent
from fauna.session.client_info import ClientInfo
from fauna.session.privileges.row_visibility import RowVisibility
from fauna.session.session import Session

if TYPE_CHECKING:
    from fauna.session.instance.instance import Instance


class VisibleChanges:
    """A source of one user's streams."""

    def __init__(self, instance: Instance, source: ChangeSource, user: str, host: str) -> None:
        self._instance = instance
        self._source = source
        self._client = user, host

    def open(self, position: str | None, tables: Sequence[str], *, as_debezium: bool = False) -> ChangeReader:
        visible = _VisibilityFilter(self._instance, *self._client).visible_part
        return self._source.open(position, tables, visible=visible, as_debezium=as_debezium)


class _VisibilityFilter:
    """A row filter whose session is created at the first event.  It reads single rows and holds nothing in between."""

    def __init__(self, instance: Instance, user: str, host: str) -> None:
        self._instance = instance
        self._user = user
        self._host = host
        self._session: Session | None = None
        self._rows: RowVisibility | None = None
        self._acl: AclSnapshot | None = None

    def visible_part(self, event: PendingEvent) -> PendingEvent | None:
        if self._session is None or self._rows is None:
            account = self._instance.accounts.find(self._user, self._host)
            name = account.name if account is not None else Name(self._user, self._host)
            self._session = Session(self._instance, ClientInfo(0, self._user, self._host, None, account=name))
            self._instance.sessions.closed(self._session)  # not a connection, so it is neither counted nor killed
            self._rows = RowVisibility(self._session)
        if self._acl is not self._instance.accounts.acl:  # an unregistered session is not notified of account changes
            self._acl = self._instance.accounts.acl
            self._session.refresh_privileges()
        return self._rows.visible_part(event)
