"""Planning work grows in proportion to the number of members of a UNION."""

import pytest

from fauna import database
from tests.unit.session.work import Meter


@pytest.mark.parametrize(
    "query", ["{}", "SELECT COUNT(*) FROM ({}) x", "WITH x AS ({}) SELECT * FROM x", "SELECT 1 IN ({})", "INSERT INTO t {}"]
)
@pytest.mark.parametrize("operator", [" UNION ", " UNION ALL "])
def test_a_long_union(tmp_path, query, operator):
    with database.connect(path=tmp_path, database="d") as db:
        db.execute("CREATE TABLE t (n INT)")

        def calls(members):
            text = query.format(operator.join(f"SELECT {n}" for n in range(members)))
            return Meter().of(lambda: db.execute(text)).calls

        calls(2)
        assert 2 < calls(160) / calls(40) < 6
