"""A data node's responses, as packets."""

from __future__ import annotations

from fauna.router.backend.response_parser import FIRST, PREPARED, ROWS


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
