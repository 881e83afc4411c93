"""Subcommands of `faunadb` that are also available in the shell, where they use the shell's connection."""

from __future__ import annotations

import argparse
import importlib
import re
import shlex
from collections.abc import Callable
from typing import Final, NoReturn

from fauna.client.shell import Action, Failed, Shell
from fauna.errors import FaunaError
from fauna.link.exceptions import Error

# The arguments that `fauna.cli.sql.add_connection` and `add_key` add.
_CONNECTION: Final = (
    "uri", "path", "host", "port", "user", "password", "tls", "tls_ca", "tls_cert", "tls_key", "encrypt_key_file",
    "encrypt_key_command",
)  # fmt: skip


_QUERY: Final = re.compile(r"(?:select|with|values|table|show)\s", re.IGNORECASE)


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise Failed(f"{message} ({self.prog} --help)")


def shell_commands(connection: argparse.Namespace) -> dict[str, Action]:
    return {
        "import": _command("import", "fauna.cli.import_", import_words, connection),
        "export": _command("export", "fauna.cli.export", export_words, connection),
    }


def _command(name: str, module_name: str, words: Callable[[str], list[str]], connection: argparse.Namespace) -> Action:
    """Return a shell action that runs the module's subcommand with the flags in `connection`."""

    def run(shell: Shell, argument: str) -> None:
        if shell.sandbox:
            raise Failed("Not allowed in the sandbox mode")
        module = importlib.import_module(module_name)
        parser = _Parser(prog=f"\\{name}", description=module.__doc__, conflict_handler="resolve", allow_abbrev=False,
                         formatter_class=argparse.RawDescriptionHelpFormatter)  # fmt: skip
        module.configure(parser)
        try:
            args = parser.parse_args(words(argument))
            for each in _CONNECTION:
                setattr(args, each, getattr(connection, each, None))
            args.database = next(iter(shell.link.run("SELECT DATABASE()").rows))[0]
            module.run(args)
        except Error:
            raise
        except (FaunaError, OSError) as problem:
            raise Failed(str(problem)) from None
        except SystemExit:  # --help
            return
        shell.ran("use")

    return run


def export_words(argument: str) -> list[str]:
    """Rewrite `SELECT … -o FILE` as `--query "SELECT …" -o FILE`."""
    if not _QUERY.match(argument):
        return _split(argument)
    query, separator, rest = argument.rpartition(" -o ")
    return ["--query", query, *_split(separator + rest)] if separator else ["--query", argument]


def _split(argument: str) -> list[str]:
    try:
        return shlex.split(argument)
    except ValueError as problem:
        raise Failed(f"{argument}: {problem}") from None


def import_words(argument: str) -> list[str]:
    """Rewrite `people.csv people` as `people.csv --into people`."""
    words = _split(argument)
    if len(words) > 1 and not words[1].startswith("-"):
        words.insert(1, "--into")
    return words
