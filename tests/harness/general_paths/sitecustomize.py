"""Makes every fast path in C decline. A server that starts with this directory on its path is the oracle for those paths."""

from fauna import native
from fauna.wire.execution import Execution

vars(native).update(HAS_SOCKET_THREADS=False)
vars(native.compiled()).update(SCALARS=frozenset(), measure_values=lambda *given: (0, 0, 0))
type.__setattr__(Execution, "packet_form", lambda self, columns: None)
