"""FaunaDB: a MySQL-compatible SQL database in one Python package.

    from fauna import database                # the SDK, for a server or an embedded database
    from fauna import aio                     # the SDK for asyncio
    import fauna; fauna.connect(path="./d")   # the PEP 249 interface
    fauna.verify_proof("proof.json", "checkpoint.json")   # needs no server

The public names are those in `__all__`; everything else is internal. They are imported on first use, so that `import
fauna.errors` stays light.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any, Final

__all__ = [
    "BINARY",
    "DATETIME",
    "NUMBER",
    "ROWID",
    "STRING",
    "StreamCursor",
    "Binary",
    "Connection",
    "Cursor",
    "DataError",
    "DatabaseError",
    "Date",
    "DateFromTicks",
    "Error",
    "IntegrityError",
    "InterfaceError",
    "InternalError",
    "NotSupportedError",
    "OperationalError",
    "ProgrammingError",
    "ProofError",
    "Time",
    "TimeFromTicks",
    "Timestamp",
    "TimestampFromTicks",
    "VerifiedProof",
    "Warning",
    "__version__",
    "aio",
    "apilevel",
    "connect",
    "database",
    "paramstyle",
    "retry",
    "threadsafety",
    "verify_consistency",
    "verify_proof",
]

if TYPE_CHECKING:
    from fauna import aio, database
    from fauna.chain.consistency import verify_consistency
    from fauna.chain.document import ProofError
    from fauna.chain.proof import VerifiedProof, verify_proof
    from fauna.client.dbapi import (
        BINARY,
        DATETIME,
        NUMBER,
        ROWID,
        STRING,
        Binary,
        Connection,
        Cursor,
        Date,
        DateFromTicks,
        Time,
        TimeFromTicks,
        Timestamp,
        TimestampFromTicks,
        apilevel,
        connect,
        paramstyle,
        threadsafety,
    )
    from fauna.client.retries import retry
    from fauna.client.stream_cursor import StreamCursor
    from fauna.link.exceptions import (
        DatabaseError,
        DataError,
        Error,
        IntegrityError,
        InterfaceError,
        InternalError,
        NotSupportedError,
        OperationalError,
        ProgrammingError,
        Warning,
    )
    from fauna.settings import VERSION as __version__

_EXCEPTIONS: Final = "fauna.link.exceptions"
_DBAPI: Final = "fauna.client.dbapi"
_ELSEWHERE: Final = {
    "StreamCursor": "fauna.client.stream_cursor",
    "retry": "fauna.client.retries",
    "ProofError": "fauna.chain.document",
    "VerifiedProof": "fauna.chain.proof",
    "verify_consistency": "fauna.chain.consistency",
    "verify_proof": "fauna.chain.proof",
}


def __getattr__(name: str) -> Any:
    if name in ("aio", "database", "errors", "settings"):
        return importlib.import_module(f"fauna.{name}")
    if name not in __all__:
        raise AttributeError(f"module 'fauna' has no attribute {name!r}")
    if name == "__version__":
        return importlib.import_module("fauna.settings").VERSION
    is_exception = name.endswith("Error") or name == "Warning"
    module = _ELSEWHERE.get(name) or (_EXCEPTIONS if is_exception else _DBAPI)
    value = getattr(importlib.import_module(module), name)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
