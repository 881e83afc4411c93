"""Which definitions without an origin, as older releases stored them, belong to one table."""

from dataclasses import replace

import pytest

from fauna.catalog.lineage import continues, successors
from fauna.catalog.policies import RowSecurity
from fauna.catalog.schema import Table

FIRST = Table(id=1, schema="d", name="t", columns=(), created="2026-01-01 00:00:00")
ALTERED = replace(FIRST, id=2, comment="altered")
SECURED = replace(FIRST, row_security=RowSecurity(enabled=True))


@pytest.mark.parametrize(
    ("earlier", "later", "expected"),
    [
        (FIRST, ALTERED, True),
        (FIRST, replace(ALTERED, created="2026-01-01 00:00:01"), False),
        (FIRST, replace(ALTERED, origin=2), False),
        (SECURED, replace(SECURED, id=2), True),
        (SECURED, ALTERED, False),
    ],
)
def test_a_table_continues_another_of_its_creation_time(earlier, later, expected):
    assert continues(earlier, later) == expected
    assert successors([earlier], [later]) == ({1: 2} if expected else {})


def test_a_swap_of_names_continues_no_table():
    before = [FIRST, replace(ALTERED, name="new")]
    assert successors(before, [replace(FIRST, name="old"), ALTERED]) == {}
