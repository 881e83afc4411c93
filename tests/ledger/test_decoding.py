"""The decoder: its values equal those of SELECT, and damaged events raise only BinlogError."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from random import Random

import pytest

from fauna.binlog.cursor import BinlogError
from fauna.binlog.decoder import HEADER, Decoder
from fauna.binlog.events import Rows
from fauna.binlog.gtid import Gtid, Position
from fauna.binlog.rows import RowDecoder
from fauna.binlog.stream import raw_events
from fauna.binlog.table_map import TableMap
from fauna.catalog.charsets import CHARSETS
from fauna.catalog.schema import Catalog, Table
from fauna.ledger.ledger import Options
from fauna.ledger.start import open_ledger
from fauna.link.address import address_of
from fauna.link.server_link import ServerLink
from fauna.settings import Settings
from tests.harness.server import Server
from tests.ledger import samples
from tests.ledger.pair import Pair, followed, position_of, run, uri

UUID = "123e4567-e89b-12d3-a456-426614174000"


@contextmanager
def compression(source: Server, is_on: bool) -> Iterator[None]:
    name = "binlog_transaction_compression" if "mysql" in source.name else "log_bin_compress"
    source.query(f"SET GLOBAL {name} = {int(is_on)}")
    try:
        yield
    finally:
        source.query(f"SET GLOBAL {name} = 0")


def must_copy_alike(pair: Pair, change: str) -> None:
    """Check that a new copy equals SELECT, and that the binlog's before-images match it."""
    with followed(pair.source) as copied, pair.following():
        copied.follow(change)


def test_every_type(pair: Pair) -> None:
    fill, change = samples.script("mariadb" in pair.source.name)
    pair.follow(fill)
    must_copy_alike(pair, change)


def test_compressed_events(pair: Pair) -> None:
    with compression(pair.source, True):
        pair.follow(";".join(samples.script("mariadb" in pair.source.name)) + "; DELETE FROM t0")


def test_every_character_set(pair: Pair) -> None:
    characters = "".join(map(chr, [*range(0xD800), *range(0xE000, 0xFFFD), 0x1F600]))
    names = [row[0] for row in pair.source.query("SHOW CHARACTER SET") if row[0] in CHARSETS]
    assert len(names) >= 40
    script = [f"SET sql_mode = '', @all = _utf8mb4 X'{characters.encode().hex()}'"]
    for name in names:
        script += [
            f"CREATE TABLE t_{name} (n INT, c CHAR(100), v VARCHAR(300), t MEDIUMTEXT, e ENUM('a', 'b')) CHARSET {name}"
            + ("" if name == "binary" else f" COLLATE {name}_bin"),  # FaunaDB lacks some default collations
            f"SET @own = REPLACE(CONVERT(@all USING {name}), '?', '')",
            f"INSERT INTO t_{name} VALUES (0, RIGHT(@own, 50), LEFT(@own, 300), @own, 'b'), (1, 'a ', 'a ', '', 'a')",
        ]
    pair.follow(";".join(script))
    must_copy_alike(pair, ";".join(f"UPDATE t_{name} SET n = n + 1" for name in names))


def _framed(data: bytes) -> bytes:
    """Give an event without a checksum its right size and checksum, so that damage reaches the code behind those checks."""
    data = data[:9] + (len(data) + 4).to_bytes(4, "little") + data[13:]
    return data + zlib.crc32(data).to_bytes(4, "little")


def _damaged(random: Random, event: bytes) -> bytes:
    data = bytearray(event[:-4])
    for _ in range(random.randint(1, 4)):
        at = random.randrange(min(len(data), random.choice([60, 400, 1 << 20])) + 1)
        data[at : at + random.choice([0, 1, 1, 1, 1, 8, 1 << 20])] = random.choice([b"", b"\0", b"\xff", random.randbytes(1)])
    return _framed(bytes(data))


def _count_images(events: list[bytes], catalog: Catalog, is_mariadb: bool) -> int:
    decoder, count = Decoder(is_mariadb), 0
    for event in (event for data in events for event in decoder.decode(data)):
        if isinstance(event, Rows) and isinstance(table := catalog.relation("d", event.table.name), Table):
            count += len(list(RowDecoder(event.table, table.columns).images(event)))
    return count


@pytest.mark.parametrize("rounds", [4_000, pytest.param(100_000, marks=pytest.mark.long)])
def test_fuzz(source: Server, tmp_path: Path, rounds: int) -> None:
    is_mariadb, address, start = "mariadb" in source.name, address_of(uri(source), {}), position_of(source)
    fill, change = samples.script(is_mariadb)
    run(source, fill)
    with compression(source, True):
        run(source, change)
    run(source, "CREATE TABLE the_end (n INT)")
    events = []
    with closing(ServerLink(address)) as link:
        for event in raw_events(link, start, is_mariadb):
            events.append(event)
            if b"the_end" in event:
                break
    with closing(open_ledger(Settings(data=tmp_path), address, Options())) as instance:
        catalog = instance.storage.catalog
    assert _count_images(events, catalog, is_mariadb) > 100
    with pytest.raises(BinlogError, match="checksum"):
        _count_images([events[1], events[-1].replace(b"the_end", b"the_End")], catalog, is_mariadb)
    random, decoded = Random(rounds), 0
    for _ in range(rounds):
        at = random.randrange(1, len(events) - 1)
        with suppress(BinlogError):
            decoded += _count_images(
                [events[1], events[at - 1], _damaged(random, events[at]), events[at + 1]], catalog, is_mariadb
            )
    assert decoded


@pytest.mark.parametrize(("code", "message"), [(99, "event type 99 is not supported"), (26, "incident"), (34, "gtid_mode")])
def test_unknown_events_are_refused(code: int, message: str) -> None:
    with pytest.raises(BinlogError, match=message):
        list(Decoder(True).decode(HEADER.pack(0, code, 1, HEADER.size, 0)))


def test_an_unknown_event_is_skipped_if_it_is_flagged_as_ignorable() -> None:
    assert not list(Decoder(False).decode(HEADER.pack(0, 43, 1, HEADER.size, 0x80)))


def test_unknown_types_are_refused() -> None:
    with pytest.raises(BinlogError, match="d.t cannot be read: the column type 99"):
        RowDecoder(TableMap("d", "t", bytes([1, 99, 0, 0]), True), ())


def test_positions() -> None:
    gaps = Position.parse(f"{UUID}:1-3:5:9-10")
    assert str(gaps.after(Gtid(UUID, 4))) == f"{UUID}:1-5:9-10"
    assert gaps.lacks(Position.parse(f"{UUID}:2-11")) == 5 and Gtid(UUID, 4) not in gaps
    domains = Position.parse("1-2-7,0-1-5")
    assert str(domains.after(Gtid("0", 6, 3))) == "0-3-6,1-2-7"
    assert domains.lacks(Position.parse("0-1-8,1-2-3,2-1-1")) == 4
    tagged = Position.parse(f"{UUID}:1-2:fix:1:3:z:7")
    assert Gtid(f"{UUID}:fix", 3) in tagged and Gtid(UUID, 3) not in tagged and Position.parse(str(tagged)) == tagged
