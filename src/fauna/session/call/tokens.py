"""CALL fauna.create_token, tokens and revoke_token: the API tokens of the current account.

With the CREATE USER privilege, a session also lists and revokes the tokens of other accounts.
"""

from __future__ import annotations

import math
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from fauna.access import api_tokens
from fauna.access.acl import AclSnapshot, ApiToken, StoredAccount
from fauna.access.privileges import RequiredPrivilege
from fauna.errors import error
from fauna.result import Result
from fauna.session.accounts.changed_accounts import change
from fauna.session.accounts.names import current_account, lacks
from fauna.sqltypes import ResultColumn, Row, datetime_type, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_COLUMNS: Final = (
    ResultColumn("id", varchar(16), False),
    ResultColumn("name", varchar(api_tokens.NAME_CHARACTERS_MAX), False),
    ResultColumn("scope", varchar(5), False),
    ResultColumn("account", varchar(384), False),
    ResultColumn("created_utc", datetime_type(0), False),
    ResultColumn("expires_utc", datetime_type(0), False),
)


def create(session: State, name: str, scope: str, lifetime_s: int) -> Result:
    """Run create_token(name, scope, seconds). The result is the only place where the token appears."""
    if not 1 <= len(name) <= api_tokens.NAME_CHARACTERS_MAX or not name.isprintable():
        raise error("UNKNOWN_ERROR", f"A token's name must have 1 to {api_tokens.NAME_CHARACTERS_MAX} printable characters")
    if scope not in api_tokens.SCOPES:
        raise error("UNKNOWN_ERROR", f"A token's scope must be 'read' or 'write', not {scope!r}")
    if not 1 <= lifetime_s <= api_tokens.LIFETIME_S_MAX:
        raise error("UNKNOWN_ERROR", f"A token's lifetime must be from 1 to {api_tokens.LIFETIME_S_MAX} seconds")
    session.must_be_writable(local=True)
    owner, now_s = current_account(session), time.time()
    token_id, text = api_tokens.new_token()
    token = ApiToken(token_id, name, scope, int(now_s), math.ceil(now_s + lifetime_s), "")

    def changed(acl: AclSnapshot) -> AclSnapshot:
        account = acl.accounts.get(owner)
        if account is None:
            raise error(
                "UNKNOWN_ERROR",
                f"A token belongs to an account, and there is no account {owner}; create one with CREATE USER and log in with it",
            )
        kept = api_tokens.valid(account, now_s)
        if len(kept) >= api_tokens.ACCOUNT_TOKENS_MAX:
            raise error("USER_LIMIT_REACHED", owner.user, "tokens", len(kept))
        added = token._replace(verifier=api_tokens.verifier(account, text))
        return acl.with_account(api_tokens.with_tokens(account, [*kept, added]))

    change(session, changed)
    columns = (*_COLUMNS, ResultColumn("token", varchar(64), False))
    return Result(columns, iter([(*_row("@".join(owner), token), text)]), status=session.status, ready=True)


def listed(session: State) -> Result:
    """Run tokens(): list the tokens that have not expired."""
    now_s = time.time()
    accounts = _managed(session, session.instance.accounts.acl)
    rows = [_row("@".join(account.name), token) for account in accounts for token in api_tokens.valid(account, now_s)]
    return Result(_COLUMNS, iter(rows), status=session.status, ready=True)


def revoke(session: State, token_id: str) -> Result:
    """Run revoke_token(id)."""
    session.must_be_writable(local=True)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for account in _managed(session, acl):
            kept = [each for each in account.document.tokens if each.id != token_id]
            if len(kept) < len(account.document.tokens):
                return acl.with_account(api_tokens.with_tokens(account, kept))
        raise error("UNKNOWN_ERROR", "There is no token with this id; CALL fauna.tokens() lists them")

    accounts = session.instance.accounts
    changed(accounts.acl)
    accounts.revoking.append(token_id)  # the token fails at once, because the change may wait for the token's own DDL
    try:
        change(session, changed)
    finally:
        accounts.revoking.remove(token_id)
    return session.done()


def _managed(session: State, acl: AclSnapshot) -> Iterator[StoredAccount]:
    own, only_own = current_account(session), lacks(session, RequiredPrivilege("CREATE USER"))
    return (account for name, account in sorted(acl.accounts.items()) if name == own or not only_own)


def _row(account: str, token: ApiToken) -> Row:
    times = [f"{datetime.fromtimestamp(each, UTC):%Y-%m-%d %H:%M:%S}" for each in (token.created_s, token.expires_s)]
    return (token.id, token.name, token.scope, account, *times)
