"""CALL fauna.origin: the last checkpoint of the database that was moved into a cluster.

It is the comment of the database `fauna` in the catalog, which the chain of every shard seals.
"""

from __future__ import annotations

from hashlib import sha256
from typing import TYPE_CHECKING, Final

from fauna.access.privileges import RequiredPrivilege
from fauna.chain import checkpoint
from fauna.chain.document import ProofError
from fauna.clock import shown
from fauna.errors import SqlError, error, unsupported
from fauna.result import Result
from fauna.session.cluster_ddl import run_on_cluster
from fauna.session.privileges.check import must_hold
from fauna.sql.fauna_schema import SCHEMA
from fauna.sqltypes import ResultColumn, datetime_type, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_COLUMNS: Final = (
    ResultColumn("database_id", varchar(64), False),
    ResultColumn("made_at", datetime_type(6), False),  # UTC
    ResultColumn("key_id", varchar(16), False),
    ResultColumn("sha256", varchar(64), False),  # of the signed bytes
)


def origin(session: State, given: str | None) -> Result:
    """Run origin([checkpoint]): record the checkpoint if one is given, and return the recorded one."""
    if given is not None:
        _record(session, given)
    found = session.storage.catalog.database(SCHEMA)
    rows = [tuple(found.comment.split(","))] if found is not None and found.comment else []
    return Result(_COLUMNS, iter(rows), status=session.status, ready=True)


def _record(session: State, text: str) -> None:
    must_hold(session, (RequiredPrivilege("SUPER"),))
    cluster = session.instance.cluster
    if cluster is None:
        raise unsupported("recording an origin on a standalone server")
    session.must_be_writable()
    session.transactions.must_be_outermost()
    if session.transactions.explicit:
        raise SqlError(1179, "25000", "fauna.origin cannot record a checkpoint in a transaction; commit or roll back first")
    try:
        signed = checkpoint.parse(text)
        signed.verify()
    except ProofError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    if not signed.database.isalnum():
        raise error("WRONG_ARGUMENTS", "fauna.origin")
    comment = ",".join([signed.database, shown(signed.made_us), signed.key_id, sha256(signed.signed_bytes()).hexdigest()])
    run_on_cluster(session, f"ALTER DATABASE {SCHEMA} COMMENT '{comment}'")
