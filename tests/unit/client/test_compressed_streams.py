"""Files of several compressed streams, as parallel compressors write them."""

import bz2
import gzip
import io
import lzma
from compression import zstd
from random import Random

import pytest

from fauna.client.compressed_files import reading, unpacked
from fauna.link.exceptions import InterfaceError


def content(packed):
    with reading("file"):
        return unpacked(io.BytesIO(packed), "file").read()


@pytest.mark.parametrize("module", [bz2, gzip, lzma, zstd])
def test_every_stream_is_read_or_reported(module):
    parts = b"a,b\n" * 50_000, Random(1).randbytes(100_000)
    first, second = map(module.compress, parts)
    assert content(first + second) == b"".join(parts)
    for damaged in (b"X" + second[1:], second[:2], second[:-1]):
        with pytest.raises(InterfaceError, match="cannot decompress"):
            content(first + damaged)


def test_zstd_may_begin_with_a_skippable_frame():
    frame = zstd.compress(b"SELECT 1;")
    skippable = b"\x50\x2a\x4d\x18\x04\0\0\0" + len(frame).to_bytes(4, "little")
    assert content((skippable + frame) * 2) == b"SELECT 1;" * 2
