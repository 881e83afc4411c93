"""JSON serialization of the ACL snapshot, which the query nodes of a cluster share.  It includes the password hashes."""

from __future__ import annotations

import json
from typing import Final

from fauna.access.acl import AclSnapshot, Name, StoredAccount
from fauna.access.stored_documents import document_of, dump
from fauna.errors import StartError

_FORMAT: Final = 1


def acl_to_json(acl: AclSnapshot) -> str:
    accounts = [
        [*name, account.plugin, account.authentication_string, json.loads(dump(account.document))]
        for name, account in sorted(acl.accounts.items())
    ]
    roles = {name: json.loads(dump(document)) for name, document in sorted(acl.roles.items())}
    return json.dumps({"format": _FORMAT, "accounts": accounts, "roles": roles}, ensure_ascii=False, separators=(",", ":"))


def acl_from_json(text: str) -> AclSnapshot:
    """Parse an ACL snapshot; raise StartError if a newer version wrote it."""
    saved = json.loads(text)
    if saved["format"] > _FORMAT:
        raise StartError("The cluster's accounts were written by a newer version", "upgrade this query node")
    accounts = {
        Name(user, host): StoredAccount(user, host, plugin, stored, document_of(document))
        for user, host, plugin, stored, document in saved["accounts"]
    }
    return AclSnapshot(accounts, {name: document_of(document) for name, document in saved["roles"].items()})
