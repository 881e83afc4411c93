"""Change the key of an encrypted data directory; no server has it open.

  faunadb rekey --data ./shop-data --encrypt-key-file /safe/old.key --new-key-file /safe/new.key

The new key may also be the output of --new-key-command, or FAUNADB_NEW_ENCRYPT_KEY.  All files are written anew beside those that
are there, and take their place at the end.  Whatever happens before that, the directory opens with the key before: run it again.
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
    parser.add_argument("--data", "--path", metavar="DIRECTORY", type=Path, required=True, help="where the database files are")
    add_key(parser)
    parser.add_argument("--new-key-file", metavar="FILE", default="", help=f"the new key: the file's contents [{NEW_KEY}]")
    parser.add_argument("--new-key-command", metavar="COMMAND", default="", help="the same: what this program prints")


def run(args: argparse.Namespace) -> int:
    given = (args.new_key_file, args.new_key_command, os.environ.get(NEW_KEY, ""))
    if sum(map(bool, given)) != 1:
        raise StartError("one new key is needed", f"--new-key-file FILE, --new-key-command COMMAND or {NEW_KEY}")
    return change(args.data, with_key(args.data, vars(args)).key, KeySource(*given), "has its new key")
