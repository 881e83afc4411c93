"""Transforms of character sets and collations."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import takewhile
from typing import Final

from fauna.catalog.charsets import find_charset
from fauna.foreign.context import Context
from fauna.foreign.tree import NOTHING, Node, Phrase, Tree
from fauna.parser.lexer import HEX, STRING, WORD, hex_to_bytes

CHARSET_REPLACED: Final = "the character set gb18030: utf8mb4 has the same characters, with other bytes and in another order"
_UNICODE_COLLATION: Final = re.compile(
    r"(?P<charset>[a-z0-9]+)_(?:\w+_)?(?P<family>0900|uca1400)_(?:\w+?_)??(?P<pad>nopad_)?(?P<level>a[is]_c[is]|bin)(?:_ks)?"
)
_BEFORE_COLLATION: Final = ("COLLATE", "COLLATION_CONNECTION", "COLLATION_DATABASE", "COLLATION_SERVER")
_NEAREST: Final = {"utf8mb3_tolower_ci": "utf8mb3_uca1400_as_ci", "utf8mb4_nopad_bin": "utf8mb4_0900_bin"}


def _value_of(keyword: Node) -> Node:
    return keyword.next.next if keyword.next.key in ("=", ":=") else keyword.next


def charset_in(node: Node) -> Node:
    """Return the name in the CHARSET or CHARACTER SET clause that begins at a node."""
    if node.key == "CHARACTER" and node.next.key == "SET":
        return _value_of(node.next)
    return _value_of(node) if node.key == "CHARSET" else NOTHING


def _collation_of(node: Node) -> Node:
    return _value_of(node) if node.key in _BEFORE_COLLATION else NOTHING


def converts_as_casts(tree: Tree, context: Context) -> None:
    """Turn CONVERT(x USING utf8mb4), which cannot name a collation, into CONVERT(x, CHAR CHARSET utf8mb4)."""
    for _, arguments in tree.top.calls("CONVERT"):
        using, outer = arguments.inner.find("USING"), arguments.up
        charset = using.next.value.lower()
        if not charset.startswith("utf8") or not context.source.default_collation(charset):
            continue
        while outer and not outer.prev.key.startswith("JSON_"):
            outer = outer.up
        # In MariaDB, CONVERT keeps the JSON type, and yields to the collation of a column, which is usually the database's.
        if context.source.is_mysql or not outer and "_general_ci" not in (context.collation_of("database") or ""):
            using.text = ", char charset"


def implied_collations(tree: Tree, context: Context) -> None:
    """Spell out the source's collation for the casts, parameters, variables and tables that name only a character set."""
    in_table = False
    for node in tree.tokens if context.source.default_collation() else ():
        in_table = node.key == "TABLE" and node.prev.key in ("CREATE", "ALTER", "REPLACE", "TEMPORARY") or in_table
        in_table &= node.key != ";"
        is_text = (node.prev.prev if node.prev.key == "(" else node.prev).key.endswith(("CHAR", "TEXT"))
        if node.key == "PATH" and node.next.kind == STRING and is_text:
            if collation := context.collation_of("connection" if context.source.is_mysql else "database"):  # in JSON_TABLE
                node.prev.last.text += f" collate {collation}"
        elif (name := charset_in(node)) and (in_table or is_text or node.prev.key == "("):
            others = _attributes_around(node) if in_table else Phrase([name.next])
            if not others.has("COLLATE", "BINARY") and (collation := context.source.default_collation(name.value.lower())):
                name.text += f" collate {collation}"


def _attributes_around(node: Node) -> Phrase:
    """Return the attributes of the column, or the options of the table, that include a node."""
    while node.prev and node.prev.key not in ("(", ";", "AS") and (node.prev.key != "," or not node.up):
        node = node.prev
    ends = (";", "SELECT", ",") if node.up else (";", "SELECT", "(")
    return Phrase(takewhile(lambda each: each.key not in ends, node.to(NOTHING)))


def nearest_collations(tree: Tree, context: Context) -> Iterator[str]:
    for node in filter(None, map(_collation_of, tree.tokens)):
        names = [node.value.lower()]
        while (nearest := _nearest(names[-1])) and nearest not in names and not context.target.has_collation(names[-1]):
            names.append(nearest)
        if len(names) > 1:
            node.text = names[-1] if node.kind == WORD else node.text[0] + names[-1] + node.text[-1]
            yield f"{names[0]} is replaced by {names[-1]}"


def _nearest(name: str) -> str | None:
    """Replace a language's collation by the general one, and a general one by the other server family's."""
    if name.isidentifier() and name.endswith(("_general1400_as_ci", "_general_mysql500_ci")):
        return name.replace("general1400", "uca1400").replace("_mysql500", "")
    found = _UNICODE_COLLATION.fullmatch(name)
    if found is None:
        return _NEAREST.get(name)
    charset, level = found["charset"], found["level"]
    if found["family"] == "0900":
        if not level.endswith("_ci"):
            return "utf8mb4_nopad_bin"
        general, other = f"utf8mb4_0900_{level}", f"utf8mb4_uca1400_nopad_{level}"
    else:
        general = f"{charset}_uca1400_{found['pad'] or ''}{level}"
        other = f"utf8mb4_0900_{level.replace('ai_cs', 'as_cs')}"
        if charset != "utf8mb4":
            other = f"{charset}_unicode_520_ci" if level == "ai_ci" else f"{charset}_bin"
    return other if name == general else general


def hexadecimal_defaults(tree: Tree, context: Context) -> Iterator[str]:
    """Convert the text defaults that MySQL prints as bytes because utf8mb3 lacks a character."""
    for column in tree.columns:
        default = column.find("DEFAULT").next
        if default.kind != HEX or default.text[0] != "0" or column.type.key not in ("VARCHAR", "CHAR", "ENUM", "SET"):
            continue
        name = next(filter(None, map(charset_in, [*column, *tree.options])), NOTHING).value
        data = hex_to_bytes(default.text[2:])
        if name == "gb18030":
            default.text = f"0x{data.decode(name, 'replace').encode().hex()}"
        elif context.target.is_faunadb and not name.startswith(("utf", "binary")) and (charset := find_charset(name)):
            if "\ufffd" in (text := data.decode(charset.codec, "replace")):
                yield f"in the default {default.text} of the column {column.name.text}, unassigned {name} codes: they are ?"
                default.text = f"0x{text.encode(charset.codec, 'replace').hex()}"


def gb18030_as_utf8mb4(tree: Tree, context: Context) -> Iterator[str]:
    """Replace the character set of stored text.  That of SET NAMES describes a dump's bytes, and has no substitute."""
    for node in tree.tokens if tree.kind else ():
        name = node.next if node.key == "USING" else charset_in(node) or _collation_of(node)
        if name.value.startswith("gb18030"):
            name.text = name.text.replace("gb18030", "utf8mb4").replace("_chinese_ci", "_general_ci")
            yield CHARSET_REPLACED


def yield_to_column(tree: Tree, mixed: set[str]) -> str:
    """Give a cast the collation that conflicts with its default one, because in MariaDB 11 a column outranks a cast."""
    for node in tree.tokens:
        name = _collation_of(node)
        others = [each for each in mixed - {name.value} if each.startswith(f"{node.prev.value}_")]
        is_default = name.value.endswith(("_0900_ai_ci", "_uca1400_ai_ci")) and node.prev.prev.key == "CHARSET"
        if is_default and not name.next and name.value in mixed and len(others) == 1:
            name.text = others[0]
            return f"the collation {name.value} of a cast, which conflicts with a column's: the cast uses {others[0]}"
    return ""
