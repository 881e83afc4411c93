"""Registration of SQL functions whose common case may run in C; see native/scalars.h."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import apsw

from fauna import native
from fauna.shard.work_meter import WorkMeter


def register_scalar(
    connection: apsw.Connection, name: str, function: Callable[..., Any], arguments: int = -1, *, deterministic: bool = True,
    synonym_of: str = "", meter: WorkMeter | None = None, lookup: Callable[..., Any] | None = None,
) -> None:  # fmt: skip
    """Register a function.  If C has one of that name, `function` gets only the calls that C declines.

    meter   counts the large arguments that C handles
    lookup  supplies C with time zone offsets or compiled patterns
    """
    library, implementation = native.library(connection), synonym_of or name
    if implementation in library.SCALARS:
        library.register_scalar(connection, name, implementation, arguments, deterministic, function, meter, lookup)
    else:
        connection.create_scalar_function(name, function, arguments, deterministic=deterministic)
