"""A query node's cache of the cluster's accounts."""

import asyncio
import threading

from fauna.access.acl import AclSnapshot
from fauna.access.acl_json import acl_to_json
from fauna.router.metadata.accounts import GroupAccounts


class Primary:
    async def ask(self, text):
        return [("7", acl_to_json(AclSnapshot({}, {})))]


class SlowAccounts:
    """Local accounts whose commit waits for `synced`."""

    def __init__(self):
        self.acl = None
        self.committing, self.synced = threading.Event(), threading.Event()

    def keep(self, changed):
        after = changed(self.acl)
        self.committing.set()
        self.synced.wait()
        self.acl = after


def test_a_reload_waits_for_accounts_that_the_poller_is_still_storing():
    async def run():
        local = SlowAccounts()
        accounts = GroupAccounts(Primary(), local)
        poll = asyncio.create_task(accounts.take(7))
        await asyncio.to_thread(local.committing.wait)
        asyncio.get_running_loop().call_soon(local.synced.set)
        await accounts.reload()
        in_effect = local.acl
        await poll
        return in_effect

    assert asyncio.run(run()) is not None
