"""The routes of the console: its files and the API. Both are loaded at the first request, to keep an idle server small."""

from __future__ import annotations

import asyncio
import importlib
from collections.abc import Callable
from typing import TYPE_CHECKING

from fauna.web.change_stream import Channel
from fauna.web.messages import Request, Response

if TYPE_CHECKING:
    from fauna.web.api.app import Api
    from fauna.web.static_files import StaticFiles


class ConsoleRoutes:
    """The handler of every path that has no other route. `make_api` is called once, on the event loop."""

    def __init__(self, make_api: Callable[[], Api]) -> None:
        self._make_api = make_api
        self._api: Api | None = None
        self._files: StaticFiles | None = None

    async def answer(self, request: Request, channel: Channel) -> Response | None:
        if request.path.startswith("/api/"):
            return await (await self._loaded_api()).answer(request, channel)
        if self._files is None:
            from fauna.web.static_files import StaticFiles

            self._files = StaticFiles()
        return await self._files.answer(request)

    async def admit(self, request: Request) -> bool:
        """Return whether a long body may follow."""
        return request.path.startswith("/api/") and await (await self._loaded_api()).admit(request)

    async def _loaded_api(self) -> Api:
        if self._api is None:
            await asyncio.to_thread(importlib.import_module, "fauna.web.api.app")
        if self._api is None:
            self._api = self._make_api()
        return self._api

    async def close(self) -> None:
        if self._api is not None:
            await self._api.close()
