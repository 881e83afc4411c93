"""Check a data directory against its hash chain, the log of commits.

The check covers the chain's blocks, and the rows, row versions, indexes and definitions.

The command only reads the files. A server or a program may keep writing meanwhile. If none has the directory open, none can
open it until the check is done.

Exit code: 0 everything matches the chain; 1 differences were found and are listed; 2 the check could not be done.
"""

from __future__ import annotations

import argparse
import json
import sys
from pathlib import Path

from fauna.cli.serve import add_key
from fauna.directories.roles import must_not_be_cache
from fauna.encryption import keyring
from fauna.errors import StartError
from fauna.printable import printable_lines
from fauna.progress import Progress
from fauna.settings import KEYS, load
from fauna.verification import witnessed
from fauna.verification.findings import CannotVerify, Report
from fauna.verification.verify import Request, verify


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--data", "--path", metavar="DIRECTORY", help="the data directory to check [faunadb-data]")
    parser.add_argument("--config", type=Path, metavar="FILE", help="settings file (default: faunadb.toml if it exists)")
    parser.add_argument("--checkpoint", action="append", default=[], metavar="FILE",
                        help="check that the history up to this saved checkpoint was not rewritten (repeatable)")  # fmt: skip
    parser.add_argument(
        "--public-key", metavar="KEY", help="public key that must have signed the checkpoints, as a PEM file or 64 hex digits"
    )
    parser.add_argument("--table", default="", metavar="DATABASE.TABLE", help="check only this table against its commit history")
    parser.add_argument("--processes", type=int, metavar="N", help="number of worker processes [one per core]")
    add_key(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON document")


def run(args: argparse.Namespace) -> int:
    from fauna.chain import checkpoint
    from fauna.cli.proof import given_key
    from fauna.execute.engine import configure as configure_connection

    settings = load({"data": args.data, **{name: getattr(args, name, None) for name in KEYS}}, config=args.config)
    directory = settings.data
    kept = [checkpoint.parse(Path(name)) for name in args.checkpoint]
    for each in kept:
        each.verify(None if args.public_key is None else given_key(args.public_key))
    progress = Progress("verify", quiet=args.json)
    try:
        must_not_be_cache(directory)
        keyring.unlock_to_read(directory, settings.key)
        report = verify(
            directory,
            configure_connection,
            Request((args.table,) if args.table else (), witnessed.heights(kept)),
            processes=args.processes,
            on_progress=progress,
        )
        witnessed.compare(report, kept)
    except (CannotVerify, StartError) as problem:
        progress.end()
        if args.json:
            print(json.dumps({"clean": None, "problem": str(problem)}, indent=1))
        print(f"faunadb: could not verify: {problem}", file=sys.stderr)
        return 2
    progress.end()
    if args.json:
        print(json.dumps(report.to_json(), indent=1))
    else:
        _print(report)
    return 0 if report.clean else 1


def _print(report: Report) -> None:
    for finding in report.findings:
        print(printable_lines(str(finding)))
    if report.more:
        print("… and more")
    for note in report.notes:
        print(f"note: {printable_lines(note)}")
    for shard in report.shards:
        past = f", row versions up to block {shard.past_height}" if shard.past_height >= 0 else ""
        found = f"{shard.height:,} blocks, {shard.changes:,} changes, {shard.rows:,} rows{past}"
        print(f"shard {shard.shard}: {found}; root {shard.root}")
    verdict = "everything matches the sealed history" if report.clean else f"{len(report.findings)} findings"
    if report.clean and report.uncompared:
        verdict = f"no damage was found, but older rows of {', '.join(sorted(report.uncompared))} could not be checked"
    print(f"{printable_lines(verdict)} ({report.seconds:.1f} s)")
