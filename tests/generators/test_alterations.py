"""Generated ALTER TABLE statements leave MariaDB's rows, columns and keys."""

from random import Random

import pytest

from tests.extent import extent
from tests.generators.alterations import difference, differences
from tests.generators.conversions import conversions
from tests.generators.conversions import differences as conversion_differences
from tests.generators.writes import Client


@pytest.mark.parametrize("scripts", [15, pytest.param(300, marks=pytest.mark.long)])
def test_alterations_agree(mariadb_server, faunadb_server, scripts):
    assert next(differences([mariadb_server.port, faunadb_server.port], 100, scripts), "") == ""


def test_a_duplicate_in_a_converted_column_is_refused(mariadb_server, faunadb_server):
    clients = [Client(mariadb_server.port, is_mariadb=True), Client(faunadb_server.port, is_mariadb=False)]
    assert difference(clients, ["ALTER TABLE t MODIFY a CHAR(5) UNIQUE"]) == ""
    for client in clients:
        client.close()


LONG = [pytest.mark.long, pytest.mark.timeout(3600)]


@pytest.mark.parametrize("count", [pytest.param(extent(150, 400), id="sample"), pytest.param(None, id="all", marks=LONG)])
def test_conversions_agree(mariadb_server, faunadb_server, count):
    """A value that changes its column type is refused or stored as in MariaDB."""
    chosen = list(conversions())
    Random(1).shuffle(chosen)
    assert list(conversion_differences([mariadb_server.port, faunadb_server.port], chosen[:count])) == []
