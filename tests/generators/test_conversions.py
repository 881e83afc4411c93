"""A value that changes its column type is refused or stored as in MariaDB."""

from random import Random

import pytest

from tests.extent import extent
from tests.generators.conversions import conversions, differences

LONG = [pytest.mark.long, pytest.mark.timeout(3600)]


@pytest.mark.parametrize("count", [pytest.param(extent(150, 400), id="sample"), pytest.param(None, id="all", marks=LONG)])
def test_conversions_agree(mariadb_server, faunadb_server, count):
    chosen = list(conversions())
    Random(1).shuffle(chosen)
    assert list(differences([mariadb_server.port, faunadb_server.port], chosen[:count])) == []
