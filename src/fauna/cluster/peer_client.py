"""The client for requests between agents: one line of JSON each way, through the peer's proxy."""

from __future__ import annotations

import contextlib
import json
import ssl
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from typing import IO, Any, Final

from fauna.cluster.proxy import protocol
from fauna.cluster.tls import shown
from fauna.cluster.topology import host_and_port
from fauna.coordinator.host_lookup import connect
from fauna.errors import FaunaError, SqlError
from fauna.operating_system import readable

Reply = dict[str, Any]
_CONNECT_S_MAX: Final = 2.0
_PEERS_MAX: Final = 16
_LATE_S_MAX: Final = 0.3


class Unreachable(FaunaError):
    """A peer's failure to reply. The request may or may not have been carried out."""


class Peers:
    def __init__(self, me: str, tls: ssl.SSLContext, shard: int | None = None) -> None:
        """Set up the client. With `shard`, the nodes of other shards refuse its requests."""
        self._sender: Reply = {"node": me, "protocol": protocol.NUMBER, **({} if shard is None else {"shard": shard})}
        self.tls = tls
        self._threads = ThreadPoolExecutor(_PEERS_MAX, "peer")
        self._kept: dict[str, ssl.SSLSocket] = {}  # idle connections, by address

    @contextlib.contextmanager
    def asked(self, address: str, question: Reply, answer_s_max: float) -> Iterator[tuple[Reply, IO[bytes]]]:
        """Yield the reply and the rest of the stream; raise SqlError if the peer refuses.

        Requests with `keep` reuse a connection, which spares a periodic request the TLS handshake.
        """
        try:
            with contextlib.ExitStack() as closing:
                kept = self._take_kept(address) if "keep" in question else None
                line = closing.enter_context(kept or self._connect(address, answer_s_max))
                line.settimeout(answer_s_max)
                with line.makefile("rb") as answers:
                    line.sendall(json.dumps(self._sender | question).encode() + b"\n")
                    answer = json.loads(answers.readline() or b"null")
                    if not isinstance(answer, dict):
                        raise Unreachable(f"{address} closed the connection without a reply")
                    if "error" in answer:
                        raise SqlError(*answer["error"])
                    yield answer, answers
                if "kept" in answer and self._kept.setdefault(address, line) is line:
                    closing.pop_all()
        except (OSError, ValueError) as problem:
            raise Unreachable(f"{address} does not answer: {shown(problem)}") from None

    def _connect(self, address: str, answer_s_max: float) -> ssl.SSLSocket:
        with connect(host_and_port(address), _CONNECT_S_MAX) as plain:
            plain.settimeout(answer_s_max)
            return self.tls.wrap_socket(plain)

    def _take_kept(self, address: str) -> ssl.SSLSocket | None:
        """Return the idle connection to a peer, unless the peer has closed it."""
        line = self._kept.pop(address, None)
        if line is None or not readable([line.fileno()], 0):
            return line
        line.close()
        return None

    def ask(self, address: str, question: Reply, answer_s_max: float) -> Reply:
        with self.asked(address, question, answer_s_max) as (answer, _):
            return answer

    def ask_all(
        self,
        addresses: Iterable[tuple[str, str]],
        question: Reply,
        answer_s_max: float,
        enough: Callable[[Iterable[str]], bool] = lambda _: False,
    ) -> dict[str, Reply | FaunaError]:
        """Send a request to all peers in parallel, and return each one's reply or error by name.

        Once `enough` returns True for the names that have replied, the others get only a short grace period.
        """

        def one(name: str, address: str) -> Reply | FaunaError:
            try:
                return self.ask(address, question | {"to": name}, answer_s_max)
            except FaunaError as problem:
                return problem

        asked = {name: self._threads.submit(one, name, address) for name, address in addresses}
        found: dict[str, Reply | FaunaError] = {}
        left = {future: name for name, future in asked.items()}
        while left:
            is_enough = enough([name for name, answer in found.items() if isinstance(answer, dict)])
            done, _ = wait(left, _LATE_S_MAX if is_enough else None, FIRST_COMPLETED)
            if not done:
                break
            found |= {left.pop(future): future.result() for future in done}
        return found | {name: Unreachable("the node has not replied yet") for name in left.values()}

    def send_without_reply(self, address: str, question: Reply, answer_s_max: float) -> None:
        """Send a request without waiting for the reply."""
        self._threads.submit(self.ask, address, question, answer_s_max)

    def start(self, do: Callable[[], int]) -> Future[int]:
        """Run a local task in parallel with the requests to peers."""
        return self._threads.submit(do)

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)
        kept, self._kept = self._kept, {}
        for line in list(kept.values()):
            line.close()
