"""A sequence skips only the values of its CACHE when it is altered or the database is closed."""

from contextlib import closing

import pytest

import fauna
from fauna.cli import main
from fauna.settings import Settings
from tests.router.shards.support import run

CREATE = ("CREATE SEQUENCE s NOCACHE", "CREATE SEQUENCE c CACHE 10", "CREATE SEQUENCE w MAXVALUE 5 NOCACHE CYCLE")
NEXT = "SELECT NEXTVAL(s), NEXTVAL(c), NEXTVAL(w)"


def test_alter_continues_after_the_cache(server):
    with server.database("gaps"), server.connect(database="gaps") as client:
        assert run(client, *CREATE, NEXT, *[f"ALTER SEQUENCE {name} MAXVALUE 99" for name in "scw"], NEXT) == [(2, 11, 2)]


@pytest.mark.parametrize("shards", [1, 2])
def test_reopening_continues_after_the_cache(tmp_path, shards):
    with closing(fauna.connect(path=tmp_path, settings=Settings(shards=shards))) as client:
        run(client, "CREATE DATABASE d", "USE d", *CREATE, NEXT, "ALTER SEQUENCE s MAXVALUE 99", NEXT)
    with closing(fauna.connect(path=tmp_path, database="d")) as client:
        assert run(client, NEXT) == [(3, 11, 3)]
    assert main(["verify", "--data", str(tmp_path)]) == 0
