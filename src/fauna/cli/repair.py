"""Rebuild the damaged tables of a data directory from its hash chain, the log of commits.

No server or program may have the directory open. The repair needs free space for about five times the damaged shard's file,
and keeps that file as shard-N.db.damaged. It changes nothing unless the directory then matches its chain.

Exit code: 0 the directory is intact now; 1 it cannot be repaired, for example because the chain itself is damaged.
"""

from __future__ import annotations

import argparse
import json
from dataclasses import asdict
from pathlib import Path

from fauna.backup.repair import repair
from fauna.cli.backup_options import progress_watcher
from fauna.cli.serve import add_key
from fauna.directories.roles import must_not_be_cache
from fauna.printable import printable_lines
from fauna.progress import Progress
from fauna.settings import with_key


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--data", "--path", metavar="DIR", type=Path, required=True, help="the data directory to repair")
    parser.add_argument(
        "--trust",
        choices=("table", "history"),
        help="which is right if a row differs from its row version and its change is pruned",
    )
    add_key(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON document")


def run(args: argparse.Namespace) -> int:
    must_not_be_cache(args.data)
    progress = Progress("repair", quiet=args.json)
    try:
        done = repair(args.data, with_key(args.data, vars(args)).key, progress_watcher(progress), args.trust)
    finally:
        progress.end()
    if args.json:
        print(json.dumps(asdict(done), indent=1, default=str))
        return 0
    for table in done.tables:
        print(f"rebuilt {printable_lines(table)} from the chain")
    for path in done.kept:
        print(f"the damaged file is kept as {path}; delete it when you no longer need it")
    for table in done.unconfirmed:
        print(f"the older rows of {printable_lines(table)} are unconfirmed: their changes are pruned. Compare with a backup")
    print(f"all {'other ' * bool(done.unconfirmed)}rows match the chain" + ("" if done.findings else "; nothing was changed"))
    return 0
