"""The master key, and the keys that it protects."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from fauna.access.secrets.column_secrets import ColumnSecrets
from fauna.access.secrets.master_key import MasterKey, find_master_key
from fauna.access.secrets.row_keys import RowKeys, WrappedKey
from fauna.errors import StartError

# The master key: the same from a file, the environment or a command, and a clear error if it is invalid.
TEXT = "0123456789abcdef" * 4


def test_the_same_from_everywhere(tmp_path: Path) -> None:
    file = tmp_path / "master.key"
    file.write_text(TEXT + "\n")
    found = [find_master_key(str(file), "", ""), find_master_key("", TEXT, ""), find_master_key("", "", f"cat '{file}'")]
    assert len({key.name for key in found if key is not None}) == 1
    assert len({key.derived(b"x") for key in found if key is not None}) == 1
    assert found[0] is not None and found[0].derived(b"x") != found[0].derived(b"y")
    assert find_master_key("", "", "") is None


def test_random_bytes_are_taken_as_they_are(tmp_path: Path) -> None:
    """Also when the last one happens to be a line break."""
    file = tmp_path / "master.key"
    file.write_bytes(b"\xff" * 31 + b"\n")
    assert find_master_key(str(file), "", "") is not None


@pytest.mark.parametrize(
    ("file", "text", "command", "said"),
    [
        ("/nowhere/master.key", "", "", "cannot read the master key in '/nowhere/master.key': No such file"),
        ("", "short", "", "has 5 bytes: at least 32 random bytes"),
        ("", "", "no-such-program x", "cannot run master_key_command: No such file"),
        ("", "", "sh -c 'echo sealed >&2; echo secret; exit 3'", "exit code 3: sealed"),
        ("", "", "echo 'open", "cannot parse master_key_command"),
        ("a", "b", "", "mutually exclusive"),
    ],
)
def test_refused(file: str, text: str, command: str, said: str) -> None:
    with pytest.raises(StartError, match=said) as caught:
        find_master_key(file, text, command)
    assert "secret" not in str(caught.value)


# Values of ENCRYPTED columns while their keys are rewrapped.
def opened(directory: Path, key: MasterKey) -> ColumnSecrets:
    return ColumnSecrets(directory, lambda: key, lambda collation: str.lower)


def test_rotated_while_rows_are_written(tmp_path: Path) -> None:
    """New rows, and rows that get another primary key, whose own keys go with them."""
    keys = [MasterKey(bytes([number]) * 32) for number in range(12)]
    secrets = opened(tmp_path, keys[0])
    stored: dict[int, tuple[object, str]] = {}
    over = threading.Event()

    def write(first: int) -> None:
        row = first
        while not over.is_set() or len(stored) <= 100:
            row += 2
            value = secrets.encrypt(f"v{row}", "", "1.2", row)
            if row % 3 == 0:
                value = secrets.encrypt_moved(value, f"v{row}", "", "1.2", -row)
            stored[row] = value, f"v{row}"
            assert secrets.decrypt(value, "1.2", -row if row % 3 == 0 else row) == f"v{row}"

    with ThreadPoolExecutor(2) as pool:
        writers = [pool.submit(write, first) for first in (0, 1)]
        for key in keys[1:]:
            secrets.rotate(key)
        over.set()
        for writer in writers:
            writer.result()
    secrets.close()
    with pytest.raises(StartError, match="differs from the one"):
        opened(tmp_path, keys[0])
    again = opened(tmp_path, keys[-1])
    assert len(stored) > 100
    for row, (value, text) in stored.items():
        assert again.decrypt(value, "1.2", -row if row % 3 == 0 else row) == text
    again.close()


def test_shredding_while_another_thread_adds_keys(tmp_path):
    """The file of row keys under concurrent use."""
    keys = RowKeys(tmp_path / "keys")

    def add(number):
        name = number.to_bytes(8, "big")
        return keys.add(WrappedKey(name, "c", name, b"wrapped")).number

    def shred_some():
        return [keys.shred([add(number)], 1) for number in range(40)]

    with ThreadPoolExecutor(1) as pool:
        shredded, added = pool.submit(shred_some), []
        while not shredded.done():
            added.append(add(1000 + len(added)))
    assert shredded.result() == [1] * 40
    assert all(keys.find(number) for number in added)
    keys.close()
