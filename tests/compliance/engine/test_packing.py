"""Packing: blocks read the same in every stored form, updates cost little, and pruned values are erased."""

from __future__ import annotations

import random
import threading
from collections.abc import Iterator
from compression import zstd
from contextlib import closing, suppress
from pathlib import Path

import apsw
import pytest

from fauna.chain.encoding import REWRITE, Malformed, decode_change, decode_header, encode_pruned, split_payload, text
from fauna.chain.merkle import leaf_hash
from fauna.chain.packing import unpacked
from fauna.native.library import count_changes, cut_values, join_values, value_ids
from fauna.shard.sqlite.chain import block_sealer, packer, shared_values
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.chain.pack_format import decode_items
from fauna.shard.sqlite.transactions import payloads
from fauna.verification.packs import CheckingReader, pack_problems
from tests.compliance.engine.sealed import Database
from tests.extent import extent

LATER = 1 << 60
TABLES = ("t1", "t2", "t3")
USED = "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size"


def with_tables(path: Path) -> Database:
    database = Database(path)
    for table in TABLES:
        database.run(f"CREATE TABLE {table} (c0 INTEGER PRIMARY KEY, n INTEGER, a ANY, b ANY) STRICT", ddl=True)
    return database


@pytest.fixture
def database(tmp_path: Path) -> Database:
    return with_tables(tmp_path / "data")


@pytest.fixture
def small(monkeypatch: pytest.MonkeyPatch) -> None:
    """Limits at which short workloads have many packs, parts and groups."""
    monkeypatch.setattr(packer, "_BLOCKS", 7)
    monkeypatch.setattr(packer, "PAYLOAD_BYTES_MAX", 25_000)
    monkeypatch.setattr(shared_values, "_GROUP_BYTES", 500)
    monkeypatch.setattr(shared_values, "_CACHE_BYTES", 2_000)
    monkeypatch.setattr(shared_values, "_USES_MAX", 3)
    monkeypatch.setattr(block_sealer, "_AT_ONCE_BYTES", 1_000)
    for module in (block_sealer, payloads):
        monkeypatch.setattr(module, "PART_BYTES", 8_000)


def statement(dice: random.Random) -> str:
    def value() -> str:
        size = dice.choice([0, 15, 16, 40, 79, 80, 200, 200, 5_000, 30_000 if dice.random() < 0.2 else 100])
        return dice.choice(["NULL", "1.5", "-7", f"'{'é' * size}'", *[f"x'{dice.randbytes(size).hex()}'"] * 3])

    table, key = dice.choice(TABLES), dice.choice([*range(-3, 40), -(1 << 63), (1 << 63) - 1])
    rows = ", ".join([f"({dice.randrange(-3, 70)}, 0, {value()}, {value()})" for _ in range(dice.choice([1, 1, 12]))])
    return dice.choice([
        f"REPLACE INTO {table} VALUES {rows}",
        f"REPLACE INTO {table} VALUES ({key}, 0, {value()}, {value()})",
        f"UPDATE {table} SET n = n + 1 WHERE c0 = {key}",
        f"UPDATE {table} SET n = n + 1 WHERE c0 >= {key}",
        f"UPDATE {table} SET a = b, b = {value()} WHERE c0 = {key}",
        f"REPLACE INTO {table} SELECT * FROM {dice.choice(TABLES)} WHERE c0 % 7 = {key % 7}",
        f"DELETE FROM {table} WHERE c0 % 9 = {key % 9}",
    ])  # fmt: skip


class Model:
    """The blocks as they were first read, with the changes that were pruned since replaced."""

    def __init__(self) -> None:
        self.headers: list[bytes] = []
        self.changes: list[list[bytes]] = []

    def follow(self, reader: BlockReader) -> None:
        for block in reader.blocks(len(self.headers) + 1, LATER):
            self.headers.append(block.header)
            self.changes.append(list(reader.changes(block)))

    def prune(self, table: str, height: int) -> int:
        count = 0
        for changes in self.changes[:height]:
            for at, change in enumerate(changes):
                if change[0] <= REWRITE and change.startswith(text(table), 1):
                    changes[at], count = encode_pruned(text(table), leaf_hash(change)), count + 1
        return count

    def of(self, table: str, first: int, last: int) -> list[tuple[int, bytes]]:
        blocks = enumerate(self.changes[first - 1 : last], first)
        return [(height, change) for height, changes in blocks for change in changes if change.startswith(text(table), 1)]

    def time_us(self, height: int) -> int:
        return decode_header(self.headers[height - 1]).time_us


def compare(database: Database, model: Model, dice: random.Random) -> None:
    reader, count = database.reader, len(model.headers)
    first, last = sorted([dice.randint(1, count), dice.randint(1, count)])
    assert list(reader.headers(first, last)) == model.headers[first - 1 : last]
    assert reader.header(first) == model.headers[first - 1] and reader.header(0) is None and reader.header(count + 1) is None
    sent: dict[int, list[bytes]] = {}
    for height, part, _, header, payload in reader.as_stored(first, last):
        assert header == (b"" if part else model.headers[height - 1])
        sent.setdefault(height, []).extend(split_payload(unpacked(payload)))
    assert list(sent.values()) == model.changes[first - 1 : last]
    assert [reader.height_at(model.time_us(first) + step) for step in (-1, 0)] == [first - 1, first]
    times = [model.time_us(height) for height in range(first, last + 1, 3)]
    assert {at: header.time_us for at, header in reader.headers_at([1, *times]).items()} == dict(zip(times, times, strict=True))
    for table in (dice.choice(TABLES), "sqlite"):
        parts = list(reader.payloads_of([table], first, last))
        found = [(header.height, change) for header, payload in parts for change in split_payload(payload)]
        assert [each for each in found if each[1].startswith(text(table), 1)] == model.of(table, first, last)
    key = dice.randrange(-3, 40)
    found = [
        (header.height, each) for header, part in reader.payloads_of(TABLES, first, last, key=key) for each in split_payload(part)
    ]
    for table in TABLES:
        wanted = [each for each in model.of(table, first, last) if each[1][0] > REWRITE or decode_change(each[1]).key == key]
        assert set(wanted) <= set(found)


def check_storage(database: Database, model: Model) -> None:
    """All blocks are as in the model, the bookkeeping is right, and every stored value is in an unpruned change."""
    with closing(apsw.Connection(str(database.shard.path))) as connection:
        reader = CheckingReader(connection)
        blocks = [(block.header, list(reader.changes(block))) for block in reader.blocks(1, LATER)]
        assert blocks == list(zip(model.headers, model.changes, strict=True))
        assert not list(pack_problems(connection))
        live = {table: b"".join([change for _, change in model.of(table, 1, LATER)]) for table in TABLES}
        for name, content in connection.execute("SELECT name, content FROM fauna_values"):
            assert all(value in live[name] for value in decode_items(content))
    counts = {table: sum([change[0] <= REWRITE for _, change in model.of(table, 1, LATER)]) for table in TABLES}
    sizes = database.shard.chain.stored_bytes_by_table()
    assert {table: sizes.get(table, (0, 0))[1] for table in TABLES} == counts
    assert all(size >= 0 for size, _ in sizes.values())


def after_steps(count: int) -> dict[str, object]:
    """Return arguments that stop packing or pruning after so many transactions."""
    steps: list[None] = []
    return {"stop": lambda: len(steps) >= count, "rest": lambda: steps.append(None)}


@pytest.mark.usefixtures("small")
@pytest.mark.parametrize("seed", range(extent(5, 40)))
def test_blocks_read_the_same_whenever_they_are_packed_and_pruned(tmp_path: Path, seed: int) -> None:
    dice, database, model = random.Random(seed), with_tables(tmp_path / "data"), Model()
    for _ in range(90):
        database.run(*[statement(dice) for _ in range(dice.choice([1, 1, 1, 3]))])
        model.follow(database.reader)
        if dice.random() < 0.15:
            database.shard.chain.pack(**after_steps(dice.choice([1, 3, 1000])))
        if dice.random() < 0.08:
            heights = {table: dice.randint(1, len(model.headers)) for table in dice.sample(TABLES, dice.randint(1, 3))}
            limits = {table: model.time_us(height) for table, height in heights.items()}
            begun = database.shard.pruning.prune(limits, **after_steps(dice.randint(0, 3)))
            database.shard.chain.pack(**after_steps(dice.randint(0, 2)))
            rest = database.shard.pruning.prune(limits)
            for table, height in heights.items():
                assert begun.get(table, 0) + rest.get(table, 0) == model.prune(table, height)
        if dice.random() < 0.03:
            database.close()
            database = Database(tmp_path / "data")
        if dice.random() < 0.2:
            compare(database, model, dice)
    database.shard.chain.pack()
    check_storage(database, model)
    database.shard.pruning.prune(dict.fromkeys(TABLES, LATER))
    for table in TABLES:
        model.prune(table, LATER)
    check_storage(database, model)
    assert database.reader.query("SELECT name FROM fauna_values") == []


@pytest.mark.usefixtures("small")
def test_a_reader_that_races_with_packing_and_pruning_sees_each_block_once(database: Database) -> None:
    dice, model = random.Random(1), Model()
    for _ in range(120):
        database.run(statement(dice))
    model.follow(database.reader)
    leaves = [[leaf_hash(change) for change in changes] for changes in model.changes]

    def rewrite() -> None:
        database.shard.chain.pack()
        for table in TABLES:
            database.shard.pruning.prune({table: LATER})

    rewriter = threading.Thread(target=rewrite)
    rewriter.start()
    with closing(database.shard.chain.open()) as reader:
        while rewriter.is_alive():
            found = [list(reader.changes(block)) for block in reader.blocks(1, LATER)]
            assert [[decode_change(each).leaf or leaf_hash(each) for each in changes] for changes in found] == leaves
            assert list(reader.headers(1, len(leaves))) == model.headers
    rewriter.join()


@pytest.mark.parametrize(("row_bytes", "rows", "bytes_max"), [(200, 100, 150), (1_000, 3_000, 150), (8_000, 40, 150)])
def test_an_update_costs_what_it_changed(database: Database, row_bytes: int, rows: int, bytes_max: int) -> None:
    dice, updates = random.Random(0), 1_100

    def used_after_updates() -> int:
        for _ in range(updates):
            database.run(f"UPDATE t1 SET n = n + 1 WHERE c0 = {dice.randrange(rows)}")
        database.shard.chain.pack()
        return database.reader.query(USED)[0][0]

    keys = f"WITH RECURSIVE keys(k) AS (SELECT 0 UNION ALL SELECT k + 1 FROM keys WHERE k + 1 < {rows})"
    database.run(f"{keys} INSERT INTO t1 SELECT k, 0, randomblob({row_bytes // 2}), hex(randomblob({row_bytes // 4})) FROM keys")
    database.run("INSERT INTO t2 VALUES (1, 0, 0, 0)")
    database.shard.chain.pack()
    loaded = database.reader.query(USED)[0][0]
    assert used_after_updates() - loaded <= bytes_max * updates
    size, changes = database.shard.chain.stored_bytes_by_table()["t1"]
    assert changes == rows + updates and 0.7 * rows * row_bytes < size < rows * row_bytes + bytes_max * updates
    database.shard.pruning.prune({"t1": LATER})
    pruned = database.reader.query(USED)[0][0]
    used_after_updates()
    database.shard.pruning.prune({"t1": LATER})
    assert database.reader.query(USED)[0][0] - pruned <= 64 * updates


def test_pruning_alone_frees_the_pages(database: Database) -> None:
    database.run("INSERT INTO t1 VALUES (1, 0, randomblob(1000), 0)")
    before = database.reader.query(USED)[0][0]
    for _ in range(1_030):
        database.run("UPDATE t1 SET n = n + 1")
    database.shard.pruning.prune({"t1": LATER})
    assert database.reader.query(USED)[0][0] - before < 100 * 1_030


@pytest.mark.parametrize("is_packed", [False, True])
def test_other_tables_are_skipped_without_decompressing(
    database: Database, monkeypatch: pytest.MonkeyPatch, is_packed: bool
) -> None:
    database.run("INSERT INTO t2 VALUES (1, 0, 'one', 0)")
    for first in range(0, 40, 10):
        database.run(*[f"INSERT INTO t1 VALUES ({first + n}, 0, hex(randomblob({first * 7_000 + 500})), 0)" for n in range(10)])
    database.run("UPDATE t1 SET n = 1", "UPDATE t2 SET n = 1")
    if is_packed:
        database.shard.chain.pack()
    sizes: list[int] = []

    class Counting:
        def __init__(self, *arguments: zstd.ZstdDict | None, real: type = zstd.ZstdDecompressor) -> None:
            self._real, self.eof = real(*arguments), True

        def decompress(self, data: bytes, bytes_max: int) -> bytes:
            sizes.append(len(found := self._real.decompress(data, bytes_max)))
            return found

    monkeypatch.setattr(zstd, "ZstdDecompressor", Counting)
    found = [header.height for header, _ in database.reader.payloads_of(["t2"], 1, database.shard.height)]
    assert found == [4, 9] and sum(sizes) < 2 << 20


@pytest.mark.usefixtures("small")
def test_parts_of_format_3_are_read_pruned_and_packed(tmp_path: Path) -> None:
    dice, database, model = random.Random(2), with_tables(tmp_path / "data"), Model()
    for _ in range(50):
        database.run(statement(dice))
    model.follow(database.reader)
    database.close()
    with closing(apsw.Connection(str(database.shard.path))) as connection:
        connection.execute("INSERT INTO fauna_block_parts SELECT place >> 24, place & 0xFFFFFF, payload FROM fauna_parts")
        assert connection.changes() > 5
        for table in ("labels", "parts", "packs", "values", "value_hints", "pack_sizes"):
            connection.execute(f"DROP TABLE fauna_{table}")
        connection.execute("UPDATE fauna_meta SET value = 3 WHERE key = 'format'")
        reader = CheckingReader(connection)
        assert [list(reader.changes(block)) for block in reader.blocks(1, LATER)] == model.changes
    database = Database(tmp_path / "data")
    compare(database, model, dice)
    assert database.shard.pruning.prune({"t1": model.time_us(25)}) == {"t1": model.prune("t1", 25)}
    compare(database, model, dice)
    database.shard.chain.pack()
    check_storage(database, model)
    assert database.reader.query("SELECT height FROM fauna_block_parts") == []


@pytest.mark.parametrize(
    "damage",
    [
        "DELETE FROM fauna_blocks WHERE height = 5",
        "UPDATE fauna_blocks SET hash = zeroblob(32) WHERE height = 5",
        "UPDATE fauna_blocks SET (header, hash) = (SELECT header, hash FROM fauna_blocks WHERE height = 4) WHERE height = 5",
        "UPDATE fauna_blocks SET payload = x'000501' WHERE height = 5",
    ],
)
def test_damaged_blocks_are_left_as_they_are(database: Database, damage: str) -> None:
    for key in range(5):
        database.run(f"INSERT INTO t1 VALUES ({key}, 0, 0, 0)")
    database.reader.query(damage)
    before = database.reader.query("SELECT * FROM fauna_blocks")
    with pytest.raises(Malformed, match="cannot pack the blocks from 1 on: .*faunadb verify"):
        database.shard.chain.pack()
    assert database.reader.query("SELECT * FROM fauna_blocks") == before


def mutations(data: bytes, dice: random.Random) -> Iterator[bytes]:
    for _ in range(2_000):
        changed = bytearray(data[: dice.choice([len(data), dice.randint(1, len(data))])])
        for _ in range(dice.randint(0, 3)):
            changed[dice.randrange(len(changed))] = dice.choice([0, 1, 2, 3, 4, 127, 128, 255, dice.randrange(256)])
        yield bytes(changed)


def test_any_bytes_are_cut_and_joined_exactly_or_refused(database: Database) -> None:
    database.run(f"INSERT INTO t1 VALUES (1, 0, '{'a' * 80}', 1.5), (2, 0, '{'b' * 60}', '{'c' * 20}')")
    database.run("UPDATE t1 SET n = -300", "DELETE FROM t1 WHERE c0 = 2", "INSERT INTO t2 VALUES (1, NULL, 'x', x'00')")
    dice, values = random.Random(3), list[bytes]()
    original = unpacked(database.blocks()[-1].payload)

    def share(table: bytes, key: int, cut: list[bytes], old: int) -> list[int]:
        values.extend(cut)
        return list(range(len(values) - len(cut), len(values)))

    for payload in mutations(original, dice):
        values.clear()
        try:
            assert sum([size for _, _, size in count_changes(payload, 0)]) == len(payload)
            skeleton = cut_values(payload, share)
        except ValueError:
            continue
        assert join_values(skeleton, lambda number: values, 10_000) == payload
        assert value_ids(skeleton) == list(range(len(values)))
    values.clear()
    for skeleton in mutations(cut_values(original, share), dice):
        with suppress(ValueError, IndexError):
            value_ids(skeleton)
            assert len(join_values(skeleton, lambda number: values, 400)) <= 400 + len(skeleton)
