"""Encrypted temporary files behave like ordinary files for any reads and writes."""

from __future__ import annotations

import os
import random
from pathlib import Path

import pytest

from fauna.encryption import keyring
from fauna.encryption.sealed_files import Chunks, SealedFile, temporary_file


def test_as_a_file(tmp_path: Path) -> None:
    seed = random.randrange(1 << 30)
    print(f"seed {seed}")
    dice = random.Random(seed)
    with (
        SealedFile(Chunks(os.open(tmp_path / "sealed", os.O_RDWR | os.O_CREAT))) as sealed,
        (tmp_path / "plain").open("w+b") as plain,
    ):
        for _ in range(500):
            at = dice.choice([0, 4095, 4096, 4097, dice.randrange(40_000)])
            match dice.randrange(5):
                case 0 | 1:
                    data = dice.randbytes(dice.choice([1, 100, 4096, 9000, dice.randrange(20_000)]))
                    for file in (sealed, plain):
                        file.seek(at)
                        assert file.write(data) == len(data)
                case 2 | 3:
                    size = dice.randrange(20_000)
                    assert sealed.seek(at) == plain.seek(at)
                    assert sealed.read(size) == plain.read(size)
                case 4 if dice.random() < 0.2:
                    size = min(at, plain.seek(0, os.SEEK_END))
                    assert sealed.truncate(size) == plain.truncate(size)
            assert sealed.seek(0, os.SEEK_END) == plain.seek(0, os.SEEK_END)


def test_what_was_altered_is_not_read(tmp_path: Path) -> None:
    path = tmp_path / "sealed"
    with SealedFile(Chunks(os.open(path, os.O_RDWR | os.O_CREAT))) as sealed:
        sealed.write(b"secret " * 1000)
        found = bytearray(path.read_bytes())
        assert b"secret" not in found
        found[5000] ^= 1
        path.write_bytes(found)
        sealed.seek(0)
        assert sealed.read(100) == (b"secret " * 1000)[:100]
        sealed.seek(5000)
        with pytest.raises(OSError, match="damaged"):
            sealed.read(1)


@pytest.mark.parametrize("buffered", [True, False])
def test_temporary_files_are_sealed_when_a_directory_is(tmp_path: Path, buffered: bool) -> None:
    with temporary_file(within=tmp_path, buffered=buffered) as file:
        file.write(b"secret")
        file.flush()
        assert os.pread(file.fileno(), 100, 0) == b"secret"
    with keyring.scratch_directory("test-", tmp_path), temporary_file(within=tmp_path, buffered=buffered) as file:
        file.write(b"secret" * 1000)
        file.flush()
        open_files = [
            os.readlink(f"/proc/self/fd/{name}")
            for name in os.listdir("/proc/self/fd")
            if os.path.exists(f"/proc/self/fd/{name}")
        ]
        assert [name for name in open_files if str(tmp_path) in name]
        file.seek(3)
        assert file.read(6) == b"retsec"
