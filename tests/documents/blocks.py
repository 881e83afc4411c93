"""The code blocks of a documentation page, and those that cannot run on a single machine."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

# Readers do not see a comment.  Before a block it says what the block needs that a laptop has not, or that the text has had the
# server stopped.
_BLOCK = re.compile(
    r"(?:^<!-- (?:not run: (?P<reason>[^\n]+?)|(?P<stopped>the server is stopped)) -->\n+)?"
    r"(?:^```(?P<language>[\w-]*)\n(?P<fenced>.*?)^```$|(?P<indented>(?:^    [^\n]*\n(?:\n(?=    ))*)+))",
    re.MULTILINE | re.DOTALL,
)


@dataclass(frozen=True)
class Block:
    """language  sh for those that are only indented
    reason    why it is not run, or ""
    stopped   no server runs any more
    """

    language: str
    code: str
    line: int = 0
    reason: str = ""
    stopped: bool = False


def blocks(page: Path) -> list[Block]:
    text = page.read_text(encoding="utf-8")
    return [
        Block(
            found["language"] or "sh",
            found["fenced"] if found["fenced"] is not None else re.sub("^    ", "", found["indented"], flags=re.MULTILINE),
            text.count("\n", 0, found.end()),
            found["reason"] or "",
            found["stopped"] is not None,
        )
        for found in _BLOCK.finditer(text)
    ]
