"""SQL input files: compressed, in other character sets, with byte order marks, or truncated."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import os
import tracemalloc
import zipfile
from collections.abc import Callable
from compression import zstd
from random import Random

import pytest

from fauna.client.compressed_files import reading, unpacked
from fauna.client.sql_lines import sql_lines
from fauna.client.statements import split
from fauna.link.exceptions import InterfaceError

TEXT = "-- a dump\nSET NAMES utf8mb4;\nINSERT INTO t VALUES ('中文 é'),\n ('b');\nSELECT 1"
BYTES = TEXT.encode()


def _zipped(data: bytes) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("dump.sql", data)
    return file.getvalue()


PACKERS: dict[str, Callable[[bytes], bytes]] = {
    "gzip": gzip.compress, "bz2": bz2.compress, "xz": lzma.compress, "zstd": zstd.compress, "zip": _zipped,
}  # fmt: skip


def lines(data: bytes) -> list[bytes]:
    return list(sql_lines(io.BytesIO(data), "f"))


@pytest.mark.parametrize("pack", [bytes, *PACKERS.values()], ids=["plain", *PACKERS])
def test_packed(pack: Callable[[bytes], bytes]) -> None:
    assert lines(pack(BYTES)) == BYTES.splitlines(keepends=True)
    assert lines(pack(pack(BYTES))) == BYTES.splitlines(keepends=True)


@pytest.mark.parametrize("name", PACKERS)
def test_cut_off(name: str) -> None:
    packed = PACKERS[name](Random(1).randbytes(300_000) + BYTES)
    with pytest.raises(InterfaceError, match=r"^f: "):
        lines(packed[:-100])


def test_frames_of_zstd_follow_each_other() -> None:
    assert b"".join(lines(zstd.compress(BYTES + b"\n") + zstd.compress(BYTES))) == BYTES + b"\n" + BYTES


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_other_encodings(encoding: str) -> None:
    assert b"".join(lines(TEXT.encode(encoding))) == BYTES


def test_wide_text_goes_by_its_set_names() -> None:
    text = "/*!40101 SET NAMES latin1 */;\nSELECT 'é';\n/*!40101 SET NAMES gbk */;\nSELECT '中'"
    assert lines(text.encode("utf-16"))[1::2] == ["SELECT 'é';\n".encode("cp1252"), "SELECT '中'".encode("gbk")]
    with pytest.raises(InterfaceError, match="line 2: '中' is not valid in character set latin1"):
        lines("SET NAMES latin1;\nSELECT '中'".encode("utf-16"))


def test_bytes_stay_as_they_are() -> None:
    data = b"INSERT INTO t VALUES (_binary '\xff\xfe\x00\x80\r\x1a');\r\nSELECT 1;\r\n"
    assert b"".join(lines(data)) == data


def test_old_macs() -> None:
    assert [piece.text for piece in split(lines(b"-- a\rSELECT 1;\r# b\rSELECT 2"))] == ["-- a\nSELECT 1", "# b\nSELECT 2"]
    assert lines(b"SELECT 'a\rb'") == [b"SELECT 'a\rb'"]


@pytest.mark.parametrize(
    "data", [b"SQLite format 3\0" + bytes(99), b"PGDMP\1", b"%PDF-1.4", _zipped(b"")[:50]], ids=["sqlite", "pgdump", "pdf", "zip"]
)
def test_what_is_no_sql(data: bytes) -> None:
    with pytest.raises(InterfaceError, match=r"^f: "):
        lines(data)


def test_archives_of_several_files() -> None:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        archive.writestr("a.sql", b"")
        archive.writestr("b.sql", b"")
    with pytest.raises(InterfaceError, match=r"holds 2 files \(a.sql, b.sql"):
        lines(file.getvalue())


def test_nothing_in_it() -> None:
    assert lines(b"") == [] == lines(gzip.compress(b""))


def test_a_pipe_gives_a_line_at_once() -> None:
    reader, writer = os.pipe()
    with open(reader, "rb") as file, open(writer, "wb", buffering=0) as pipe:
        pipe.write(b"SELECT 1;\n")
        given = sql_lines(file, "f")
        assert next(given) == b"SELECT 1;\n"
        pipe.write(b"SELECT 2;\n")
        assert next(given) == b"SELECT 2;\n"


@pytest.mark.parametrize("name", ["gzip", "zstd", "bz2"])
def test_in_bounded_memory(name: str) -> None:
    packed = PACKERS[name](b"SELECT 1;" + b" " * 1000 + b"\n" + b"\n" * (150 << 20))
    tracemalloc.start()
    try:
        given = sql_lines(io.BytesIO(packed), "f")
        for _ in range(1000):
            next(given)
        assert tracemalloc.get_traced_memory()[1] < 100 << 20
    finally:
        tracemalloc.stop()


# Files of several compressed streams, as parallel compressors write them.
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
