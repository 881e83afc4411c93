"""Stories of several accounts on an embedded database.

A line is `account: statement`, or a statement of root.  It must succeed, unless `=>` follows it with an error number or the
rows.  `ann2` is a second session of `ann`.  ann and bob hold ALL on `d`, w on `ww`; u holds nothing.
"""

from __future__ import annotations

import ast
import re
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from fauna.access.acl import Name
from fauna.errors import SqlError
from fauna.result import Result
from fauna.scheduler.blocking_calls import BlockingCalls
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings

Rows = list[tuple[Any, ...]]
START = """
CREATE DATABASE d
CREATE DATABASE ww
USE d
CREATE USER ann, bob, w, u
GRANT ALL ON d.* TO ann, bob
GRANT ALL ON ww.* TO w
"""
OWNED = """
CREATE TABLE o (id INT PRIMARY KEY, owner VARCHAR(40), s VARCHAR(50), n INT, KEY (n))
INSERT INTO o VALUES (1, 'ann@%', 'a', 10), (2, 'bob@%', 'BOB', 4242)
CREATE POLICY t ON o USING (owner = CURRENT_USER())
ALTER TABLE o ENABLE ROW LEVEL SECURITY
"""
_LINE = re.compile(r"(?:(\w+): )?(.*?)(?: +=> (.*))?")


class Story:
    def __init__(self, path: Path, shards: int) -> None:
        self.instance = Instance.open(
            path, Settings(data=path, shards=shards, master_key="m" * 32, argon2_memory=8192, argon2_passes=1)
        )
        self.instance.accounts.set_password("root", "%", "secret")
        self._sessions: dict[str, Session] = {}
        self.tell(START)

    def session(self, name: str) -> Session:
        if name not in self._sessions:
            user = name.rstrip("0123456789")
            client = ClientInfo(len(self._sessions) + 1, user, "localhost", None, account=Name(user, "%"))
            self._sessions[name] = Session(self.instance, client)
            if user in ("ann", "bob"):
                self._sessions[name].use("d")
        return self._sessions[name]

    def rows(self, name: str, text: str) -> Rows:
        """Run a statement as a client's text, through the plan cache; return the rows of all its results."""
        calls, found = BlockingCalls(), []
        result = calls.result(partial(self.session(name).execute, text, inline=False))
        while isinstance(result, Result):
            found += list(result.rows)
            result = calls.result(partial(result.then, inline=False)) if result.then is not None else None
        return found

    def answer(self, name: str, text: str) -> Rows | SqlError:
        try:
            return self.rows(name, text)
        except SqlError as problem:
            return problem

    def tell(self, lines: str) -> None:
        for line in filter(None, map(str.strip, lines.splitlines())):
            match = _LINE.fullmatch(line)
            assert match is not None
            got = self.answer(match[1] or "root", match[2])
            if match[3] is None:
                assert not isinstance(got, SqlError), f"{line}: {got}"
            else:
                assert (got.errno if isinstance(got, SqlError) else got) == ast.literal_eval(match[3]), f"{line}: {got}"


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)
