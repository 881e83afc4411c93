"""The zone SYSTEM is the query node's, also for statements that could pass through."""

import pymysql
import pytest

from tests.router.test_statements import run


@pytest.mark.parametrize("zone", ["Asia/Tokyo", "JST-9"])
def test_the_data_nodes_may_have_another_zone(group, client, zone):
    client.autocommit(True)
    run(client, "SET time_zone = '+00:00'", "CREATE TABLE s (id INT PRIMARY KEY, ts TIMESTAMP NULL)")
    run(client, "INSERT INTO s VALUES (1, '2024-01-01 00:00:00')")
    with group.start_node(f"zoned{len(zone)}", TZ=zone) as node, node.connect(database="relay", autocommit=True) as other:
        for number in range(2, 6):
            run(other, f"INSERT INTO s VALUES ({number}, '2024-01-01 09:00:00')")
            assert run(other, "SELECT CAST(ts AS CHAR), FROM_UNIXTIME(0) + 0 FROM s WHERE id = 1") == (
                ("2024-01-01 09:00:00", 19700101090000),
            )
        for change in ("MODIFY ts DATETIME", "ADD d DATE DEFAULT (DATE(ts))"):
            with pytest.raises(pymysql.NotSupportedError, match="converting stored times"):
                run(other, f"ALTER TABLE s {change}")
        run(other, "ALTER TABLE s ADD n DATETIME DEFAULT CURRENT_TIMESTAMP")
        assert run(other, "SELECT DISTINCT TIMESTAMPDIFF(MINUTE, n, NOW()) < 9 FROM s") == ((1,),)
    group.forget_other_nodes()
    assert run(client, "SELECT DISTINCT CAST(ts AS CHAR) FROM s") == (("2024-01-01 00:00:00",),)


def test_a_zone_may_be_named_in_any_case(client):
    run(client, "SET time_zone = 'utc'", "SET time_zone = 'asia/TOKYO'")
    assert run(client, "SELECT FROM_UNIXTIME(0) + 0") == ((19700101090000,),)
