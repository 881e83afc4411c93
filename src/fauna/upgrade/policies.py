"""Detection of row policies whose stored text may not mean what their author wrote. Pure.

Earlier releases dropped parts of JSON expressions, casts, literals and WITH queries when they stored a condition. The original
text is lost, so only the operator can repair such a policy.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Table

_AT_RISK: Final = re.compile(r"\b(?:json_\w+\(|cast\(|with |_\w+')")


def policy_advice(tables: Iterable[Table]) -> Iterator[str]:
    """Yield a message for each policy at risk. Those releases recorded no author."""
    for table in tables:
        for policy in table.row_security.policies:
            if not policy.author and any(map(_AT_RISK.search, policy.texts)):
                yield (
                    f"The row policy {quote_name(policy.name)} on {quote_name(table.schema, table.name)} may admit the wrong "
                    "rows, because earlier releases stored some conditions inexactly; create it again from your original text"
                )
