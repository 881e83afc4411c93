"""Generator of the character set mappings in which a running private MariaDB server differs from Python's codecs.

    python tools/character_sets.py --socket /path/to/mariadb.sock

Writes src/fauna/catalog/encodings.json, read by fauna.parser.encodings:

    {"latin1": {"bytes": "…"}}              single-byte sets: the character of each byte, U+FFFE for none
    {"ujis": {"own": {"f5a1": "…"}}}        others: runs of characters, by first code, that Python lacks or maps differently

A character set on which Python and MariaDB agree is omitted.
"""

from __future__ import annotations

import argparse
import json
from pathlib import Path
from typing import Any

import pymysql

from fauna.parser.encodings import BASES

OUT = Path(__file__).parent.parent / "src/fauna/catalog/encodings.json"
NONE = "\ufffe"
PYTHON = {
    "armscii8": "latin-1", "ascii": "ascii", "cp1250": "cp1250", "cp1251": "cp1251", "cp1256": "cp1256", "cp1257": "cp1257",
    "cp850": "cp850", "cp852": "cp852", "cp866": "cp866", "dec8": "latin-1", "geostd8": "latin-1", "greek": "iso8859_7",
    "hebrew": "iso8859_8", "hp8": "hp_roman8", "keybcs2": "latin-1", "koi8r": "koi8_r", "koi8u": "koi8_u", "latin1": "cp1252",
    "latin2": "iso8859_2", "latin5": "iso8859_9", "latin7": "iso8859_13", "macce": "mac_latin2", "macroman": "mac_roman",
    "swe7": "ascii", "tis620": "tis_620",
}  # fmt: skip


def asked(cursor: Any, charset: str, prefix: str, numbers: str) -> dict[bytes, str]:
    """Return the character of each valid code."""
    cursor.execute(
        f"SELECT UNHEX(CONCAT('{prefix}', HEX(seq))), HEX(CONVERT(CONVERT(UNHEX(CONCAT('{prefix}', HEX(seq))) USING {charset}) "
        f"USING utf32)) FROM mysql.{numbers} ORDER BY seq"
    )
    found = {}
    for code, answer in cursor.fetchall():
        text = "" if answer is None else bytes.fromhex(answer).decode("utf-32-be")
        if len(text) == 1 and text != "\ufffd" and (text != "?" or code == b"?"):
            found[code] = text
    return found


def decoded(code: bytes, codec: str) -> str:
    try:
        return code.decode(codec)
    except UnicodeDecodeError:
        return NONE


def one_byte(cursor: Any, charset: str) -> dict[str, Any]:
    known = asked(cursor, charset, "", "seq_0_to_255")
    table = "".join(known.get(bytes((byte,)), NONE) for byte in range(256))
    same = all(decoded(bytes((byte,)), PYTHON[charset]) == table[byte] for byte in range(256))
    return {} if same else {"bytes": table}


def several_bytes(cursor: Any, charset: str, bytes_max: int) -> dict[str, Any]:
    known = asked(cursor, charset, "", "seq_0_to_255") | asked(cursor, charset, "", "seq_32768_to_65535")
    if bytes_max > 2:
        known |= asked(cursor, charset, "8F", "seq_32768_to_65535")
    own: dict[str, str] = {}
    first, following = "", 0
    for code, char in sorted(known.items(), key=lambda item: (len(item[0]), item[0])):
        if decoded(code, BASES[charset]) == char:
            continue
        number = int.from_bytes(code, "big")
        if first and number == following:
            own[first] += char
        else:
            first = code.hex()
            own[first] = char
        following = number + 1
    return {"own": own} if own else {}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--socket", required=True)
    parser.add_argument("--password", default="", help="root's")
    given = parser.parse_args()
    cursor = pymysql.connect(unix_socket=given.socket, user="root", password=given.password, charset="utf8mb4").cursor()
    cursor.execute("SELECT character_set_name, maxlen FROM information_schema.character_sets ORDER BY 1")
    found = {}
    for charset, bytes_max in cursor.fetchall():
        if charset in BASES:
            found[charset] = several_bytes(cursor, charset, bytes_max)
        elif charset in PYTHON:
            found[charset] = one_byte(cursor, charset)
    lines = [f"{json.dumps(name)}: {json.dumps(table, ensure_ascii=False)}" for name, table in found.items() if table]
    OUT.write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")


if __name__ == "__main__":
    main()
