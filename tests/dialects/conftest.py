"""Fixtures that register the dialect as the package's entry point does, for installations made without `pip`."""

from __future__ import annotations

import pytest


def pytest_configure() -> None:
    try:
        from sqlalchemy.dialects import registry
    except ImportError:
        return
    for name in ("faunadb", "faunadb.fauna"):
        registry.register(name, "fauna.dialects.sqlalchemy", "FaunaDialect")


@pytest.fixture(params=["embedded", "memory", "server"])
def url(request: pytest.FixtureRequest) -> str:
    """Provide the SQLAlchemy URL of an empty database."""
    if request.param == "embedded":
        return f"faunadb:///{request.getfixturevalue('tmp_path')}/data"
    if request.param == "memory":
        return "faunadb:///:memory:"
    server = request.getfixturevalue("faunadb_server")
    server.query("DROP DATABASE IF EXISTS dialects")
    server.query("CREATE DATABASE dialects")
    return f"faunadb://{server.user}:{server.password}@{server.host}:{server.port}/dialects?connect_timeout=20"
