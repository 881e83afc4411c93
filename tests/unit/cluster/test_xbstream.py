"""A copy that holds a file twice is recognized, however the stream is cut into pieces."""

import random
import struct

import pytest

from fauna.cluster.mariadb.xbstream import RepeatedFiles


def chunk(path, payload=None):
    head = struct.pack("<8sBcI", b"XBSTCK01", 0, b"E" if payload is None else b"P", len(path)) + path
    return head if payload is None else head + struct.pack("<QQI", len(payload), 0, 0) + payload


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize("repeated", ["", "a.ibd"])
def test_a_repeated_file(seed, repeated):
    dice = random.Random(seed)
    lookalike = chunk(b"b.ibd") * dice.randrange(9)  # a table's rows may hold anything
    stream = chunk(b"a.ibd", lookalike) + chunk(b"b.ibd", b"x" * 99) + chunk(b"a.ibd") + chunk(b"b.ibd", b"") + chunk(b"b.ibd")
    stream += chunk(repeated.encode() or b"c.ibd", b"y")
    files, size = RepeatedFiles(), dice.randrange(1, 200)
    assert next(filter(None, (files.find(stream[at : at + size]) for at in range(0, len(stream), size))), "") == repeated
