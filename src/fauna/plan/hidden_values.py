"""Messages without the values that they would quote.

The engine computes a VIRTUAL column whenever its plan needs it, also for rows that a policy hides, and a value that does not
convert ends up in a warning or an error.  A statement that may do so reports such conditions without the value.
"""

from __future__ import annotations

import re
from typing import Final

HIDING: Final = "hiding"
"""The key in `StatementContext.scratch` of such a statement."""
_OF_VALUES: Final = frozenset({1139, 1292, 1298, 1300, 1366, 1367, 1411, 1525, 1649, 1690, 1916, 1918, 1919, 1977})
_QUOTED: Final = re.compile("'.*'", re.DOTALL)


def without_value(errno: int, message: str) -> str:
    return _QUOTED.sub("'<hidden>'", message) if errno in _OF_VALUES else message
