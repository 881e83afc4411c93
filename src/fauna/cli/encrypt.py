"""Encrypt a data directory that is not, or decrypt it; no server has it open.

  faunadb encrypt --data ./shop-data --encrypt-key-file /safe/shop.key
  faunadb encrypt --data ./shop-data --encrypt-key-file /safe/shop.key --remove      all files are as without encryption again

All files are written anew beside those that are there, and take their place at the end.  Whatever happens before that, the
directory opens as before: run it again.  With another key: faunadb rekey.
"""

from __future__ import annotations

import argparse
from pathlib import Path

from fauna.cli.serve import add_key
from fauna.encryption.directory_key import FILE
from fauna.encryption.key_source import NO_KEY, KeySource
from fauna.errors import StartError
from fauna.progress import Progress
from fauna.settings import with_key


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--data", "--path", metavar="DIRECTORY", type=Path, required=True, help="where the database files are")
    parser.add_argument("--remove", action="store_true", help="decrypt it")
    add_key(parser)


def run(args: argparse.Namespace) -> int:
    key = with_key(args.data, vars(args)).key
    if not key:
        raise StartError("no key was given", "--encrypt-key-file FILE, --encrypt-key-command COMMAND or FAUNADB_ENCRYPT_KEY")
    if args.remove:
        return change(args.data, key, NO_KEY, "is not encrypted any more")
    if (args.data / FILE).exists():
        raise StartError(f"'{args.data}' is encrypted already", "faunadb rekey gives it another key, --remove decrypts it")
    return change(args.data, NO_KEY, key, "is encrypted")


def change(data: Path, now: KeySource, new: KeySource, outcome: str) -> int:
    """Write all files anew, and say so."""
    from fauna.backup.rekeying import rekey

    progress = Progress("encryption")
    try:
        files = rekey(data, now, new, lambda done, what: progress(done, f"writing {what}"))
    finally:
        progress.end()
    print(f"{data} {outcome}: {files} files were written anew")
    return 0
