"""Makes the flat path and every fast path in C decline. A server with this directory on its path is their oracle."""

from fauna import native
from fauna.session.fastpath.flat_path import FlatPath, GaveUp
from fauna.wire.execution import Execution


def give_up(*given):
    raise GaveUp


type.__setattr__(FlatPath, "run", give_up)
vars(native).update(HAS_SOCKET_THREADS=False)
vars(native.compiled()).update(SCALARS=frozenset(), measure_values=lambda *given: (0, 0, 0))
type.__setattr__(Execution, "packet_form", lambda self, columns: None)
