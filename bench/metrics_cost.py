"""The cost of statement digests and metrics: sysbench on two servers, of which one has no statement observer.

python -m bench.metrics_cost [ROUNDS]
"""

from __future__ import annotations

import statistics
import sys
from pathlib import Path
from unittest import mock

from bench import sysbench
from tests.harness import faunadb

_UNOBSERVED = (
    "import sys, fauna.cli, fauna.server.standalone as server; server.OBSERVERS = []; sys.exit(fauna.cli.main(sys.argv[1:]))"
)
_CLIENTS = 8


def main(rounds: int) -> None:
    usual, work = faunadb.command, sysbench.Workload(size=10_000, time_s=1)

    def unobserved(directory: Path, port: int) -> list[str]:
        command = usual(directory, port)
        return [sys.executable, "-c", _UNOBSERVED, *command[command.index("serve") :]]

    with mock.patch.object(faunadb, "command", unobserved):
        plain = faunadb.start()
    with plain, faunadb.start() as observed:
        for server in (plain, observed):
            sysbench.prepare(server, work)
        for test in ("oltp_point_select", "oltp_read_write"):
            ratios = []
            for turn in range(rounds):
                order = (plain, observed) if turn % 2 else (observed, plain)
                rates = {server.port: sysbench.measure(server, work, test, _CLIENTS).transactions_s for server in order}
                ratios.append(rates[observed.port] / rates[plain.port])
            low, median, high = statistics.quantiles(ratios)
            print(f"{test}: {median:.3f} of the throughput without metrics (quartiles {low:.3f} and {high:.3f})", flush=True)
        assert observed.query("SELECT 1 FROM fauna.statements") and not plain.query("SELECT 1 FROM fauna.statements")


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 40)
