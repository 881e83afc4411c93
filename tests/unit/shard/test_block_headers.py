"""The header of a small transaction's block, which C writes: it is what Python's encoding gives."""

from __future__ import annotations

import pytest

from fauna import native
from fauna.chain.encoding import Header
from fauna.shard.sqlite.chain.block_sealer import Stamp

PREVIOUS, ROOT = bytes(range(32)), bytes(range(100, 132))


@pytest.mark.parametrize(
    "stamp",
    [
        Stamp(1, ""),
        Stamp(1 << 60, "é@%"),
        Stamp(1_700_000_000_000_000, "root@localhost", "fauna-0123456789abcdef-7", (0, 1)),
        Stamp(5, "", "x" * 300, (3, 200, 70_000)),
        Stamp(5, "", "xa:5f2c:1:1:b3JkZXItNw:", ()),
    ],
)
def test_headers_are_as_python_encodes_them(stamp: Stamp) -> None:
    library = native.compiled()
    if library is None:
        pytest.skip("there is no compiled module")
    header = Header(300, 1 << 40, PREVIOUS, ROOT, 129, stamp.time_us, stamp.gtrid, stamp.shards, stamp.user, 0, 127)
    encoded = library.header(300, 1 << 40, PREVIOUS, ROOT, 129, stamp.time_us, stamp.name(), stamp.user, 127)
    assert encoded == header.encode()
