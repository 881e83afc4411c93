"""The values that an ALTER TABLE should have kept, for comparison with the copy that follows it.

The copy comes from the primary's rows. Without this comparison it would put a row that was changed there without a binlog entry
into the chain unnoticed. A difference is only reported, so nothing here influences a block.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Final

from fauna.chain.encoding import encode_row
from fauna.cluster_ledger.store import Store
from fauna.cluster_ledger.tables import LedgerTable
from fauna.sqltypes import Row, Stored

_ROWS_AT_ONCE: Final = 1000
_BY_KEY: Final = "FROM fauna_expected WHERE table_id = ?1 AND key = ?2"


def record(store: Store, old: LedgerTable, new: LedgerTable, kept: Sequence[str]) -> None:
    """Remember a digest of each row of `old`. kept: the physical names of the values that stay, which include the key."""
    key_places, names = [kept.index(new.names[at]) for at in new.key], ",".join(kept)
    page = f"SELECT {names}, rowid FROM {old.table.physical} WHERE rowid > ?1 ORDER BY rowid LIMIT {_ROWS_AT_ONCE}"
    last = float("-inf")
    while rows := store.read(page, last):
        for row in rows:
            values = new.table.id, _digest([row[at] for at in key_places]), names, _digest(row[:-1])
            store.write("INSERT OR REPLACE INTO fauna_expected VALUES (?1, ?2, ?3, ?4)", *values)
        last = rows[-1][-1]


def differs(store: Store, form: LedgerTable, row: Row) -> bool:
    """Tell whether the row differs from what is expected under its key."""
    for names, digest in store.read(f"SELECT names, digest {_BY_KEY}", form.table.id, _digest(form.key_in(row))):
        return bool(digest != _digest([row[form.names.index(name)] for name in names.split(",")]))
    return False


def discard(store: Store, form: LedgerTable, row: Row) -> None:
    """Expect nothing more under the row's key."""
    store.write(f"DELETE {_BY_KEY}", form.table.id, _digest(form.key_in(row)))


def forget(store: Store, table_id: int) -> None:
    store.write("DELETE FROM fauna_expected WHERE table_id = ?1", table_id)


def _digest(values: Sequence[Stored]) -> bytes:
    return hashlib.blake2b(encode_row(values), digest_size=16).digest()
