"""The console's built files. They need no login, because they hold no data."""

from __future__ import annotations

import asyncio
import base64
import gzip
import hashlib
import re
import secrets
from pathlib import Path
from typing import Final, NamedTuple

from fauna.errors import error
from fauna.web.messages import HttpError, Request, Response

DIRECTORY: Final = Path(__file__).parent / "console"
_NONCE: Final = b"__CSP_NONCE__"
_TYPES: Final = {
    ".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
    ".txt": "text/plain; charset=utf-8", ".json": "application/json", ".svg": "image/svg+xml", ".woff2": "font/woff2",
    ".png": "image/png", ".ico": "image/x-icon",
}  # fmt: skip
_COMPRESSED: Final = (".woff2", ".png")
_CLOSED: Final = "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
_CONSOLE: Final = (
    f"{_CLOSED}; script-src 'self'; style-src 'self'{{}}; img-src 'self' data:; font-src 'self' data:; connect-src 'self'"
)
_INLINE: Final = re.compile(rb"<(script|style)\b[^>]*>(.*?)</\1>", re.DOTALL)


class _File(NamedTuple):
    content: bytes
    compressed: bytes | None
    tag: str
    policy: str


class StaticFiles:
    """The files of a directory. Only those that exist at the start are served, so a path cannot leave it."""

    def __init__(self, directory: Path = DIRECTORY) -> None:
        found = [each for each in directory.rglob("*") if each.suffix in _TYPES and each.is_file()]
        self._paths = {f"/{each.relative_to(directory).as_posix()}": each for each in found}
        self._loaded: dict[Path, _File] = {}

    async def answer(self, request: Request) -> Response:
        name = "/index.html" if request.path == "/" else request.path
        path = self._paths.get(name)
        if path is None:
            raise HttpError(404, error("UNKNOWN_ERROR", "no such endpoint"))
        if request.method not in ("GET", "HEAD"):
            raise HttpError(405, error("UNKNOWN_ERROR", "method not allowed; use GET, HEAD"), ("Allow", "GET, HEAD"))
        if path not in self._loaded:
            self._loaded[path] = await asyncio.to_thread(_load, path, name)
        file, content_type = self._loaded[path], _TYPES[path.suffix]
        common = (("Referrer-Policy", "no-referrer"), ("Cross-Origin-Opener-Policy", "same-origin"))
        if name == "/index.html" and _NONCE in file.content:
            nonce = secrets.token_urlsafe(16)
            policy = ("Content-Security-Policy", _CONSOLE.format(f" 'nonce-{nonce}'"))
            return Response(200, file.content.replace(_NONCE, nonce.encode()), content_type, (policy, *common))
        caching = "public, max-age=31536000, immutable" if name.startswith("/assets/") else "no-cache"
        headers = (
            ("Content-Security-Policy", file.policy), *common, ("Cache-Control", caching), ("ETag", file.tag),
            ("Vary", "Accept-Encoding"),
        )  # fmt: skip
        if file.tag in request.headers.get("if-none-match", ""):
            return Response(304, b"", content_type, headers)
        if file.compressed is not None and re.search(
            r"\bgzip\b(?!\s*;\s*q=0(?![.\d]*[1-9]))", request.headers.get("accept-encoding", "")
        ):
            return Response(200, file.compressed, content_type, (*headers, ("Content-Encoding", "gzip")))
        return Response(200, file.content, content_type, headers)


def _load(path: Path, name: str) -> _File:
    content = path.read_bytes()
    compressed = None if path.suffix in _COMPRESSED else gzip.compress(content, 4, mtime=0)
    policy = _CONSOLE.format("") if name == "/index.html" or path.suffix != ".html" else _standalone_policy(content)
    return _File(content, compressed, f'W/"{hashlib.sha256(content).hexdigest()[:20]}"', policy)


def _standalone_policy(page: bytes) -> str:
    """Return the policy of a page that may run its own inline scripts and styles, and load nothing."""
    hashes: dict[bytes, list[str]] = {b"script": [], b"style": []}
    for element, text in _INLINE.findall(page):
        hashes[element].append(f"'sha256-{base64.b64encode(hashlib.sha256(text).digest()).decode()}'")
    allowed = "".join(f"; {element.decode()}-src {' '.join(found)}" for element, found in hashes.items() if found)
    return f"{_CLOSED}; img-src data:; font-src data:{allowed}"
