"""Authorisation of a statement that is to pass through: the data node knows no client accounts."""

from __future__ import annotations

from functools import partial
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.errors import SqlError
from fauna.parser import ast, parse_full
from fauna.parser.normalize import normalize
from fauna.parser.trees import walk
from fauna.router.binding import bind, binding_only
from fauna.router.name_capture import may_capture
from fauna.router.route_cache import TEXT_CHARACTERS_MAX
from fauna.session.accounts.names import lacks
from fauna.session.charset import LONG_BYTES
from fauna.session.privileges.check import may_explain, must_hold
from fauna.session.session import CACHED, Session
from fauna.session.statements.dispatch import KINDS
from fauna.session.statements.load_data import as_insert
from fauna.sqltypes import MustMove

_ALLOWED_MAX: Final = 1024


class PrivilegeChecker:
    """The privilege checker of one session.

    An allowed statement is cached, also for texts that differ in their literals, until the privileges or the catalog change.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._allowed: BoundedCache[tuple[str, int, str | None], bool] = BoundedCache(_ALLOWED_MAX)
        self._known: tuple[object, object, object] = (None, None, None)

    def allows(self, text: str, flags: int) -> bool:
        """Tell whether the binder accepts and authorises the whole statement. If not, the local session says why."""
        session = self._session
        known = (session.security.granted_privileges, session.storage.catalog, session.instance.accounts.acl)
        if known[0] is not self._known[0] or known[1] is not self._known[1] or known[2] is not self._known[2]:
            self._allowed.clear()
            self._known = known
        if self._allowed.get((text, flags, session.database)):
            return True
        normalized = normalize(text, flags)
        digests = {each.digest or text for each in (normalized, *normalized.more)} if normalized is not None else {text}
        if not all(self._allowed.get((digest, flags, session.database)) for digest in digests):
            if not self._binds(text, flags) or session.storage.catalog is not known[1]:
                return False
            for digest in digests:  # the rows of an INSERT may have several
                self._allowed.put((digest, flags, session.database), True)
        if len(text) <= TEXT_CHARACTERS_MAX:
            self._allowed.put((text, flags, session.database), True)
        return True

    def _binds(self, text: str, flags: int) -> bool:
        session = self._session
        try:
            with binding_only(session, text, inline=len(text) <= LONG_BYTES):
                statement = parse_full(text, flags).statement
                return self._is_held(statement) and not may_capture(
                    statement, session.storage.catalog, session.database or "", partial(lacks, session),
                    session.instance.accounts.acl,
                )  # fmt: skip
        except SqlError, MustMove:
            return False

    def _is_held(self, statement: ast.Statement) -> bool:
        session = self._session
        if isinstance(statement, ast.Explain):
            may_explain(session, bind(session, statement.statement).requirements)
        elif type(statement) in CACHED:
            bind(session, statement)
        elif isinstance(statement, ast.LoadData) and not any(isinstance(node, ast.Query) for node in walk(statement)):
            must_hold(session, tuple(KINDS[ast.LoadData].requirements(session, statement)))
            bind(session, as_insert(session, statement))
        else:
            return False
        return True
