"""DDL that a query node issues itself."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from fauna.catalog.retention import SERVER
from fauna.ddl.plan_ddl import plan_ddl
from fauna.parser import parse
from fauna.session.server_ddl import server_context

if TYPE_CHECKING:
    from fauna.session.state import State


def run_on_cluster(session: State, text: str) -> None:
    cluster = session.instance.cluster
    assert cluster is not None
    for each in (f"CREATE DATABASE IF NOT EXISTS {SERVER}", text):
        cluster.define(session, parse(each), partial(plan_ddl, context=server_context()))
