"""An idempotent statement on the control connection survives the loss of its reply."""

import asyncio

import pytest

from fauna.errors import SqlError
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata.connection import ControlConnection


class LosingReplies(ControlConnection):
    def __init__(self, losses):
        super().__init__(None)
        self.losses = losses

    async def ask(self, statement):
        if self.losses:
            self.losses -= 1
            raise BackendClosed("the data node has closed the connection")
        return [("1",)]


async def ask_after(losses):
    return await asyncio.to_thread(LosingReplies(losses).ask_idempotent, "SELECT 1")


def test_a_lost_reply_repeats_the_statement():
    assert asyncio.run(ask_after(1)) == [("1",)]


def test_a_second_loss_is_an_error_for_the_client():
    with pytest.raises(SqlError) as refused:
        asyncio.run(ask_after(2))
    assert refused.value.errno == 1429
