"""Connection ids stay unique when their range starts over."""

from __future__ import annotations

from fauna.settings import Settings
from fauna.wire.server import WireServer
from tests.unit.wire.memory_backend import MemoryBackend


def test_an_id_in_use_is_skipped(tmp_path):
    server = WireServer(MemoryBackend(), Settings(data=tmp_path, port=0), ids=range(5, 8), is_in_use=lambda number: number == 6)
    assert [server.new_connection_id() for _ in range(5)] == [5, 7, 5, 7, 5]
