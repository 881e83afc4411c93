"""The ports of a server."""

import asyncio
from contextlib import closing

import pytest
import uvloop

from fauna.errors import StartError
from fauna.scheduler.ports import Port


def test_of_two_servers_that_start_together_only_one_listens():
    async def start_both():
        with closing(Port("127.0.0.1", 0)) as first, closing(Port("127.0.0.1", first.number)) as second:
            await first.listen(asyncio.Protocol, 1)
            with pytest.raises(StartError, match="Address already in use"):
                await second.listen(asyncio.Protocol, 1)

    uvloop.run(start_both())
