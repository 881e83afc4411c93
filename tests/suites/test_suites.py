"""Third-party tests that pass on MariaDB pass on FaunaDB, except those listed with a reason in reasons.toml."""

from __future__ import annotations

import pytest

from tests.harness import NotAvailable, Server, faunadb, mariadb
from tests.suites import compare, run
from tests.suites.embedded import Embedded, Joined

# suite -> the least share, of the tests that pass on MariaDB, that must pass on FaunaDB
LEAST = {"sqlalchemy": 0.97, "mysqlclient": 1.0, "django": 0.99}
NEEDS = {"sqlalchemy": "sqlalchemy", "mysqlclient": "MySQLdb", "django": "MySQLdb"}


def outcomes(server: Server | Embedded, suite: str) -> run.Outcomes:
    with server:
        found = run.SUITES[suite](server)
        run.save(suite, server.name, found)
        return found


@pytest.mark.long
@pytest.mark.oracle
@pytest.mark.parametrize("suite", run.SUITES)
def test_suite(suite: str) -> None:
    pytest.importorskip(NEEDS[suite])
    try:
        compared = compare.compare(suite, outcomes(mariadb.start(), suite), outcomes(faunadb.start(), suite))
    except NotAvailable as reason:
        pytest.skip(str(reason))
    print(compared)
    assert compared.passed_on_mariadb > 100, "the suite did not run"
    assert compared.share >= LEAST[suite], str(compared)
    unexplained = set(compared.missing) - set(compare.reasons(suite))
    assert not unexplained, f"add to reasons.toml, or mend: {sorted(unexplained)}"


@pytest.mark.long
@pytest.mark.parametrize("suite", ["sqlalchemy", "django"])
@pytest.mark.parametrize("embedded", [Embedded, Joined])
def test_embedded_as_on_the_server(suite: str, embedded: type[Embedded]) -> None:
    """A test that passes on a server also passes embedded, through the package's dialects."""
    pytest.importorskip(NEEDS[suite])
    compared = compare.compare(suite, outcomes(faunadb.start(), suite), outcomes(embedded(), suite))
    assert compared.passed_on_mariadb > 100, "the suite did not run"
    unexplained = set(compared.missing) - set(compare.reasons(f"{suite}-embedded"))
    assert not unexplained, f"add to reasons.toml, or mend: {sorted(unexplained)}"
