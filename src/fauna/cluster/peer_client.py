"""What an agent asks another: one line of JSON each way, at the other's door."""

from __future__ import annotations

import contextlib
import json
import socket
import ssl
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from typing import IO, Any, Final

from fauna.cluster.tls import shown
from fauna.cluster.topology import host_and_port
from fauna.errors import FaunaError, SqlError

Reply = dict[str, Any]
_CONNECT_S_MAX: Final = 2.0
_PEERS_MAX: Final = 16
_LATE_S_MAX: Final = 0.3


class Unreachable(FaunaError):
    """It did not answer; whether it has done what was asked nobody knows."""


class Peers:
    def __init__(self, me: str, tls: ssl.SSLContext) -> None:
        self._me = me
        self._tls = tls
        self._threads = ThreadPoolExecutor(_PEERS_MAX, "peer")

    @contextlib.contextmanager
    def asked(self, address: str, question: Reply, answer_s_max: float) -> Iterator[tuple[Reply, IO[bytes]]]:
        """The answer, and what follows it on the line.  SqlError when it refuses."""
        try:
            with socket.create_connection(host_and_port(address), _CONNECT_S_MAX) as plain:
                plain.settimeout(answer_s_max)
                with self._tls.wrap_socket(plain) as line, line.makefile("rb") as answers:
                    line.sendall(json.dumps({"node": self._me, **question}).encode() + b"\n")
                    answer = json.loads(answers.readline() or b"null")
                    if not isinstance(answer, dict):
                        raise Unreachable(f"{address} has closed its door without an answer")
                    if "error" in answer:
                        raise SqlError(*answer["error"])
                    yield answer, answers
        except (OSError, ValueError) as problem:
            raise Unreachable(f"{address} does not answer: {shown(problem)}") from None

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
        """All at once: each one's answer by its name, or why there is none.  enough: whether those who matter have answered;
        the others get a moment more."""

        def one(address: str) -> Reply | FaunaError:
            try:
                return self.ask(address, question, answer_s_max)
            except FaunaError as problem:
                return problem

        asked = {name: self._threads.submit(one, address) for name, address in addresses}
        found: dict[str, Reply | FaunaError] = {}
        left = {future: name for name, future in asked.items()}
        while left:
            is_enough = enough([name for name, answer in found.items() if isinstance(answer, dict)])
            done, _ = wait(left, _LATE_S_MAX if is_enough else None, FIRST_COMPLETED)
            if not done:
                break
            found |= {left.pop(future): future.result() for future in done}
        return found | {name: Unreachable("it has not answered yet") for name in left.values()}

    def tell(self, address: str, question: Reply, answer_s_max: float) -> None:
        """Ask without waiting for the answer."""
        self._threads.submit(self.ask, address, question, answer_s_max)

    def start(self, do: Callable[[], int]) -> Future[int]:
        """Something of our own beside what the others are asked."""
        return self._threads.submit(do)

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)
