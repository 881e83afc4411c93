"""Events on a cluster: every query node schedules them, and the first one to record a run's time carries it out."""

from __future__ import annotations

import secrets
from typing import Final

from fauna.catalog.events import Event
from fauna.catalog.literals import quote_text
from fauna.catalog.mariadb import SHARED
from fauna.errors import error
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata.catalog_cache import CatalogCache
from fauna.router.metadata.intents import Ask

_RUNS: Final = f"{SHARED}.event_runs"
_RANDOM_BITS: Final = 31  # of a token, below the event's series
_IS_LATER: Final = f"due < VALUES(due) OR token >> {_RANDOM_BITS} < VALUES(token) >> {_RANDOM_BITS}"
_IS_RESCHEDULED: Final = "due <> VALUES(due) AND altered < VALUES(altered)"


def claim_run(cache: CatalogCache, ask: Ask, event: Event, due: str) -> bool:
    """Tell whether this node is to run the event for that time.  A run whose node then dies is not repeated."""
    cache.refresh()
    if cache.loaded.catalog.event(event.schema, event.name) != event:
        return False
    token = event.series << _RANDOM_BITS | secrets.randbits(_RANDOM_BITS)
    is_new = f"{_IS_LATER} OR {_IS_RESCHEDULED}" if event.execute_at else _IS_LATER  # only a one-time event runs late
    values = ", ".join([quote_text(each) for each in (event.schema, event.name.lower(), event.altered, due)])
    try:
        [[winner]] = ask(
            f"INSERT INTO {_RUNS} VALUES ({values}, {token}) ON DUPLICATE KEY UPDATE token = IF({is_new}, {token}, token), "
            f"due = IF(token = {token}, VALUES(due), due), altered = IF(token = {token}, VALUES(altered), altered) "
            "RETURNING token"
        )
    except BackendClosed as problem:
        raise error("NO_PRIMARY", problem) from None
    return winner == str(token)
