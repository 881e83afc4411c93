"""The CPU time of DDL on a million rows, blocking and online: python -m tests.server.online_ddl_cost"""

import tempfile
import time
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

from fauna.client import dbapi
from fauna.session.ddl import run_ddl
from fauna.settings import Settings

LOAD = (
    "CREATE DATABASE beside",
    "CREATE TABLE beside.big (id INT PRIMARY KEY, k INT, name VARCHAR(40), price DECIMAL(10,2), at DATETIME)",
    "INSERT INTO beside.big SELECT seq, seq * 7919 % 1000000, LEFT(MD5(seq), 24), seq % 9999, '2025-01-11' FROM beside.seq_1_to_1000000",
)
STATEMENTS = (
    *[
        f"ALTER TABLE beside.big {each}"
        for each in ("ADD INDEX n (name)", "DROP INDEX n", "ADD x INT NOT NULL DEFAULT 0", "DROP x", "FORCE")
    ],
    "CREATE TABLE beside.copy SELECT * FROM beside.big",
    "DROP TABLE beside.copy",
)


def measure(path: Path, least: int, setup: tuple[str, ...]) -> None:
    run_locked, locked_s = run_ddl._run_locked, []

    def timed(*arguments, **options):
        start_s = time.thread_time()
        result = run_locked(*arguments, **options)
        locked_s.append(time.thread_time() - start_s)
        return result

    settings = Settings(data=path, online_ddl_min_rows=least)
    db, idle = [dbapi.connect(path=path, settings=settings, autocommit=True) for _ in range(2)]  # a lone client gets no batches
    with closing(db), closing(idle), patch.object(run_ddl, "_run_locked", timed):
        for sql in setup:
            db.cursor().execute(sql)
        for sql in STATEMENTS:
            start_s = time.process_time()
            db.cursor().execute(sql)
            total_s = time.process_time() - start_s
            print(f"{'blocking' if least else 'online'}, {sql}: {total_s:.2f} s, {locked_s[-1]:.2f} s in its transaction")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        measure(Path(directory), 0, LOAD)
        measure(Path(directory), 1 << 40, ())
