"""The `faunadb` command line, with one module per subcommand.

This package turns a command line into one call to a lower layer (`fauna.server.standalone.serve`, `fauna.client`,
`fauna.demo`), and the outcome into text and an exit code. It makes no decisions about data: a command that needs SQL runs it
through the SDK, like any client.

Invariants
  - Exit codes: 0 success; 1 failure, with the reason in one line on standard error; 2 the command line is invalid or asks for
    something that this release lacks, or `verify` could not run its checks; 130 interrupted. `diff` follows diff(1).
  - No traceback is printed unless the log level is debug.
  - Standard output holds only the result, so that it can be piped. With `--json` it is one JSON document, or one per line for
    an endless stream.
  - A subcommand's module is imported only when it runs, so that `faunadb --help` stays quick.
"""

from __future__ import annotations

import argparse
import atexit
import gc
import importlib
import os
import sys
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Final, NoReturn

from fauna.errors import FaunaError
from fauna.printable import printable_lines


@dataclass(frozen=True, slots=True)
class Command:
    """A subcommand. Its `module` defines `configure(parser)` and `run(args) -> exit code`.

    The module may also define `words(arguments)`, which rewrites arguments that argparse would misread, and the exit
    codes `FAILURE` and `OUTPUT_CLOSED`.
    """

    name: str
    module: str
    help: str


COMMANDS: Final = (
    Command("serve", "fauna.cli.serve", "run the server"),
    Command("follow", "fauna.cli.follow", "run a read-only copy that follows another server"),
    Command("node", "fauna.cli.node", "run a data node of a cluster: a MariaDB server and its agent"),
    Command("sql", "fauna.cli.sql", "open a SQL shell on a server or a data directory"),
    Command("console", "fauna.cli.console", "open the web console for a data directory or a server"),
    Command("import", "fauna.cli.import_", "import CSV files, dumps, SQLite files or another server's database"),
    Command("export", "fauna.cli.export", "export tables and databases as CSV, JSON lines, SQL or SQLite"),
    Command("status", "fauna.cli.status", "show the status of a running server"),
    Command("changes", "fauna.cli.changes", "show or stream committed row changes"),
    Command("history", "fauna.cli.history", "show the versions of a row"),
    Command("undo", "fauna.cli.undo", "list the latest commits, or undo one after a preview"),
    Command("diff", "fauna.cli.diff", "compare two databases, or one at two times"),
    Command("mcp", "fauna.cli.mcp", "serve a database to a coding agent, over the Model Context Protocol"),
    Command("shards", "fauna.cli.shards", "show or add shards, and move rows between them"),
    Command("compact", "fauna.cli.compact", "free disk space, or show what each table's history costs"),
    Command("verify", "fauna.cli.verify", "check the stored data against its hash chain (the log of commits)"),
    Command("repair", "fauna.cli.repair", "rebuild damaged tables from the hash chain"),
    Command("backup", "fauna.cli.backup", "take a full or incremental online backup, or verify one"),
    Command("restore", "fauna.cli.restore", "restore a backup, optionally to a point in time"),
    Command("encrypt", "fauna.cli.encrypt", "encrypt or decrypt a data directory"),
    Command("rekey", "fauna.cli.rekey", "change the key of an encrypted data directory"),
    Command("checkpoint", "fauna.cli.checkpoint", "create a signed checkpoint of the history, to keep elsewhere"),
    Command("proof", "fauna.cli.proof", "create or verify a proof that a change is in the history"),
    Command("doctor", "fauna.cli.doctor", "check this machine and a data directory for problems"),
    Command("cluster", "fauna.cli.cluster", "run a trial cluster on this machine, or manage a cluster"),
    Command("demo", "fauna.cli.demo", "run the blog, shop, inventory and ledger scenarios on a fresh server"),
    Command("bench", "fauna.cli.bench", "compare speed with MariaDB (needs a source checkout)"),
)


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command line; returns the exit code."""
    arguments = list(sys.argv[1:] if argv is None else argv)
    if argv is None:
        atexit.register(gc.freeze)  # collecting the imported modules at exit would take a sixth of a short command's time
    command = next((c for c in COMMANDS if arguments[:1] == [c.name]), None)
    if command is None:
        return _without_command(arguments)
    module = importlib.import_module(command.module)
    parser = _Parser(prog=f"faunadb {command.name}", description=module.__doc__)
    module.configure(parser)
    try:
        words = getattr(module, "words", list)
        return int(module.run(parser.parse_args(words(arguments[1:]))))
    except KeyboardInterrupt:
        return 130
    except BrokenPipeError:
        # The reader of our output went away (`| head`): not an error, and Python must not complain at exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return int(getattr(module, "OUTPUT_CLOSED", 0))
    except Exception as problem:  # noqa: BLE001 (the last line of defence: one line, never a traceback)
        _report(problem)
        return int(getattr(module, "FAILURE", 1))


class _Parser(argparse.ArgumentParser):
    """An argument parser that suggests the closest flag for an unknown one, instead of printing the whole usage."""

    def __init__(self, prog: str, description: str | None, **inherited: Any) -> None:
        """Create the parser. `inherited` holds the options that argparse passes on to subcommand parsers."""
        # "resolve" lets a command that connects to a server redefine -h as the host.
        super().__init__(prog, description=description, allow_abbrev=False, conflict_handler="resolve",
                         formatter_class=argparse.RawDescriptionHelpFormatter, **inherited)  # fmt: skip

    def error(self, message: str) -> NoReturn:
        hint = f"see {self.prog} --help"
        if message.startswith("unrecognized arguments: "):
            word = message.split(": ", 1)[1].split("=")[0].split()[0]
            near = _close_matches(word, self._option_string_actions)
            message, hint = f"unknown argument {word!r}", f"did you mean {near[0]}?" if near else hint
        self.exit(2, f"{self.prog}: {message} ({hint})\n")


def _report(problem: Exception) -> None:
    if os.environ.get("FAUNADB_LOG_LEVEL") == "debug" and not isinstance(problem, FaunaError):
        raise problem
    errno = getattr(problem, "errno", None) if isinstance(problem, FaunaError) else None
    if errno:  # an error from a server or a session: use MySQL's format
        text = f"ERROR {errno} ({getattr(problem, 'sqlstate', 'HY000')}): {getattr(problem, 'message', problem)}"
    elif isinstance(problem, (FaunaError, OSError)):
        text = str(problem)
    else:
        text = f"internal error, {type(problem).__name__}: {problem} (set FAUNADB_LOG_LEVEL=debug for a traceback)"
    print(f"faunadb: {printable_lines(text)}", file=sys.stderr)


def _without_command(arguments: list[str]) -> int:
    word = arguments[0] if arguments else ""
    if word in ("-V", "--version"):
        from fauna.settings import VERSION

        print(f"faunadb {VERSION}")
        return 0
    asked = word in ("-h", "--help", "help")
    if word and not asked:
        print(f"faunadb: unknown command {word!r}{_nearest(word)}", file=sys.stderr)
        return 2
    print(_usage(), file=sys.stdout if asked else sys.stderr)
    return 0 if asked else 2


def _close_matches(word: str, known: Iterable[str]) -> list[str]:
    import difflib  # loaded on demand, to keep a server small

    return difflib.get_close_matches(word, known, n=1)


def _nearest(word: str) -> str:
    near = _close_matches(word, [c.name for c in COMMANDS])
    return f"; did you mean '{near[0]}'?" if near else "; see faunadb --help"


def _usage() -> str:
    lines = ["usage: faunadb COMMAND [options]      (faunadb COMMAND --help lists them)", ""]
    lines += [f"  {c.name:<10} {c.help}" for c in COMMANDS]
    return "\n".join(lines)
