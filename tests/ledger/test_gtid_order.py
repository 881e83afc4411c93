"""Recovery from a MariaDB GTID that is out of order."""

from __future__ import annotations

import pytest

from tests.harness import faunadb
from tests.harness.server import Server
from tests.ledger.pair import Pair, followed, rows, run


@pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)
def test_a_new_copy_never_applies_old_transactions(source: Server) -> None:
    with followed(source) as pair:
        pair.follow("CREATE TABLE t (a INT PRIMARY KEY); SET gtid_domain_id = 4, gtid_seq_no = 100; INSERT INTO t VALUES (1)")
        pair.follow("DELETE FROM t")
        run(source, "SET gtid_domain_id = 4, gtid_seq_no = 5; INSERT INTO t VALUES (2)")
        assert "out of order" in pair.stopped()
        pair.ledger.stop()
        with faunadb.follow(source, "--recopy", data=pair.ledger.directory) as ledger:
            refused = Pair(source, ledger)
            assert "FLUSH BINARY LOGS" in refused.stopped()
            assert rows(refused, "SELECT a FROM t") == ()
        run(source, "FLUSH BINARY LOGS")
        with faunadb.follow(source, "--recopy", data=pair.ledger.directory) as ledger:
            recovered = Pair(source, ledger)
            recovered.wait(lambda status: status["copies"] == "1")
            recovered.follow("SET gtid_domain_id = 4; INSERT INTO t VALUES (3)")
            assert rows(recovered, "SELECT a FROM t ORDER BY a") == ((2,), (3,))
