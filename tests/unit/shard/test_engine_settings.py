"""The engine's limits."""

from __future__ import annotations

from fauna.shard.sqlite.settings import EngineSettings

PIECES_MAX = 256  # that SQLite merges in two passes
PIECE_OF_A_TEXT = 60  # bytes in memory, of one with 30 letters


def test_an_index_on_ten_million_texts_is_sorted_in_two_passes() -> None:
    file_pages = 1_300_000_000 // 4096
    assert 10_000_000 * PIECE_OF_A_TEXT <= PIECES_MAX * EngineSettings().to_sort_kib(file_pages) * 1024


def test_what_an_index_is_sorted_in_is_bounded() -> None:
    least, most = EngineSettings().sorting_cache_kib
    assert (EngineSettings().to_sort_kib(1), EngineSettings().to_sort_kib(1 << 32)) == (least, most)
