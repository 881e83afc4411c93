"""The cost of statement digests and metrics: sysbench on two servers, of which one has no statement observer.

python -m bench.metrics_cost [ROUNDS]

Both servers run at the same time, because a shared machine's speed varies by more than this cost from second to second.
"""

from __future__ import annotations

import statistics
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from bench import sysbench
from tests.harness import faunadb

_UNOBSERVED = (
    "import sys, fauna.cli, fauna.server.standalone as server; server.OBSERVERS = []; sys.exit(fauna.cli.main(sys.argv[1:]))"
)
_CLIENTS = 8


def main(rounds: int) -> None:
    usual, work = faunadb.command, sysbench.Workload(size=10_000, time_s=5)

    def unobserved(directory: Path, port: int) -> list[str]:
        command = usual(directory, port)
        return [sys.executable, "-c", _UNOBSERVED, *command[command.index("serve") :]]

    with mock.patch.object(faunadb, "command", unobserved):
        plain = faunadb.start()
    with plain, faunadb.start() as observed, ThreadPoolExecutor(2) as pool:
        for server in (plain, observed):
            sysbench.prepare(server, work)
        for test in ("oltp_point_select", "oltp_read_write"):
            ratios = []
            for _ in range(rounds):
                runs = [pool.submit(sysbench.measure, server, work, test, _CLIENTS) for server in (plain, observed)]
                without, with_metrics = [run.result().transactions_s / run.result().server_cpu for run in runs]
                ratios.append(with_metrics / without)
            low, median, high = statistics.quantiles(ratios)
            print(f"{test}: {median:.3f} of the transactions per CPU second (quartiles {low:.3f} and {high:.3f})", flush=True)
        assert observed.query("SELECT 1 FROM fauna.statements") and not plain.query("SELECT 1 FROM fauna.statements")


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 16)
