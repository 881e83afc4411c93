"""A loopback relay in front of the S3 server, which counts what is uploaded and can fail requests."""

from __future__ import annotations

import http.client
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Literal

Fault = Literal["", "drop request", "drop reply", "ignore conditions"]


class Relay(ThreadingHTTPServer):
    """A running relay. `fault` is asked about each request, with its method and path."""

    def __init__(self, upstream: int) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.upstream = upstream
        self.fault: Callable[[str, str], Fault] = lambda method, path: ""
        self.requests: list[tuple[str, str, int]] = []  # with the length of the body
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: Relay

    def relay(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.command, self.path, len(body)))
        fault = self.server.fault(self.command, self.path)
        if fault == "drop request":
            return
        if fault == "ignore conditions" and self.command == "PUT":
            self.send_response(200)
            self.send_header("ETag", '"1"')
            self.end_headers()
            return
        connection = http.client.HTTPConnection("127.0.0.1", self.server.upstream)
        connection.request(self.command, self.path, body, dict(self.headers))
        reply = connection.getresponse()
        content = reply.read()
        connection.close()
        if fault != "drop reply":
            self.send_response_only(reply.status)
            for name, value in reply.getheaders():
                if name.lower() not in ("transfer-encoding", "connection"):
                    self.send_header(name, value)
            self.end_headers()
            self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay

    def log_message(self, format: str, *args: object) -> None:
        pass
