"""The coordinator's interface.

Public methods hold the policy (bounds and checks); the abstract methods with an underscore read and write. The interface
needs only what both ZooKeeper and etcd offer: create if absent, compare-and-set, watches, and keys that expire with their
holder.

All methods are thread-safe. Writes are durable on return.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Final

from fauna.errors import FaunaError, SqlError
from fauna.nodes import immutable

# A ZooKeeper node holds at most 1 MiB, including some overhead.
VALUE_BYTES_MAX: Final = 1_000_000
NAME_BYTES_MAX: Final = 255
LEASE_S_MIN: Final = 0.1
LEASE_S_MAX: Final = 3600.0


@immutable
class Versioned:
    """A value with its version, which is at least 1, only increases and is otherwise implementation-defined."""

    value: bytes
    version: int


@immutable
class Lease:
    """A lease, whose `epoch` is higher than that of every earlier lease of `name`.

    The holder presents the epoch as a fencing token, and peers that have seen a higher one refuse it.
    """

    name: str
    holder: str
    epoch: int


class OutcomeUnknown(SqlError):
    """An error after which the record may or may not have been written. Any other error means that it was not."""


class CoordinatorClosed(FaunaError):
    """A call to a coordinator that has been closed."""

    def __init__(self, message: str = "this process has closed its coordinator connection") -> None:
        super().__init__(message)


class CoordinatorUnreachable(FaunaError):
    """An error meaning that no member answers or there is no quorum. The request was not carried out."""


class CoordinatorRefused(FaunaError):
    """A refusal of the user, password or certificate by the coordinator."""


class Coordinator(ABC):
    # ── values: the topology and other small named values ──

    @abstractmethod
    def read(self, name: str) -> Versioned | None:
        """Read a value linearizably; return None if it was never written."""

    def compare_and_set(self, name: str, expected: Versioned | None, value: bytes) -> Versioned | None:
        """Write `value` if the current value is `expected` (None: absent). Return None if it is not."""
        _check_name(name)
        if len(value) > VALUE_BYTES_MAX:
            raise ValueError(f"the value of '{name}' has {len(value)} bytes, more than {VALUE_BYTES_MAX}")
        return self._compare_and_set(name, expected.version if expected is not None else 0, value)

    @abstractmethod
    def _compare_and_set(self, name: str, version: int, value: bytes) -> Versioned | None: ...

    @abstractmethod
    def watch(self, name: str, changed: Callable[[], None]) -> Callable[[], None]:
        """Call `changed`, from any thread, at least once after each change of the value. The callback reads the new value.

        Several changes may be reported as one. If several processes share the coordinator, acquisition, release and expiry of
        the lease of this name are reported too. Return a function that cancels the watch.
        """

    # ── leases ──

    def acquire_lease(self, name: str, holder: str, duration_s: float) -> Lease | None:
        """Acquire the lease under a new epoch; return None while another holder has it.

        The current holder may acquire it again, for example after a restart. That raises the epoch and ends its previous
        lease.
        """
        _check_name(name)
        _check_duration(duration_s)
        return self._acquire_lease(name, holder, duration_s)

    @abstractmethod
    def _acquire_lease(self, name: str, holder: str, duration_s: float) -> Lease | None: ...

    def renew_lease(self, lease: Lease, duration_s: float) -> bool:
        """Extend the lease to `duration_s` from now. Return False if it has ended and must be acquired again.

        The holder may rely on it for that long, counted from *before* this call: no other holder gets it earlier.
        """
        _check_duration(duration_s)
        return self._renew_lease(lease, duration_s)

    @abstractmethod
    def _renew_lease(self, lease: Lease, duration_s: float) -> bool: ...

    def keep_alive(self, lease: Lease, duration_s: float) -> bool:
        """Renew a lease that only shows its holder to be alive. This may be cheaper, but the holder must not rely on it."""
        _check_duration(duration_s)
        return self._keep_alive(lease, duration_s)

    def _keep_alive(self, lease: Lease, duration_s: float) -> bool:
        return self._renew_lease(lease, duration_s)

    @abstractmethod
    def release_lease(self, lease: Lease) -> None:
        """Release the lease, unless it has already ended."""

    @abstractmethod
    def lease(self, name: str) -> Lease | None:
        """Return the lease of this name, if it is held."""

    @abstractmethod
    def leases(self, prefix: str) -> tuple[Lease, ...]:
        """Return the held leases whose names begin with `prefix`, ordered by name."""

    @abstractmethod
    def close(self) -> None:
        """Close the coordinator. Leases end and values persist. Idempotent."""


def _check_name(name: str) -> None:
    length = len(name.encode())
    if not 0 < length <= NAME_BYTES_MAX:
        raise ValueError(f"a name must be 1 to {NAME_BYTES_MAX} bytes long, not {length}: '{name[:40]}'")


def _check_duration(duration_s: float) -> None:
    if not LEASE_S_MIN <= duration_s <= LEASE_S_MAX:
        raise ValueError(f"a lease must last {LEASE_S_MIN} to {LEASE_S_MAX} s, not {duration_s}")
