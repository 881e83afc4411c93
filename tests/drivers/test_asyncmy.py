from __future__ import annotations

import asyncio

from tests.drivers.asyncmy_story import tell
from tests.harness import Server


def test_story(database: Server) -> None:
    asyncio.run(tell(database))
