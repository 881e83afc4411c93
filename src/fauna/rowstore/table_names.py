"""The physical table names in the text of an engine statement. Pure."""

from __future__ import annotations

import re
from typing import Final

TABLE_NAME: Final = re.compile(r"\bt([0-9]{1,19})\b")
"""Group 1 is the table's id."""
