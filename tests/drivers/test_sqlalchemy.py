from __future__ import annotations

import pytest

from tests.drivers.sqlalchemy_story import Base, reflect, sa, write_and_read
from tests.harness import Server


@pytest.mark.parametrize("scheme", ["mysql+pymysql", "mysql+mysqldb", "mysql+mysqlconnector"])
def test_orm(database: Server, scheme: str) -> None:
    pytest.importorskip({"mysqldb": "MySQLdb", "mysqlconnector": "mysql.connector", "pymysql": "pymysql"}[scheme.split("+")[1]])
    url = f"{scheme}://{database.user}:{database.password}@{database.host}:{database.port}/drivers?charset=utf8mb4"
    if scheme.endswith("connector"):
        url += "&collation=utf8mb4_general_ci"
    engine = sa.create_engine(url)
    try:
        Base.metadata.create_all(engine)
        Base.metadata.create_all(engine)  # finds that all exists
        write_and_read(engine)
        reflect(engine)
        Base.metadata.drop_all(engine)
        assert sa.inspect(engine).get_table_names() == []
    finally:
        engine.dispose()
