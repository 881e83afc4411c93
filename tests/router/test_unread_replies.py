"""A backend connection with an abandoned reply is closed, so that the next statement cannot receive that reply."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any

import pytest

from fauna.router.backend.connection import CLIENT_DEPRECATE_EOF
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import rows_of
from fauna.router.backend.session import READ, BackendSession
from fauna.router.metadata.connection import ControlConnection
from tests.router.cluster import Cluster
from tests.router.fixed_primary import FixedPrimary


async def give_up(work: Coroutine[Any, Any, object]) -> None:
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(work, 0.05)


def test_after_a_timeout(group: Cluster) -> None:
    async def check() -> None:
        pool = Pool(FixedPrimary(group), "test", None, 4, 10)
        control, session = ControlConnection(pool), BackendSession(pool, CLIENT_DEPRECATE_EOF)
        await control.ask("DO 0")
        await give_up(control.ask("SELECT 'late', SLEEP(1)"))
        assert await control.ask("SELECT 'mine'") == [("mine",)]
        await session.whole(b"\x03DO 0", READ)
        backend = session.backend
        await give_up(session.whole(b"\x03SELECT SLEEP(1)", READ))
        assert session.ended and backend is not None and not backend.open
        control.close()
        await pool.close()

    asyncio.run(check())


def test_a_connection_is_not_handed_on_before_it_is_reset(group: Cluster) -> None:
    async def check() -> None:
        pool = Pool(FixedPrimary(group), "test", None, 4, 10)
        first, second = BackendSession(pool, CLIENT_DEPRECATE_EOF), BackendSession(pool, CLIENT_DEPRECATE_EOF)
        await first.whole(b"\x03DO 0", READ)
        asking = asyncio.create_task(second.whole(b"\x03SELECT 'mine'", READ))
        await asyncio.sleep(0)  # it has asked the pool, which has not yet looked
        first.end()
        assert rows_of(await asyncio.wait_for(asking, 20), True) == [("mine",)]
        await pool.close()

    asyncio.run(check())


def test_a_connection_that_its_session_has_closed_is_not_taken(group: Cluster) -> None:
    async def check() -> None:
        pool = Pool(FixedPrimary(group), "test", None, 1, 10)
        first, second = BackendSession(pool, CLIENT_DEPRECATE_EOF), BackendSession(pool, CLIENT_DEPRECATE_EOF)
        await first.whole(b"\x03DO 0", READ)
        asking = asyncio.create_task(second.whole(b"\x03SELECT 'mine'", READ))
        await asyncio.sleep(0)  # the pool looks before the transport reports the loss
        first.abandon()
        assert rows_of(await asyncio.wait_for(asking, 20), True) == [("mine",)]
        await pool.close()

    asyncio.run(check())
