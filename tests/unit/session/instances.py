"""In-process instances with several shards, and sessions on them."""

from __future__ import annotations

from itertools import count
from pathlib import Path

from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.unit.session.running import ask

SHARDS = 4
_NUMBERS = count(1)


def opened(path: Path, shards: int = 0) -> Instance:
    return Instance.open(path, Settings(data=path, shards=shards))


def connect(node: Instance, database: str | None = None) -> Session:
    return Session(node, ClientInfo(next(_NUMBERS), "root", "localhost", database, False, False, True, 45, {}))


def reshard(session: Session, call: str, *, wait: bool = True) -> None:
    ask(session, f"CALL fauna.{call}")
    mover = session.instance.mover
    if wait:
        assert mover.wait(60)
        assert mover.progress().state == "done", mover.progress()
