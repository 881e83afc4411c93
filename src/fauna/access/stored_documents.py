"""Storage of account and role properties other than passwords, as `catalog_entries` rows of kind 'account' or 'role'.

A row's schema is the user or role, and its name is the host.  An account has a row if it differs from the initial 'root'.
Each row has a newer format number than the catalog, so a release without privilege checks refuses the database instead of
allowing everything.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any, Final

from fauna.access.acl import DEFAULT_ROOT_DOCUMENT, AclSnapshot, ApiToken, Document, Name
from fauna.access.privilege_names import EVERYTHING
from fauna.access.privileges import GRANT_OPTION, Grants, Privileges
from fauna.catalog.schema import ScriptLine
from fauna.catalog.sqlite.store import ACCOUNT, ROLE
from fauna.errors import StartError

FORMAT: Final = 2
STORED_IN: Final = frozenset({"accounts", "catalog_entries"})
"""The tables that hold all account data."""
LOAD: Final = f"SELECT kind, schema, name, definition FROM catalog_entries WHERE kind IN ('{ACCOUNT}', '{ROLE}')"
_ALL: Final = ["ALL PRIVILEGES", GRANT_OPTION]
"""The stored form of all privileges, which includes those that a later version adds."""
_SAVE: Final = "INSERT OR REPLACE INTO catalog_entries(kind, schema, name, definition) VALUES (?1, ?2, ?3, ?4)"
_DELETE: Final = "DELETE FROM catalog_entries WHERE kind = ?1 AND schema = ?2 AND name = ?3"


def differences(before: AclSnapshot, after: AclSnapshot) -> list[ScriptLine]:
    """Return the statements that update the stored documents to those of `after`."""
    old, new = _kept(before), _kept(after)
    gone = [(_DELETE, key) for key in old if key not in new]
    return gone + [(_SAVE, (*key, dump(document))) for key, document in new.items() if old.get(key) != document]


def _kept(acl: AclSnapshot) -> dict[tuple[str, str, str], Document]:
    accounts = {
        (ACCOUNT, *name): each.document
        for name, each in acl.accounts.items()
        if name.user != "root" or each.document != DEFAULT_ROOT_DOCUMENT
    }
    return accounts | {(ROLE, name, ""): document for name, document in acl.roles.items()}


def load(rows: Iterable[tuple[str, str, str, str]]) -> tuple[dict[Name, Document], dict[str, Document]]:
    """Return the documents of the accounts and of the roles, from the rows of LOAD."""
    accounts: dict[Name, Document] = {}
    roles: dict[str, Document] = {}
    for kind, user, host, definition in rows:
        saved = json.loads(definition)
        if saved["format"] > FORMAT:
            raise StartError(f"The account or role {user} was written by a newer version", "start the server with that version")
        if kind == ROLE:
            roles[user] = document_of(saved)
        else:
            accounts[Name(user, host)] = document_of(saved)
    return accounts, roles


def dump(document: Document) -> str:
    """Serialize a document as JSON; `document_of` reads it."""
    grants = document.grants
    saved: dict[str, Any] = {
        "format": FORMAT,
        "server": sorted(grants.server if grants.server < EVERYTHING else {*_ALL}),
        "databases": _lists({(database,): names for database, names in grants.databases.items()}),
        "tables": _lists(grants.tables),
        "columns": _lists(grants.columns),
        "routines": _lists(grants.routines),
        "roles": document.roles,
        "default_role": document.default_role,
        "options": document.options,
        "previous": document.previous,
        "proxies": [[*name, may_grant] for name, may_grant in document.proxies.items()],
        "retained": document.retained,
        "until_flush": document.until_flush,
        "tokens": document.tokens,
    }
    return json.dumps({key: value for key, value in saved.items() if value}, ensure_ascii=False, separators=(",", ":"))


def _lists(granted: Mapping[Any, Privileges]) -> list[list[Any]]:
    """Return the grants as lists of the form [database, …, [privilege, …]]."""
    return [[*key, sorted(names)] for key, names in granted.items()]


def document_of(saved: dict[str, Any]) -> Document:
    grants = Grants(
        EVERYTHING if saved.get("server") == _ALL else frozenset(saved.get("server", ())),
        {database: frozenset(names) for database, names in saved.get("databases", ())},
        {(database, table): frozenset(names) for database, table, names in saved.get("tables", ())},
        {(database, table, column): frozenset(names) for database, table, column, names in saved.get("columns", ())},
        {(database, routine, name): frozenset(names) for database, routine, name, names in saved.get("routines", ())},
    )
    previous = tuple([(int(chosen_s), str(stored)) for chosen_s, stored in saved.get("previous", ())])
    proxies = {Name(user, host): bool(may_grant) for user, host, may_grant in saved.get("proxies", ())}
    return Document(
        grants, saved.get("roles", {}), saved.get("default_role", ""), saved.get("options", {}), previous, proxies,
        saved.get("retained", ""), saved.get("until_flush", False), tuple([ApiToken(*each) for each in saved.get("tokens", ())]),
    )  # fmt: skip
