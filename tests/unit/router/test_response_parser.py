"""Detection of the end of a reply, whether its bytes arrive whole, one by one or split anywhere."""

from __future__ import annotations

import random
from itertools import pairwise

import pytest

from fauna.router.backend.response_parser import DONE, FILE_WANTED, FIRST, MORE, ResponseParser
from tests.unit.router.responses import CASES, COLUMN, END, ERROR, eof, ok, packets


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
def test_many_rows_are_followed(seed: int) -> None:
    dice = random.Random(seed)
    deprecate_eof, fails = dice.random() < 0.5, dice.random() < 0.3
    rows = [bytes([dice.choice([0, 1, 0xFB, 0xFC, 0xFD])]) + dice.randbytes(dice.choice([0, 3, 40, 700])) for _ in range(300)]
    last = ERROR if fails else ok(3, head=b"\xfe") if deprecate_eof else eof(3)
    reply = packets(b"\x01", COLUMN, *([] if deprecate_eof else [eof()]), *rows, last)
    cuts = [0, *sorted(dice.sample(range(1, len(reply)), dice.choice([0, 3, 200]))), len(reply)]
    end = ResponseParser(deprecate_eof)
    end.begin(FIRST)
    verdicts = [end.feed(reply[start:stop]) for start, stop in pairwise(cuts)]
    assert verdicts == [MORE] * (len(cuts) - 2) + [DONE]
    assert (end.error, end.status) == ((1146, 2) if fails else (0, 3))
