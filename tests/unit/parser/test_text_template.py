"""Text templates: the statements that have one, and the parts that it keeps."""

from __future__ import annotations

import pytest

from fauna.parser.normalize import normalize
from fauna.parser.text_template import Hole, text_template


@pytest.mark.parametrize(
    ("text", "holes", "template"),
    [
        ("SELECT a FROM t1", 0, "SELECT a FROM t1"),
        (" SELECT a FROM t WHERE b = 5 AND c = 'é' ;\n", 2, " SELECT a FROM t WHERE b = \x01 AND c = \x07 ;\n"),
        ("SELECT a FROM t WHERE b = 5 AND c = 'x' LIMIT 21", 1, "SELECT a FROM t WHERE b = \x01 AND c = 'x' LIMIT 21"),
        ("SELECT `1` FROM t /* 2 */ WHERE b = 3", 1, "SELECT `1` FROM t /* 2 */ WHERE b = \x01"),
        ("SELECT a FROM t WHERE b = 1.5", 1, None),
        ("SELECT a FROM t WHERE b = 4294967296", 1, None),
        ("SELECT a FROM t WHERE b = 05", 1, None),
        ("SELECT a FROM t WHERE b = 'it''s'", 1, None),
        ('SELECT a FROM t WHERE b = "x"', 1, None),
        ("SELECT a FROM t WHERE b = 1 AND c = '\x01'", 1, None),
        ("SELECT `\x07` FROM t WHERE b = 1.5", 1, None),
    ],
)
def test_templates(text, holes, template):
    assert text_template(text, normalize(text), [Hole.ANY] * holes) == template
