"""A ZooKeeper session through kazoo, which reconnects by itself and reports the outcome of each call."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Sequence
from importlib.util import find_spec
from typing import Any, Final

from kazoo.client import KazooClient
from kazoo.exceptions import (
    AuthFailedError,
    ConnectionClosedError,
    ConnectionLoss,
    KazooException,
    NoAuthError,
    SessionExpiredError,
)
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.security import CREATOR_ALL_ACL

from fauna.coordinator.access import Access
from fauna.coordinator.protocol import CoordinatorClosed, CoordinatorRefused, CoordinatorUnreachable, OutcomeUnknown
from fauna.errors import CONDITIONS, StartError

_PATIENCE_S: Final = 6.0
# The logger for kazoo's own messages, whose warnings duplicate the errors raised here.
_LOG: Final = logging.getLogger("fauna.kazoo")
_LOG.setLevel(logging.ERROR)
_REFUSED: Final = (NoAuthError, AuthFailedError)
_LOST: Final = (ConnectionLoss, SessionExpiredError, KazooTimeoutError)


class ZooKeeperSession:
    """A ZooKeeper session. `ask` and `call_once` wait for asynchronous calls of `client`."""

    def __init__(self, members: Sequence[tuple[str, int]], timeout_s: float, access: Access) -> None:
        """Connect. The session and its ephemeral nodes expire after `timeout_s` of silence."""
        self._hosts = ",".join(f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for host, port in members)
        retry = {"max_tries": -1, "delay": 0.05, "backoff": 2, "max_delay": 0.5}
        self.client = KazooClient(self._hosts, timeout_s, connection_retry=retry, logger=_LOG, **_options(access))
        self._live = self.client.start_async()

    def ask(self, call: Callable[[], Any]) -> Any:
        """Return the result of an asynchronous client call that is safe to retry.

        Raise CoordinatorUnreachable if no server answers, and kazoo's error if ZooKeeper refuses the call.
        """
        ends_s = time.monotonic() + _PATIENCE_S
        while True:
            self._wait_live(ends_s)
            try:
                return call().get(timeout=max(0.0, ends_s - time.monotonic()))
            except ConnectionClosedError:
                raise CoordinatorClosed() from None
            except _REFUSED as problem:
                raise self._refused(problem) from None
            except _LOST as problem:
                if time.monotonic() >= ends_s:
                    raise CoordinatorUnreachable(f"ZooKeeper at {self._hosts} does not answer: {_shown(problem)}") from None

    def call_once(self, call: Callable[[], Any]) -> Any:
        """Return the result of a call that must not be repeated; raise OutcomeUnknown if it is not answered."""
        self._wait_live(time.monotonic() + _PATIENCE_S)
        try:
            return call().get(timeout=_PATIENCE_S)
        except ConnectionClosedError:
            raise CoordinatorClosed() from None
        except _REFUSED as problem:
            raise self._refused(problem) from None
        except _LOST as problem:
            errno, sqlstate, template = CONDITIONS["ERROR_DURING_COMMIT"]
            raise OutcomeUnknown(errno, sqlstate, template.format(f"ZooKeeper has not answered: {_shown(problem)}")) from None

    def _wait_live(self, ends_s: float) -> None:
        if self.client._stopped.is_set():  # kazoo would let the call wait for ever
            raise CoordinatorClosed()
        if not self._live.wait(max(0.0, ends_s - time.monotonic())):
            raise CoordinatorUnreachable(f"ZooKeeper at {self._hosts} cannot be reached")

    def _refused(self, problem: Exception) -> CoordinatorRefused:
        return CoordinatorRefused(
            f"ZooKeeper at {self._hosts} refused the request ({type(problem).__name__}): the password is wrong, or "
            "the data belongs to another user"
        )

    def close(self) -> None:
        """Close the session. Its ephemeral nodes are gone on return, or else when it expires."""
        try:
            self.client.stop()
            self.client.close()
        except KazooException as problem:
            _LOG.info("cannot close a ZooKeeper session: %s", problem)


def _options(access: Access) -> dict[str, Any]:
    """Return kazoo's options for the credentials. Nodes that a user creates are accessible only to that user."""
    found: dict[str, Any] = {}
    if access.user:
        found["default_acl"] = CREATOR_ALL_ACL
    if access.user and access.login == "sasl":
        if find_spec("puresasl") is None:
            raise StartError(
                "the Python module 'puresasl' is not installed; it is needed to log in to ZooKeeper", "pip install pure-sasl"
            )
        found["sasl_options"] = {"mechanism": "DIGEST-MD5", "username": access.user, "password": access.password}
    elif access.user:
        found["auth_data"] = [("digest", f"{access.user}:{access.password}")]
    if access.context() is not None:
        found |= {"use_ssl": True, "check_hostname": True, "ca": access.ca or None, "certfile": access.cert or None,
                  "keyfile": access.key or access.cert or None}  # fmt: skip
    return found


def _shown(problem: Exception) -> str:
    return str(problem) or type(problem).__name__
