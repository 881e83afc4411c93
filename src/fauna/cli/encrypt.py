"""Encrypt or decrypt a data directory that no server has open.

  faunadb encrypt --data ./shop-data --encrypt-key-file /safe/shop.key
  faunadb encrypt --data ./shop-data --encrypt-key-file /safe/shop.key --remove      decrypt all files

All files are rewritten next to the originals and replace them at the end. If the command is interrupted before that, the
directory is unchanged: run it again. To change the key, use faunadb rekey.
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
    parser.add_argument(
        "--data", "--path", metavar="DIRECTORY", type=Path, required=True, help="the data directory to encrypt or decrypt"
    )
    parser.add_argument("--remove", action="store_true", help="decrypt the directory instead of encrypting it")
    add_key(parser)


def run(args: argparse.Namespace) -> int:
    key = with_key(args.data, vars(args)).key
    if not key:
        raise StartError("no key was given", "use --encrypt-key-file FILE, --encrypt-key-command COMMAND or FAUNADB_ENCRYPT_KEY")
    if args.remove:
        return change(args.data, key, NO_KEY, "is no longer encrypted")
    if (args.data / FILE).exists():
        raise StartError(f"'{args.data}' is already encrypted", "use faunadb rekey to change its key, or --remove to decrypt it")
    return change(args.data, NO_KEY, key, "is encrypted")


def change(data: Path, now: KeySource, new: KeySource, outcome: str) -> int:
    """Rewrite all files with the new key and print the outcome."""
    from fauna.backup.rekeying import rekey

    progress = Progress("encryption")
    try:
        files = rekey(data, now, new, lambda done, what: progress(done, f"writing {what}"))
    finally:
        progress.end()
    print(f"{data} {outcome}: {files} files were rewritten")
    return 0
