"""Possessive groups must work on Python 3.11.0 to 3.11.4, which includes Debian 12's.

There, a repetition that fails halfway leaves the match position advanced (CPython issue 106052). A last alternative that always
fails, `|(?!)`, resets it.
"""

import ast
import re

from tests.harness.faunadb import ROOT

UNGUARDED = re.compile(r"(?<![^\\]\\)(?<!\|\(\?!\))(?<!\()\)(?:[*+?]|\{(?:\d*,?\d*|\{.*?\})\})\+")


def test_the_search_finds_unguarded_groups():
    assert all(UNGUARDED.search(text) for text in ("(?:ab)*+", r"(?:a|\\)++", "(?:ab){2,}+", "(?:a(?!b))?+"))
    assert not any(UNGUARDED.search(text) for text in ("(?:ab|(?!))*+", r"a\)*+", "[ab]*+", "(?:ab)+"))


def test_every_possessive_group_ends_with_a_failing_alternative():
    found = []
    for path in (ROOT / "src" / "fauna").rglob("*.py"):
        if UNGUARDED.search(source := path.read_text()):
            strings = [node for node in ast.walk(ast.parse(source)) if isinstance(node, (ast.Constant, ast.JoinedStr))]
            texts = [ast.unparse(node) if isinstance(node, ast.JoinedStr) else node.value for node in strings]
            texts = [text.decode("latin1") if isinstance(text, bytes) else text for text in texts]
            found += [(path.name, text) for text in texts if isinstance(text, str) and UNGUARDED.search(text)]
    assert found == []
