"""Forms of WITH that MariaDB lacks: each takes effect or is refused."""

from __future__ import annotations

import pytest

from fauna.errors import SqlError

from .conftest import rows


def test_a_with_clause_in_parentheses_is_kept(session):
    assert rows(session, "WITH a AS (SELECT 1 x) (WITH b AS (SELECT x + 1 y FROM a) SELECT * FROM a, b)") == [(1, 2)]


@pytest.mark.parametrize(
    "body",
    [
        "SELECT 1 n UNION ALL SELECT n + 1 FROM r WHERE n < 5 ORDER BY n DESC LIMIT 2",
        "SELECT 1 n UNION ALL SELECT n + 1 FROM r WHERE n < 5 ORDER BY n FETCH FIRST 1 ROWS WITH TIES",
        "SELECT 1 n UNION ALL (WITH y AS (SELECT 2 s) SELECT n + s FROM r, y WHERE n < 4)",
        "WITH y AS (SELECT n FROM r) SELECT 1 n UNION ALL SELECT n + 1 FROM y WHERE n < 4",
    ],
)
def test_a_recursion_refuses_clauses_that_it_cannot_follow(session, body):
    with pytest.raises(SqlError) as refused:
        rows(session, f"WITH RECURSIVE r AS ({body}) SELECT * FROM r")
    assert refused.value.errno == 1235
