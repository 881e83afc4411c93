"""Options and progress reporting shared by `faunadb backup` and `faunadb restore`."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from fauna.backup.progress import Step, Watcher
from fauna.backup.secrets import Secret, secret_of
from fauna.cli.serve import add_key
from fauna.clock import parsed_us
from fauna.errors import StartError
from fauna.printable import printable
from fauna.progress import Progress, shown_bytes
from fauna.settings import password_from, with_key

PASSPHRASE: Final = "FAUNADB_BACKUP_PASSPHRASE"
_KEY_FILE: Final = "FAUNADB_BACKUP_KEY_FILE"
TO_TIME_HELP: Final = "restore to this time: YYYY-MM-DD HH:MM:SS[.ffffff][+HH:MM], UTC by default"


def add_secret(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--passphrase-file", metavar="FILE", help=f"file whose first line is the backup's passphrase [{PASSPHRASE}]"
    )
    parser.add_argument(
        "--key-file",
        metavar="FILE",
        help="file with the backup's encryption key (at least 32 random bytes), instead of a passphrase",
    )
    add_key(parser)


def named_secret(args: argparse.Namespace) -> Secret | None:
    """Return the backup's secret from the flags or the environment."""
    key_file = os.environ.get(_KEY_FILE, "")
    return secret_of(args.passphrase_file or "", args.key_file or "", password_from(PASSPHRASE), key_file)


def secret_files(args: argparse.Namespace) -> tuple[str, str]:
    """Return the passphrase file and the key file that a server is to read, with the precedence of `named_secret`."""
    if args.passphrase_file or args.key_file:
        return args.passphrase_file or "", args.key_file or ""
    if key_file := os.environ.get(_KEY_FILE):
        return "", os.path.expanduser(key_file)
    if os.environ.get(PASSPHRASE):
        warn([f"{PASSPHRASE} is not sent to the server; unless the server has a backup secret of its own, the backup is not "
              "encrypted. Use --passphrase-file"])  # fmt: skip
    return os.path.expanduser(os.environ.get(f"{PASSPHRASE}_FILE", "")), ""


def given_secret(args: argparse.Namespace) -> Secret | None:
    """Return the backup's secret, which defaults to the key of the data directory."""
    found = named_secret(args)
    key = with_key(Path(), vars(args)).key
    return found or (Secret(key.read()) if key else None)


def progress_watcher(progress: Progress) -> Watcher:
    """Return a callback that displays the steps of a backup or restore."""

    def report(step: Step) -> None:
        if not step.total:
            what = f"{step.what}: {shown_bytes(step.done)}"
        elif step.unit == "bytes":
            what = f"{step.what}: {shown_bytes(step.done)} of {shown_bytes(step.total)}"
        else:
            what = f"{step.what}: {step.done:,} of {step.total:,} {step.unit}"
        progress(step.done / step.total if step.total else 0.0, what)

    return report


def time_us_of(text: str) -> int:
    """Return the value of --to-time in microseconds since 1970; raise StartError if it is invalid."""
    try:
        return parsed_us(text)
    except ValueError, OverflowError:
        raise StartError(f"invalid --to-time {text!r}: expected YYYY-MM-DD HH:MM:SS, such as '2026-12-01 09:30:00'") from None


def warn(warnings: Iterable[object]) -> None:
    for warning in warnings:
        print(f"faunadb backup: warning: {printable(str(warning))}", file=sys.stderr)
