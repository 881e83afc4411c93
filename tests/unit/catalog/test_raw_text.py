"""Any bytes come back from text, whatever character set they are read in, and statements end where MariaDB ends them."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fauna.catalog.charsets import CHARSETS
from fauna.parser.raw_text import as_text, is_text, kept, of_statement, raw, with_shown_bytes

SETS = [name for name in CHARSETS if name not in ("binary", "ucs2", "utf16", "utf16le", "utf32")]
# Backslashes and quotes; first bytes, second bytes, codes with another name, halves of characters.
BYTES = st.lists(st.sampled_from(b"\\'\"a @\x7f\x80\x81\x8f\x98\xa1\xd0\xe9\xed\xfa\xfe\xff")).map(bytes)


@pytest.mark.parametrize("charset", SETS)
@settings(deadline=None)  # the first example of a set reads its tables
@given(data=BYTES)
def test_bytes_come_back(charset: str, data: bytes) -> None:
    codec = CHARSETS[charset].codec
    assert raw(kept(data, codec), codec) == data
    assert raw(of_statement(data, codec), codec) == data


@pytest.mark.parametrize("charset", SETS)
def test_text_is_text(charset: str) -> None:
    codec = CHARSETS[charset].codec
    text = "".join(char for char in "aÀéßЖж中文€" if char.encode(codec, "ignore"))
    assert kept(text.encode(codec), codec) == text
    assert is_text(text) and not is_text(text + "\udcff")


def test_a_second_byte_is_no_backslash() -> None:
    assert of_statement(b"'\x81\x5c'", CHARSETS["gbk"].codec) == "'乗'"
    # 0xA2 0x5C has the form of a character, though there is none.
    assert of_statement(b"'\xa2\x5c'", CHARSETS["gbk"].codec) == "'\udca2\udc5c'"
    # libmariadb writes the bytes FE 27 so.
    assert of_statement(b"'\\\xfe\\''", CHARSETS["gbk"].codec) == "'\\\udcfe\\''"


def test_codes_with_two_names() -> None:
    """cp932 has 'ⅰ' twice; the second code stays itself until the text is stored."""
    codec = CHARSETS["cp932"].codec
    [code] = {b"\xee\xef", b"\xfa\x40"} - {"ⅰ".encode(codec)}
    text = kept(code, codec)
    assert not is_text(text) and raw(text, codec) == code
    assert as_text(text, codec) == "ⅰ"


def test_bytes_are_shown() -> None:
    assert with_shown_bytes("a\udcff'é") == "a\\xFF'é"
