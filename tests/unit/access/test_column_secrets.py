"""Values of ENCRYPTED columns while their keys are rewrapped."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from fauna.access.secrets.column_secrets import ColumnSecrets
from fauna.access.secrets.master_key import MasterKey
from fauna.errors import StartError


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
