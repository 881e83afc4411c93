"""A TCP proxy that records the traffic to and from a server, as an eavesdropper would see it."""

from __future__ import annotations

import contextlib
import socket
import threading
from typing import Self


class Recorder:
    """`port` leads to the server's; `sent` is what clients have sent, `received` what they got."""

    def __init__(self, server_port: int) -> None:
        self.sent = bytearray()
        self.received = bytearray()
        self._server_port = server_port
        self._listening = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listening.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._listening.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):  # closed
            while True:
                client, _ = self._listening.accept()
                server = socket.create_connection(("127.0.0.1", self._server_port))
                for source, sink, kept in (client, server, self.sent), (server, client, self.received):
                    threading.Thread(target=_pass_on, args=(source, sink, kept), daemon=True).start()


def _pass_on(source: socket.socket, sink: socket.socket, kept: bytearray) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            kept += data
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)
