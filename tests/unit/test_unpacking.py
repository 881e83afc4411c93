"""Decompression bombs from any source are refused before they are decompressed."""

from __future__ import annotations

import struct
import tracemalloc
import zlib
from collections.abc import Callable
from compression import zstd
from pathlib import Path

import pytest

from fauna.backup.container import MAGIC, FileReader
from fauna.backup.errors import Damaged
from fauna.chain.encoding import Malformed, split_payload, varint
from fauna.chain.packing import ZSTD, Packer, unpacked
from fauna.chain.unpacking import DecompressionError, TooLarge, unpack_zlib, unpack_zstd
from fauna.errors import SqlError
from fauna.stores.folder import Folder
from fauna.wire.framing import Compression

MUCH = 100 << 20
IN_MEMORY_MAX = 16 << 20


def _bomb(*, sized: bool) -> bytes:
    if sized:
        return zstd.compress(bytes(MUCH))
    packer = zstd.ZstdCompressor()
    return packer.compress(bytes(MUCH)) + packer.flush()


def _in_little_memory(call: Callable[[], object], kind: type[Exception]) -> None:
    tracemalloc.start()
    try:
        with pytest.raises(kind):
            call()
        assert tracemalloc.get_traced_memory()[1] < IN_MEMORY_MAX
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("sized", [True, False])
def test_frames(sized: bool) -> None:
    bomb = _bomb(sized=sized)
    _in_little_memory(lambda: unpack_zstd(bomb, 1 << 20), DecompressionError)
    _in_little_memory(lambda: unpacked(ZSTD + bomb), Malformed)
    assert unpack_zstd(zstd.compress(b"x" * 100), 100) == b"x" * 100


@pytest.mark.parametrize("sized", [True, False])
def test_a_backup(tmp_path: Path, sized: bool) -> None:
    path = tmp_path / "file.fbk"
    bomb = _bomb(sized=sized)
    path.write_bytes(MAGIC + struct.pack(">I", 2) + b"{}" + struct.pack(">BI", 1, len(bomb)) + bomb)
    with FileReader(Folder(tmp_path), path.name, None) as reader:
        _in_little_memory(lambda: list(reader.chunks()), Damaged)


def test_the_last_change_of_a_block_may_be_large() -> None:
    changes = [b"small" * 100] * 500 + [b"large" * (1 << 20)]
    payload = Packer().pack([varint(len(change)) + change for change in changes])
    assert payload[:1] == ZSTD and list(split_payload(unpacked(payload))) == changes


@pytest.mark.parametrize("size", [6, 1000, 1 << 19, 3 << 20])
@pytest.mark.parametrize("total", [1 << 20, 7 << 20, 9 << 20])
def test_whatever_is_packed_can_be_unpacked(size: int, total: int) -> None:
    payload = (varint(size) + bytes(size)) * (total // size + 1)
    assert unpacked(Packer().pack([payload])) == payload


def test_zlib() -> None:
    bomb = zlib.compress(bytes(MUCH))
    _in_little_memory(lambda: unpack_zlib(bomb, 1000), TooLarge)
    with pytest.raises(DecompressionError):
        unpack_zlib(b"nothing", 1000)
    packet = len(bomb).to_bytes(3, "little") + b"\0" + (1000).to_bytes(3, "little") + bomb
    _in_little_memory(lambda: Compression().unwrap(packet), SqlError)
