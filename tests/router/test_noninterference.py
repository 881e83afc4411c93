"""The non-interference test through a query node."""

from __future__ import annotations

import pytest

from tests.generators import noninterference
from tests.router.cluster import Cluster


@pytest.mark.parametrize(("seed", "count"), [(1, 60), pytest.param(3001, 100_000, marks=pytest.mark.long)])
def test_hidden_data_has_no_effect(_cluster: Cluster, seed: int, count: int) -> None:
    _cluster.forget_other_nodes()
    report = noninterference.run(_cluster.node.port, seed, count, is_query_node=True)
    _cluster.leave_xa_mode()  # later tests of this cluster expect writes to pass through
    assert not report.failures, report.failures[0]
    assert report.answered > count // 4
