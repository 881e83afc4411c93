"""The routes of the console: its files and the API. Both are loaded at the first request, to keep an idle server small."""

from __future__ import annotations

import asyncio
import importlib
from collections.abc import Callable
from typing import TYPE_CHECKING

from starlette.types import ASGIApp, Receive, Scope, Send

from fauna.web.static_files import console_files

if TYPE_CHECKING:
    from fauna.web.api.app import Api


class ConsoleRoutes:
    """The ASGI application of every path that has no other route. `make_api` is called once, on the event loop."""

    def __init__(self, make_api: Callable[[], Api]) -> None:
        self._make_api = make_api
        self._api: Api | None = None
        self._files: ASGIApp | None = None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if not scope["path"].startswith("/api/"):
            self._files = self._files or await asyncio.to_thread(console_files)
            return await self._files(scope, receive, send)
        if self._api is None:
            await asyncio.to_thread(importlib.import_module, "fauna.web.api.app")
        self._api = self._api or self._make_api()
        await self._api.router(scope, receive, send)

    async def close(self) -> None:
        if self._api is not None:
            await self._api.close()
