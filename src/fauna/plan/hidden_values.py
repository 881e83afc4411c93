"""Messages without the values that they would quote.

A value that does not convert ends up in a warning or an error.  Some statements compute with values that their account must
not see: generated columns of rows that a policy hides, and ENCRYPTED columns in a CHECK, a view or a policy.  They
report such conditions without the value.
"""

from __future__ import annotations

import re
from typing import Final

from fauna import deferred

HIDING: Final = "hiding"
"""The key in `StatementContext.scratch` of such a statement."""
IN_POLICY: Final = "in policy"
"""The key that is in `StatementContext.scratch` while a row policy's condition is evaluated, and after an error in it."""
_OF_VALUES: Final = frozenset({1139, 1292, 1298, 1300, 1366, 1367, 1411, 1525, 1649, 1690, 1916, 1918, 1919, 1977, 3057})
_QUOTED: Final = deferred.pattern("'.*'", re.DOTALL)


def without_value(errno: int, message: str) -> str:
    return _QUOTED.sub("'<hidden>'", message) if errno in _OF_VALUES else message
