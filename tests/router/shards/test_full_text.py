"""Full-text search on several shards."""

from __future__ import annotations

from tests.router.shards.support import run


def test_relevance_does_not_depend_on_the_shard_or_the_execution(client):
    run(client, "CREATE TABLE ft (id INT PRIMARY KEY, t TEXT, FULLTEXT (t))")
    run(client, "INSERT INTO ft VALUES " + ", ".join(f"({n}, '{'apple' if n % 4 else 'pear'}')" for n in range(12)))
    scores = [run(client, f"SELECT MATCH (t) AGAINST ('apple') FROM ft WHERE id = {n}") for n in (1, 2, 3, 5, 6, 7) * 2]
    assert scores == scores[:1] * 12
