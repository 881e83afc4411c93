"""Detection of the end of a reply, whether its bytes arrive whole, one by one or split anywhere."""

from __future__ import annotations

import random
from itertools import pairwise

import pytest

from fauna import native
from fauna.router.backend.response_parser import DONE, FILE_WANTED, FIRST, MORE, PREPARED, ROWS, ResponseParser


def packets(*payloads: bytes, first: int = 1) -> bytes:
    return b"".join([
        len(payload).to_bytes(3, "little") + bytes([(first + number) & 0xFF]) + payload for number, payload in enumerate(payloads)
    ])  # fmt: skip


COLUMN = b"\x03def\x01d\x01t\x01t\x01c\x01c\x0c\x2d\x00\xe0\x01\x00\x00\xfd\x00\x00\x00\x00\x00"
ERROR = b"\xff\x7a\x04#42S02Table 'd.t' doesn't exist"


def ok(status: int = 2, affected: bytes = b"\x00", insert_id: bytes = b"\x00", head: bytes = b"\x00", info: bytes = b"") -> bytes:
    return head + affected + insert_id + status.to_bytes(2, "little") + b"\x00\x00" + info


def eof(status: int = 2) -> bytes:
    return b"\xfe\x00\x00" + status.to_bytes(2, "little")


END = ok(head=b"\xfe")  # of rows, with CLIENT_DEPRECATE_EOF
CASES = {
    "ok": (True, FIRST, packets(ok(3, b"\xfc\x10\x27", b"\xfd\x01\x02\x03")), 3),
    "ok with a long text": (False, FIRST, packets(ok(2, info=b"x" * 300)), 2),
    "an error": (True, FIRST, packets(ERROR), 2),
    "rows": (True, FIRST, packets(b"\x01", COLUMN, b"\x01a", b"\xfb", b"\x00", END), 2),
    "no rows": (True, FIRST, packets(b"\x02", COLUMN, COLUMN, END), 2),
    "rows, with EOF packets": (False, FIRST, packets(b"\x01", COLUMN, eof(), b"\x01a", b"\xfe" + b"x" * 40, eof(3)), 3),
    "rows that an error ends": (True, FIRST, packets(b"\x01", COLUMN, b"\x01a", ERROR), 2),
    "two results": (True, FIRST, packets(b"\x01", COLUMN, b"\x01a", ok(10, head=b"\xfe"), ok(3)), 3),
    "a cursor": (False, FIRST, packets(b"\x01", COLUMN, eof(66)), 66),
    "a cursor, without EOF packets": (True, FIRST, packets(b"\x01", COLUMN, ok(66, head=b"\xfe")), 66),
    "fetched rows": (False, ROWS, packets(b"\x00\x00\x01a", eof(130)), 130),
    "prepared": (True, PREPARED, packets(b"\x00\x07\x00\x00\x00\x01\x00\x02\x00\x00\x00\x00", COLUMN, COLUMN, COLUMN), 2),
    "prepared, with EOF packets": (
        False, PREPARED, packets(b"\x00\x07\x00\x00\x00\x01\x00\x02\x00\x00\x00\x00", COLUMN, COLUMN, eof(), COLUMN, eof()), 2,
    ),
    "prepared without anything": (True, PREPARED, packets(b"\x00\x07\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"), 2),
}  # fmt: skip


@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize("size", [1, 2, 3, 5, 7, 1000])
def test_the_end_is_found(case: str, size: int) -> None:
    deprecate_eof, kind, reply, status = CASES[case]
    end = ResponseParser(deprecate_eof)
    for _ in range(2):  # the next command's reply, too
        end.begin(kind)
        pieces = [reply[start : start + size] for start in range(0, len(reply), size)]
        assert [end.feed(piece) for piece in pieces] == [MORE] * (len(pieces) - 1) + [DONE]
        assert end.status == status
    assert end.error == (1146 if reply.endswith(ERROR) else 0)


def test_what_an_ok_packet_tells() -> None:
    end = ResponseParser(True)
    end.begin(FIRST)
    end.feed(packets(b"\x00\x01\x2a\x03\x00\x05\x00"))
    assert (end.insert_id, end.status, end.warnings) == (42, 3, 5)


def test_a_file_is_asked_for() -> None:
    end = ResponseParser(True)
    end.begin(FIRST)
    assert end.feed(packets(b"\xfb/tmp/rows.csv")) == FILE_WANTED
    assert end.feed(packets(ok(), first=4)) == DONE


def test_a_row_of_more_than_a_packet() -> None:
    """A continuation packet may begin like an end packet."""
    long = b"\xfe" + (0x1000000).to_bytes(8, "little") + b"x" * (0xFFFFFF - 9)
    end = ResponseParser(True)
    end.begin(FIRST)
    assert end.feed(packets(b"\x01", COLUMN, long, b"\xfe\x00\x00\x02\x00", b"\x01a")) == MORE
    assert end.feed(packets(END)) == DONE


@pytest.mark.parametrize("seed", range(40))
def test_many_rows_are_followed_alike_with_c_and_without(seed: int) -> None:
    dice = random.Random(seed)
    deprecate_eof, fails = dice.random() < 0.5, dice.random() < 0.3
    rows = [bytes([dice.choice([0, 1, 0xFB, 0xFC, 0xFD])]) + dice.randbytes(dice.choice([0, 3, 40, 700])) for _ in range(300)]
    last = ERROR if fails else ok(3, head=b"\xfe") if deprecate_eof else eof(3)
    reply = packets(b"\x01", COLUMN, *([] if deprecate_eof else [eof()]), *rows, last)
    cuts = [0, *sorted(dice.sample(range(1, len(reply)), dice.choice([0, 3, 200]))), len(reply)]
    for in_c in (False, True):
        native.turn(in_c)
        end = ResponseParser(deprecate_eof)
        native.turn(True)
        end.begin(FIRST)
        verdicts = [end.feed(reply[start:stop]) for start, stop in pairwise(cuts)]
        assert verdicts == [MORE] * (len(cuts) - 2) + [DONE]
        assert (end.error, end.status) == ((1146, 2) if fails else (0, 3))
