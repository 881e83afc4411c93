"""The console's built files. They need no login, because they hold no data."""

from __future__ import annotations

import base64
import hashlib
import re
import secrets
from pathlib import Path
from typing import Final

from starlette.middleware.gzip import GZipMiddleware
from starlette.responses import Response
from starlette.staticfiles import StaticFiles
from starlette.types import ASGIApp, Scope

from fauna.web.messages import response

DIRECTORY: Final = Path(__file__).parent / "console"
_NONCE: Final = b"__CSP_NONCE__"
_CLOSED: Final = "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
_CONSOLE: Final = (
    f"{_CLOSED}; script-src 'self'; style-src 'self'{{}}; img-src 'self' data:; font-src 'self' data:; connect-src 'self'"
)
_INLINE: Final = re.compile(rb"<(script|style)\b[^>]*>(.*?)</\1>", re.DOTALL)


def console_files() -> ASGIApp:
    """Return the application that serves the files. It compresses them in threads, to keep the event loop free."""
    return GZipMiddleware(_Files(), compresslevel=4, thread_minimum_size=0)


class _Files(StaticFiles):
    def __init__(self) -> None:
        super().__init__(directory=DIRECTORY)
        self._index = (DIRECTORY / "index.html").read_bytes()
        self._policies = {"verify.html": _standalone_policy((DIRECTORY / "verify.html").read_bytes())}

    async def get_response(self, path: str, scope: Scope) -> Response:
        if path in (".", "index.html"):
            await super().get_response("index.html", scope)  # checks the method
            nonce = secrets.token_urlsafe(16)
            found = response(200, self._index.replace(_NONCE, nonce.encode()), "text/html")
            policy = _CONSOLE.format(f" 'nonce-{nonce}'")
        else:
            found = await super().get_response(path, scope)
            found.headers["Cache-Control"] = "public, max-age=31536000, immutable" if path.startswith("assets/") else "no-cache"
            policy = self._policies.get(path, _CONSOLE.format(""))
        found.headers.update(
            {"Content-Security-Policy": policy, "Referrer-Policy": "no-referrer", "Cross-Origin-Opener-Policy": "same-origin"}
        )
        return found


def _standalone_policy(page: bytes) -> str:
    """Return the policy of a page that may run its own inline scripts and styles, and load nothing."""
    hashes: dict[bytes, list[str]] = {b"script": [], b"style": []}
    for element, text in _INLINE.findall(page):
        hashes[element].append(f"'sha256-{base64.b64encode(hashlib.sha256(text).digest()).decode()}'")
    allowed = "".join(f"; {element.decode()}-src {' '.join(found)}" for element, found in hashes.items() if found)
    return f"{_CLOSED}; img-src data:; font-src data:{allowed}"
