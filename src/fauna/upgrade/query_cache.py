"""A query node's directory of an earlier release. The node overwrites its accounts and drops its databases."""

from __future__ import annotations

import asyncio
from collections.abc import Collection

from fauna.catalog.schema import is_reserved
from fauna.directories.roles import is_cache, mark_cache, standalone_refusal
from fauna.parser.deparse import quote_name
from fauna.result import LocalInfile
from fauna.router.metadata.accounts import GroupAccounts
from fauna.router.metadata.connection import ControlConnection
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session


async def claim_existing(instance: Instance, control: ControlConnection, accounts: GroupAccounts) -> None:
    """Mark the unmarked cache of an earlier release; raise StartError for a directory with anything that the cluster lacks."""
    path = instance.storage.directory.path
    if is_cache(path):
        return
    databases = {name or "" for (name,) in await control.ask("SHOW DATABASES")}
    own = await asyncio.to_thread(_own_content, instance, databases, await accounts.stored_names())
    if own:
        raise standalone_refusal(path, "query node", f" with {own}")
    mark_cache(path)


def _own_content(instance: Instance, databases: Collection[str], accounts: Collection[tuple[str, str]]) -> str:
    """Describe something that exists only in the instance; return "" if there is nothing."""
    catalog = instance.storage.catalog
    for name in catalog.databases:
        if not is_reserved(name) and name not in databases:
            return f"the database {quote_name(name)}"
    session = Session(instance, ClientInfo(0, "root", "localhost", None))
    try:
        for table in catalog.tables():
            name = f"{quote_name(table.schema)}.{quote_name(table.name)}"
            if not is_reserved(table.schema) and _has_rows(session, name):
                return f"rows in {name}"
    finally:
        session.close()
    own = [(user, host) for user, host in instance.accounts.names if user != "root" and (user, host) not in accounts]
    return f"the account '{own[0][0]}'@'{own[0][1]}'" if own else ""


def _has_rows(session: Session, table: str) -> bool:
    result = session.execute(f"SELECT 1 FROM {table} LIMIT 1", inline=False)
    assert not isinstance(result, LocalInfile)
    return bool(list(result.rows))


def drop_local_copies(instance: Instance) -> None:
    """Drop the empty tables that the previous release kept in the node's own database, and stop measuring tables there."""
    instance.statistics.close()
    session = Session(instance, ClientInfo(0, "root", "localhost", None))
    try:
        session.execute("SET foreign_key_checks = 0", inline=False)
        for name in [name for name in instance.storage.catalog.databases if not is_reserved(name)]:
            session.execute(f"DROP DATABASE {quote_name(name)}", inline=False)
    finally:
        session.close()
