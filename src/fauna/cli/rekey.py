"""Change the key of an encrypted data directory that no server has open.

  faunadb rekey --data ./shop-data --encrypt-key-file /safe/old.key --new-key-file /safe/new.key

The new key can also come from --new-key-command or FAUNADB_NEW_ENCRYPT_KEY. All files are rewritten next to the originals and
replace them at the end. If the command is interrupted before that, the directory still opens with the old key: run it again.
"""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import Final

from fauna.cli.encrypt import change
from fauna.cli.serve import add_key
from fauna.encryption.key_source import KeySource
from fauna.errors import StartError
from fauna.settings import with_key

NEW_KEY: Final = "FAUNADB_NEW_ENCRYPT_KEY"


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--data",
        "--path",
        metavar="DIRECTORY",
        type=Path,
        required=True,
        help="the encrypted data directory whose key is to be changed",
    )
    add_key(parser)
    parser.add_argument(
        "--new-key-file", metavar="FILE", default="", help=f"file that contains the new key [default: the key in ${NEW_KEY}]"
    )
    parser.add_argument(
        "--new-key-command", metavar="COMMAND", default="", help="command that prints the new key; it runs without a shell"
    )


def run(args: argparse.Namespace) -> int:
    given = (args.new_key_file, args.new_key_command, os.environ.get(NEW_KEY, ""))
    if sum(map(bool, given)) != 1:
        raise StartError("give exactly one new key", f"use --new-key-file FILE, --new-key-command COMMAND or {NEW_KEY}")
    return change(args.data, with_key(args.data, vars(args)).key, KeySource(*given), "is now encrypted with the new key")
