"""The file of row keys under concurrent use."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

from fauna.access.secrets.row_keys import RowKeys, WrappedKey


def test_shredding_while_another_thread_adds_keys(tmp_path):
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
