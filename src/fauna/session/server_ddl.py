"""DDL that the server issues itself, and which may change its own database `fauna`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NoReturn

from fauna.catalog.retention import FOREVER, INHERITED, SERVER, retention_of, server_retention
from fauna.ddl.plan_ddl import plan_ddl
from fauna.errors import SqlError, StartError
from fauna.parser import parse
from fauna.shard.shard import Isolation, TransactionOptions, waited

if TYPE_CHECKING:
    from fauna.catalog.schema import Catalog
    from fauna.ddl.planned import DdlContext
    from fauna.txn.storage import Storage

LOCK_WAIT_S: Final = 50.0


def run_locally(storage: Storage, text: str, wait_s: float = LOCK_WAIT_S) -> None:
    """Run a statement in a transaction of its own. Raise error 1205 if writers block it for `wait_s`."""
    from fauna.session.ddl.on_shards import run_on_shards

    transaction = storage.engine.begin_exclusive(TransactionOptions(Isolation.READ_COMMITTED, lock_wait_timeout_s=wait_s))

    def define() -> None:
        transaction.lock()
        plan = plan_ddl(parse(text), storage.catalog, server_context())
        transaction.published = lambda: storage.publish(plan.catalog)
        run_on_shards(storage, transaction, plan, range(len(storage.shards)))

    try:
        waited(define)
        transaction.commit().wait()
    except BaseException:
        transaction.rollback()
        raise


def retention_ddl(catalog: Catalog, retention: str) -> str | None:
    """Return the statement that stores a normalized `history_retention`, unless that is the stored one."""
    if (retention or FOREVER) == server_retention(catalog):
        return None
    verb = "ALTER" if catalog.database(SERVER) is not None or catalog.on_cluster else "CREATE"
    return f"{verb} DATABASE {SERVER} SYSTEM_VERSIONING_RETENTION = '{INHERITED if retention == FOREVER else retention}'"


def configured_ddl(catalog: Catalog, setting: str) -> str | None:
    """Do `retention_ddl` for the setting `history_retention`, which may be empty. Raise StartError if it is no period."""
    try:
        return retention_ddl(catalog, retention_of(setting)) if setting else None
    except SqlError:
        raise StartError(f"history_retention cannot be '{setting}'", "give a period such as '90 days', or 'forever'") from None


def server_context() -> DdlContext:
    """Return a planning context for DDL without expressions."""
    from fauna.ddl.planned import DdlContext

    def unasked(*arguments: object) -> NoReturn:
        raise AssertionError("the definition has no expressions")

    return DdlContext(None, unasked, unasked, unasked, unasked, unasked, unasked, of_server=True)
