"""Continuous archiving beside Litestream on SQLite, with the same writes and one S3 server: `python -m bench.backups`.

Both start from the same table and archive with their default settings. After the writes the FaunaDB server is killed and its
directory deleted. Uploads are counted as request bodies, by a relay. A restore is the best of three, directly from the server.
`tools/test_servers.sh seaweedfs litestream` installs the two programs.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import resource
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from itertools import batched
from pathlib import Path

# Import the product and the test harness from this checkout.
ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from fauna import database  # noqa: E402
from tests.harness import faunadb, s3  # noqa: E402
from tests.harness.s3_relay import Relay  # noqa: E402

TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT NOT NULL, v VARCHAR(200))"
FAUNADB = (sys.executable, "-m", "fauna")


def rows(count: int) -> Iterator[tuple[int, str]]:
    dice = random.Random(1)
    return ((number, dice.randbytes(100).hex()) for number in range(count))


def statement(kind: str, dice: random.Random, count: int, number: int) -> str:
    if kind == "update":
        return f"UPDATE t SET n = n + 1 WHERE id = {dice.randrange(count)}"
    return f"INSERT INTO t VALUES ({count + number}, 1, '{dice.randbytes(100).hex()}')"


def uploaded(relay: Relay) -> int:
    return sum(size for method, _, size in list(relay.requests) if method == "PUT")


def wait_until(condition: Callable[[], object]) -> None:
    ends_s = time.monotonic() + 600
    while not condition():
        assert time.monotonic() < ends_s, "the first copy was not uploaded"
        time.sleep(0.2)


@contextmanager
def litestream(program: str, file: Path, url: str) -> Iterator[None]:
    process = subprocess.Popen([program, "replicate", "-log-level", "error", str(file), url])
    try:
        yield
    finally:
        process.terminate()
        process.wait()


def timed(command: list[str], made: Path) -> tuple[float, float]:
    """Return the least elapsed and CPU seconds of three runs of a command that creates `made`."""
    found = []
    for _ in range(3):
        shutil.rmtree(made) if made.is_dir() else made.unlink(missing_ok=True)
        began_s, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, env=faunadb.environment())
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        found.append((time.monotonic() - began_s, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime))
    return round(min(each[0] for each in found), 2), round(min(each[1] for each in found), 2)


def measure(args: argparse.Namespace, program: str, server: s3.S3Server, directory: Path) -> dict[str, object]:
    data, file, restored = directory / "data", directory / "sqlite.db", directory / "restored"
    plain = sqlite3.connect(file, autocommit=True)
    plain.executescript(f"PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 5000; {TABLE}; BEGIN")
    plain.executemany("INSERT INTO t VALUES (?, 0, ?)", rows(args.rows))
    plain.executescript("COMMIT; PRAGMA wal_checkpoint(TRUNCATE)")
    with faunadb.start(data=data) as loading:
        loading.query("CREATE DATABASE shop")
        with loading.connect(database="shop") as connection, connection.cursor() as cursor:
            cursor.execute(TABLE)
            for some in batched(rows(args.rows), 2000, strict=False):
                cursor.execute("INSERT INTO t VALUES " + ",".join(f"({key},0,'{value}')" for key, value in some))
        loading.stop()
    with (
        closing(plain), closing(Relay(server.port)) as ours, closing(Relay(server.port)) as theirs,
        litestream(program, file, server.url("litestream", theirs.server_port) + "&region=us-east-1"),
        faunadb.start("--archive-target", server.url("faunadb", ours.server_port), data=data) as running,
        running.connect(database="shop") as connection, connection.cursor() as cursor,
    ):  # fmt: skip
        wait_until(lambda: running.query("CALL fauna.archive_status()")[0][0] == "done" and uploaded(theirs) > args.rows * 100)
        time.sleep(5)
        first, dice, committed_s, began_s = (uploaded(ours), uploaded(theirs)), random.Random(2), [], time.monotonic()
        for number in range(args.seconds * args.rate):
            time.sleep(max(0.0, began_s + number / args.rate - time.monotonic()))
            plain.execute(sql := statement(args.writes, dice, args.rows, number))
            cursor.execute(sql)
            committed_s.append(time.monotonic())
        running.kill()
        total = uploaded(ours), uploaded(theirs)
    shutil.rmtree(data)
    times = (
        timed([*FAUNADB, "restore", server.url("faunadb"), "--data", str(restored)], restored),
        timed([program, "restore", "-o", str(file), server.url("litestream") + "&region=us-east-1"], file),
    )
    is_clean = not subprocess.run([*FAUNADB, "verify", "--data", str(restored)], stdout=subprocess.DEVNULL).returncode
    with database.connect(path=restored, database="shop") as db:
        kept = int(next(iter(db.query("SELECT SUM(n) FROM t")))[0])
    return {
        "first copy, bytes": first,
        "during the writes, bytes": (total[0] - first[0], total[1] - first[1]),
        "restore, seconds": (times[0][0], times[1][0]),
        "restore, CPU seconds": (times[0][1], times[1][1]),
        "seconds of commits lost": round(committed_s[-1] - committed_s[kept - 1], 2),
        "verify is clean": is_clean,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000, help="rows of 200 bytes at the start")
    parser.add_argument("--writes", choices=("update", "insert"), default="update", help="of a random row, or at the end")
    parser.add_argument("--rate", type=int, default=50, help="commits per second")
    parser.add_argument("--seconds", type=int, default=90)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    program = s3.program("litestream", "litestream")
    if program is None or s3.program("seaweedfs", "weed") is None:
        sys.exit("run tools/test_servers.sh seaweedfs litestream first")
    with tempfile.TemporaryDirectory() as scratch, tempfile.TemporaryDirectory() as volumes, s3.started(Path(volumes)) as server:
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        os.environ.update(server.variables, AWS_EC2_METADATA_DISABLED="true")
        found = measure(args, program, server, Path(scratch))
    if args.json:
        print(json.dumps(found, indent=1))
        return
    print(f"{'':26}{'FaunaDB':>14}{'Litestream':>14}{'ratio':>8}")
    for name, value in found.items():
        shown = f"{value[0]:14,}{value[1]:14,}{value[0] / value[1]:8.2f}" if isinstance(value, tuple) else f"{value!s:>14}"
        print(f"{name:26}{shown}")


if __name__ == "__main__":
    main()
