"""A row buffer holds a bounded number of rows and bytes in memory."""

import tracemalloc
from itertools import islice

import pytest

from fauna.execute.row_buffer import RowBuffer


@pytest.mark.parametrize(("count", "size"), [(0, 1), (3, 1), (5000, 10), (60, 2 << 20)])
def test_rows_are_kept_within_bounded_memory(count, size):
    rows = ((number, bytes(size)) for number in range(count))
    tracemalloc.start()
    try:
        buffer = RowBuffer(lambda wanted: list(islice(rows, wanted)))
        assert [(number, len(value)) for number, value in buffer] == [(number, size) for number in range(count)]
        assert tracemalloc.get_traced_memory()[1] < 48 << 20
    finally:
        tracemalloc.stop()
    assert (buffer.in_memory() is not None) == (count <= 3)
