"""The operations of the API. The first paragraph of a handler's docstring is its summary in the OpenAPI document."""

from __future__ import annotations

import asyncio
import io
import json
import secrets
from collections.abc import Awaitable, Callable
from typing import Any, Final

from fauna.client.statements import split
from fauna.errors import SqlError, error
from fauna.settings import VERSION
from fauna.web.api import documents as d
from fauna.web.api import events, openapi, sample_shop, topology, uploads
from fauna.web.api.calls import Call, Operation, status_of
from fauna.web.api.deployment import Cells
from fauna.web.api.logins import Login
from fauna.web.api.pages import Runner
from fauna.web.api.sessions import SqlSession, gone
from fauna.web.messages import HttpError, bad_request
from fauna.web.series import INTERVAL_S

# ── logins ──


def unauthorized(problem: SqlError) -> HttpError:
    """Return a 401 whose challenge does not open a browser's own login box."""
    return HttpError(401, problem, ("WWW-Authenticate", 'Bearer realm="FaunaDB"'))


async def authenticated[Found](attempt: Awaitable[Found]) -> Found:
    """Await a login attempt; raise HttpError 401 if it is refused, or 503 if it could not be decided."""
    try:
        return await attempt
    except HttpError as problem:
        if problem.status == 503:
            raise
        raise unauthorized(problem.problem) from None
    except SqlError as problem:
        raise HttpError(503, problem) if status_of(problem.errno) == 503 else unauthorized(problem) from None


async def me(call: Call) -> d.Me:
    """Describe the deployment and the current login."""
    return _me(call, call.found_login)


def _me(call: Call, login: Login | None) -> d.Me:
    deployment = call.services.deployment
    found = d.Me(VERSION, deployment.kind, ["password", *(["token"] if call.services.link else [])])
    if login is not None:
        identity = login.identity
        found.user, found.account = identity.user, "@".join(identity.account or (identity.user, identity.host))
        found.csrf, found.scope = login.csrf or None, identity.scope
        found.mysql, found.data, found.lacks = deployment.mysql, deployment.data, dict(deployment.lacks)
    return found


async def log_in(call: Call) -> d.Me:
    """Log in and receive a cookie."""
    services, given = call.services, call.given
    if given.token is not None and given.user is None and given.password is None and given.new_password is None:
        if services.link is None or not services.link.redeem(given.token):
            message = "This link has been used or replaced; press Enter where `faunadb console` runs to get a new one"
            raise unauthorized(SqlError(1045, "28000", message))
        identity = services.deployment.owner()
    elif given.token is None and given.user is not None and given.password is not None:
        if given.new_password is not None:
            await authenticated(services.deployment.change_password(given.user, given.password, given.new_password, call.request))
        password = given.new_password or given.password
        identity = await authenticated(services.deployment.with_password(given.user, password, call.request))
    else:
        raise bad_request("give either user and password, or token")
    login, call.cookie = services.cookies.begin(services.deployment.logged_in(identity))
    return _me(call, login)


async def log_out(call: Call) -> d.Empty:
    """End the cookie's login and its sessions."""
    login, services = call.login, call.services
    if login.cookie:
        services.cookies.end(login)
        services.sessions.end_all(lambda session: session.login is login)
        call.cookie = ""
        services.logged_out()
    return d.Empty()


# ── statements, cursors and sessions ──


async def query(call: Call) -> d.Page:
    """Run one statement and return its first page."""
    given, session = call.given, await _session(call)
    session.must_be_new(given.sequence)
    return await _page(call, session, lambda runner: runner.query(given, given.database, given.rows))


async def batch(call: Call) -> d.Page:
    """Run statements in order until one fails."""
    given = call.given
    return await _page(call, await _session(call), lambda runner: runner.batch(given.statements, given.database, given.rows))


async def fetch(call: Call) -> d.Page:
    """Return the next page of a cursor."""
    session = call.services.sessions.find_cursor(call.login, call.id)
    return await _page(call, session, lambda runner: runner.fetch(call.given.rows), call.id)


async def _session(call: Call) -> SqlSession:
    sessions, wanted = call.services.sessions, call.given.session
    return await sessions.open(call.login, call.request) if wanted is None else sessions.find(call.login, wanted)


async def _page(call: Call, session: SqlSession, work: Callable[[Runner], d.Page], cursor: str | None = None) -> d.Page:
    try:
        if session.kept or cursor is not None:
            await call.confirm_login()
        page = await session.call(work, call.ending)
    except BaseException:
        if not session.kept and not session.is_busy:
            call.services.sessions.end(session)
        raise
    # If the client has gone, so has this page: a cursor that went on after it would skip rows.
    has_more = session.runner.has_more and not call.ending.is_set()
    page.cursor = session.cursor = cursor or secrets.token_urlsafe(16) if has_more else None
    if not has_more and not session.kept:
        await call.services.sessions.end_and_wait(session)
        if page.in_transaction and page.error is None and not session.runner.committed:
            message = "The transaction was rolled back, because the request has no session; open one, or end with COMMIT"
            page.error = d.Problem.of(error("UNKNOWN_ERROR", message))
        page.in_transaction = False
    if page.error is not None and not getattr(call.given, "inline_errors", False):
        call.status = status_of(page.error.errno)
    return page


async def close_cursor(call: Call) -> d.Empty:
    """Discard the rest of a result."""
    sessions = call.services.sessions
    session = sessions.find_cursor(call.login, call.id)
    page = await _page(call, session, Runner.close_cursor)
    if page.error is not None:
        raise SqlError(page.error.errno, page.error.sqlstate, page.error.message)
    return d.Empty()


async def open_session(call: Call) -> d.OpenedSession:
    """Open a session, in which a transaction can span requests."""
    services, stream, database = call.services, call.given.stream, call.given.database
    session = await services.sessions.open(call.login, call.request, kept=True, stream=stream)
    try:
        if stream is not None and (stream not in services.streams or services.streams[stream].owner != call.login.owner):
            raise gone("event stream")
        if database is not None:
            await session.call(lambda runner: runner.connection.use(database), call.ending)
    except BaseException:
        services.sessions.end(session)
        raise
    return d.OpenedSession(session.id, session.runner.connection.connection_id)


async def cancel(call: Call) -> d.Empty:
    """Interrupt the session's running statement."""
    call.services.sessions.find(call.login, call.id).cancel()
    return d.Empty()


async def close_session(call: Call) -> d.Empty:
    """End a session: interrupt its statement and roll back its transaction."""
    sessions = call.services.sessions
    await sessions.end_and_wait(sessions.find(call.login, call.id))
    return d.Empty()


async def split_script(call: Call) -> d.ScriptStatements:
    """Split a script into statements, as the shell does."""
    return await asyncio.to_thread(_split, call.given.sql, call.given.backslash_escapes)


def _split(script: str, backslash_escapes: list[bool]) -> d.ScriptStatements:
    found, end = [], 0
    for piece in split(io.BytesIO(script.encode()), backslash_escapes):
        start = script.find(piece.text, end)
        if start < 0:  # the splitter has dropped a comment
            start = max(end, script.find(piece.text[:1], end))
        found.append(d.ScriptStatement(piece.text, start))
        end = start + len(piece.text)
    return d.ScriptStatements(found)


# ── history and proofs ──


async def history(call: Call) -> d.Page:
    """Return the versions of a row, newest first."""
    given = call.given
    statement = d.Statement(f"CALL fauna.history(?{', ?' * len(given.key)})", [given.table, *given.key])
    session = await call.services.sessions.open(call.login, call.request)
    return await _page(call, session, lambda runner: runner.query(statement, None, d.PAGE_ROWS_MAX))


async def prove(call: Call) -> d.Proof:
    """Prove that a change or a block is in the history."""
    given = call.given
    if (given.position is None) == (given.block is None) or (given.position is not None and given.change is not None):
        raise bad_request("give either position, or block with optional shard and change")
    if given.position is not None:
        rows = await call.rows("CALL fauna.change_proof(?, ?)", given.position, given.checkpoint)
    else:
        rows = await call.rows("CALL fauna.block_proof(?, ?, ?, ?)", given.block, given.shard, given.change, given.checkpoint)
    proof, checkpoint = map(str, rows[0])
    return d.Proof(proof, checkpoint, json.loads(checkpoint)["public_key"], *(rows[1] if rows[1:] else ()))


# ── tokens ──


async def tokens(call: Call) -> d.Tokens:
    """List the account's tokens, or with the CREATE USER privilege those of all accounts."""
    return d.Tokens([_token(row) for row in await call.rows("CALL fauna.tokens()")])


async def create_token(call: Call) -> d.Token:
    """Create a token of the account."""
    given = call.given
    return _token((await call.rows("CALL fauna.create_token(?, ?, ?)", given.name, given.scope, given.expires_in_s))[0])


async def revoke_token(call: Call) -> d.Empty:
    """Revoke a token."""
    try:
        await call.rows("CALL fauna.revoke_token(?)", call.id)
    except SqlError as problem:
        if problem.errno == error("UNKNOWN_ERROR", "").errno:
            raise HttpError(404, problem) from None
        raise
    return d.Empty()


def _token(row: Cells) -> d.Token:
    token = d.Token(*map(str, row))
    token.created, token.expires = (each.replace(" ", "T") + "Z" for each in (token.created, token.expires))
    return token


# ── monitoring ──


async def metrics(call: Call) -> d.Metrics:
    """Return the metrics of the last hour, oldest first. This requires the PROCESS privilege."""
    deployment = call.services.deployment
    await deployment.must_monitor(call.login.identity, call.request)
    return d.Metrics(INTERVAL_S, [d.Sample(*each) for each in deployment.series.samples()])


async def description(call: Call) -> dict[str, Any]:
    """Return this document."""
    return openapi.document(OPERATIONS, call.services.cookie_name)


OPERATIONS: Final[tuple[Operation, ...]] = (
    Operation("GET", "/api/me", me, d.Me, public=True),
    Operation("POST", "/api/login", log_in, d.Me, d.Credentials, public=True),
    Operation("POST", "/api/logout", log_out, d.Empty),
    Operation("POST", "/api/query", query, d.Page, d.Query, large=True),
    Operation("POST", "/api/batch", batch, d.Page, d.Batch, large=True),
    Operation("POST", "/api/cursors/{id}", fetch, d.Page, d.Fetch),
    Operation("DELETE", "/api/cursors/{id}", close_cursor, d.Empty),
    Operation("POST", "/api/sessions", open_session, d.OpenedSession, d.NewSession, status=201),
    Operation("POST", "/api/sessions/{id}/cancel", cancel, d.Empty),
    Operation("DELETE", "/api/sessions/{id}", close_session, d.Empty),
    Operation("POST", "/api/split", split_script, d.ScriptStatements, d.Script, large=True),
    Operation("POST", "/api/import", uploads.import_file, d.Imported, bytes, d.ImportOptions, large=True),
    Operation("POST", "/api/sample", sample_shop.load, d.SampleShop),
    Operation("GET", "/api/history", history, d.Page, query=d.HistoryOf),
    Operation("POST", "/api/proofs", prove, d.Proof, d.ProofOf),
    Operation("GET", "/api/tokens", tokens, d.Tokens),
    Operation("POST", "/api/tokens", create_token, d.Token, d.NewToken, status=201),
    Operation("DELETE", "/api/tokens/{id}", revoke_token, d.Empty),
    Operation("GET", "/api/metrics", metrics, d.Metrics),
    Operation("GET", "/api/topology", topology.topology, d.Topology),
    Operation("GET", "/api/events", events.stream, None),
    Operation("GET", "/api/openapi.json", description, dict[str, Any], public=True),
)
