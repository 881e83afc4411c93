"""python -m tests.suites [sqlalchemy] [mysqlclient] [-k EXPRESSION] [--write-docs]

With FAUNA_QUERY_NODE=1, FaunaDB is a query node in front of a MariaDB server."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.harness import Server, faunadb, mariadb
from tests.router.cluster import sharded_cluster
from tests.suites import compare, run

DOCS = Path(__file__).resolve().parents[2] / "docs" / "reference" / "compliance.md"


@contextmanager
def _query_node() -> Iterator[Server]:
    with sharded_cluster(1) as cluster:
        yield cluster.node


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suite", nargs="*", help=f"of: {', '.join(run.SUITES)}")
    parser.add_argument("-k", dest="only", default="", help="as pytest's -k")
    parser.add_argument("--write-docs", action="store_true")
    args = parser.parse_args()
    found = []
    for suite in args.suite or run.SUITES:
        outcomes = {}
        for start in (mariadb.start, _query_node if os.environ.get("FAUNA_QUERY_NODE") else faunadb.start):
            with start() as server:
                outcomes[server.name] = run.SUITES[suite](server, only=args.only)
                run.save(suite, server.name, outcomes[server.name])
        found.append(compare.compare(suite, outcomes["mariadb"], outcomes["faunadb"]))
        print(found[-1])
    if args.write_docs:
        DOCS.write_text(compare.markdown(found))
    return 0


if __name__ == "__main__":
    sys.exit(main())
