"""The copy of a ledger's file, with which a backup's history begins."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator
from compression import zstd
from typing import Any

from fauna.backup.errors import BackupError
from fauna.cluster.chain.requests import LedgerConnection


def ledger_file(ledger: LedgerConnection, working: Callable[[], None]) -> Iterator[bytes]:
    """Yield the content of a ledger's file. `working` is called while the ledger prepares it, and may raise."""
    digest, expected = hashlib.sha256(), ""
    while not expected:
        _, _, packed, expected = ledger.exchange({"call": "file_part", "arguments": []}, working)["result"]
        if packed:
            digest.update(data := zstd.decompress(packed))
            yield data
    if digest.hexdigest() != expected:
        raise BackupError("the copy of the ledger is damaged")


def chain_of(ledger: LedgerConnection) -> tuple[str, str]:
    """Return the start of a ledger's chain and the position that it has sealed; raise BackupError if it is not following."""
    status: dict[str, Any] = ledger.call("status")
    if status["problem"] or not status.get("height"):
        raise BackupError(status["problem"] or "the ledger has no blocks yet")
    return status["start"], status["position"]
