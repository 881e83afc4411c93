"""Blocks, heads and checkpoints, as a query node serves them to an outside verifier."""

from __future__ import annotations

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from fauna.chain import checkpoint
from fauna.chain.encoding import block_hash, decode_header, genesis
from fauna.cli import main
from tests.cluster.chain.support import payloads, query_node
from tests.harness.server import PASSWORD
from tests.harness.statements import errno
from tests.router.shards.support import run

pytestmark = pytest.mark.timeout(300)


def test_the_blocks_lead_to_the_heads_of_a_checkpoint(client):
    values = [os.urandom(400_000) for _ in range(12)]
    inserts = [f"INSERT INTO t VALUES ({number}, X'{value.hex()}')" for number, value in enumerate(values)]
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, b LONGBLOB)", "BEGIN", *inserts, "COMMIT")
    heads, signed = run(client, "CALL fauna.chain_heads()"), checkpoint.parse(run(client, "CALL fauna.checkpoint()")[0][0])
    for shard, height, head, _, database, *_ in heads:
        previous = genesis(database, shard)
        for number, (found, *_, header, _) in enumerate(run(client, f"CALL fauna.blocks({shard}, 1, 0, 0)"), 1):
            assert (found, decode_header(header).previous) == (number, previous)
            previous = block_hash(header)
        assert (found, previous.hex(), previous) == (height, head, signed.head_of(shard).head)
        parts = run(client, f"CALL fauna.blocks({shard}, {height}, 1, 0)")
        assert [(row[0], row[1], bool(row[3])) for row in parts] == [(height, part, not part) for part in range(parts[0][2])]
    sealed = b"".join(payloads(client))
    assert [sealed.count(value) for value in values] == [1] * len(values)


def test_a_client_waits_for_the_next_block(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    settled_us = run(client, "CALL fauna.chain_heads()")[0][5]
    with cluster.connect() as other, ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(run, other, f"CALL fauna.chain_heads({settled_us}, 60000)")
        assert max([row[3] for row in run(client, f"CALL fauna.chain_heads({settled_us}, 500)")]) <= settled_us
        assert not waiting.done()
        run(client, "INSERT INTO t VALUES (1)")
        assert max([row[3] for row in waiting.result(30)]) > settled_us


def test_all_query_nodes_list_the_same_checkpoints(cluster, client):
    query = "SELECT checkpoint FROM fauna.checkpoints ORDER BY made_at"
    with query_node(cluster, "other") as other:
        made = [run(client, "CALL fauna.checkpoint()")[0], other.query("CALL fauna.checkpoint()")[0]]
        assert run(client, query)[-2:] == made == list(other.query(query))[-2:]


def test_only_a_signed_checkpoint_becomes_the_origin(cluster, client):
    [(text,)], before = run(client, "CALL fauna.checkpoint()"), run(client, "CALL fauna.origin()")
    signed = checkpoint.parse(text)
    assert errno(client, f"CALL fauna.origin('{text.replace(signed.database, signed.database[::-1])}')") == 1105
    run(client, "CREATE OR REPLACE USER reader IDENTIFIED BY 'secret'", "GRANT SELECT ON *.* TO reader")
    with cluster.connect(user="reader", password="secret") as reader:
        assert (errno(reader, f"CALL fauna.origin('{text}')"), run(reader, "CALL fauna.origin()")) == (1227, before)
        run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "BEGIN", "INSERT INTO t VALUES (1)")
        assert errno(client, f"CALL fauna.origin('{text}')") == 1179
        run(client, "ROLLBACK", f"CALL fauna.origin('{text}')")
        assert run(reader, "CALL fauna.origin()")[0][::2] == (signed.database, signed.key_id)
    run(client, "DROP USER reader")


def test_a_follower_is_refused_before_it_creates_anything(cluster, tmp_path, capsys):
    ports = "--port", "0", "--http", "off"
    assert main(["follow", f"mysql://root:{PASSWORD}@127.0.0.1:{cluster.port}", "--data", str(tmp_path / "copy"), *ports]) != 0
    assert "is a cluster" in capsys.readouterr().err and not list(tmp_path.rglob("*.db"))
