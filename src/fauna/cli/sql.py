"""Open a SQL shell on a server or on a data directory. It accepts the mariadb client's common options.

  faunadb sql -h 127.0.0.1 -u root shop                    enter statements interactively
  faunadb sql --path ./shop-data -D shop -e "SELECT 1"     run one statement and exit; creates the directory if needed
  faunadb sql -u root shop -NBe "SELECT COUNT(*) FROM t"   print a bare value for a script
  faunadb sql -u root shop < dump.sql                      run a file, which may be compressed (.gz, .bz2, .xz, .zst, .zip)

The password is taken from FAUNADB_PASSWORD, from the file named by FAUNADB_PASSWORD_FILE, or from MYSQL_PWD. Otherwise the
shell prompts for it.
"""

from __future__ import annotations

import argparse
import getpass
import os
import sys
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from fauna.cli.option_files import take_options
from fauna.cli.serve import add_key
from fauna.client.sql_lines import sql_lines
from fauna.database import open_link
from fauna.directories.occupied import holds_database
from fauna.errors import StartError
from fauna.link.address import flag, options_of
from fauna.link.exceptions import Error
from fauna.link.interface import Link
from fauna.settings import KEYS, password_from

if TYPE_CHECKING:
    from fauna.client.shell import Options, Shell

ACCESS_DENIED: Final = 1045
CONNECT_ERRORS: Final = frozenset({2002, 2003})
_WITH_VALUES: Final = "hHPuDeSo"  # short options that take a value, attached or as the next argument
# Options of the mariadb client that are accepted and ignored, because this shell always or never behaves that way.
_WITHOUT_EFFECT: Final = (
    "-A --no-auto-rehash --auto-rehash -q --quick -n --unbuffered -C --compress -b --no-beep -c --comments --reconnect "
    "--no-defaults"
)
_WITHOUT_EFFECT_VALUES: Final = "--max-allowed-packet --net-buffer-length --protocol --character-sets-dir --plugin-dir"


class HostOrHelp(argparse.Action):
    """The action of `-h`: with a value it sets the host, as in MySQL's clients; alone it prints the help."""

    def __call__(
        self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, value: Any, option: str | None = None
    ) -> None:
        if value is None:
            parser.print_help()
            parser.exit()
        setattr(namespace, self.dest, value)


def words(arguments: Sequence[str]) -> list[str]:
    """Rewrite `-p` to follow MySQL's clients: the password is attached to the flag, or prompted for.

    The argument after a bare `-p` is also recorded, for `_take_password`.
    """
    found: list[str] = []
    left = deque(arguments)
    while left and left[0] != "--":
        word = left.popleft()
        if word == "--local-infile" and left and not isinstance(flag(left[0]), bool):  # the database follows, not a value
            word += "=on"
        letters = word[1:] if word.startswith("-") and not word.startswith("--") else ""
        taking = next((place for place, letter in enumerate(letters) if letter in _WITH_VALUES + "p"), None)
        is_last = taking == len(letters) - 1
        if taking is None or letters[taking] != "p":
            found.append(word)
            if taking is not None and is_last and letters[taking] != "h" and left:
                found.append(left.popleft())
            continue
        if taking:
            found.append(word[: taking + 1])
        found.append(f"--password={letters[taking + 1 :]}")
        if is_last and left and not left[0].startswith("-"):
            found.append(f"--word-after-p={left[0]}")
    return [*found, *left]


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    add = parser.add_argument
    add("-e", "--execute", metavar="SQL", action="append", help="run these statements and exit (repeatable)")
    add("-B", "--batch", action="store_true", help="print tab-separated values, even on a terminal")
    add("-N", "--skip-column-names", action="store_true", help="do not print column names")
    add("-t", "--table", action="store_true", help="format results as tables, even when writing to a pipe")
    add("-E", "--vertical", action="store_true", help="print each value on its own line")
    add("--csv", action="store_true", help="print CSV, with spreadsheet formulas escaped")
    add("--json", action="store_true", help="print one JSON document")
    add("-X", "--xml", action="store_true", help="print results as XML")
    add("--html", action="store_true", help="print results as HTML tables")
    add("-r", "--raw", action="store_true", help="do not escape tabs and newlines in values")
    add(
        "-s",
        "--silent",
        action="count",
        default=0,
        help="print tab-separated values; if the output is already tab-separated, also omit column names",
    )
    add(
        "-v",
        "--verbose",
        action="count",
        default=0,
        help="also print each statement; -vv adds row counts, and -vvv adds table format and timings",
    )
    add("--binary-as-hex", action="store_true", help="print binary values as 0x…")
    add("-f", "--force", action="store_true", help="continue after an error")
    add("--abort-source-on-error", action="store_true", help="stop a file run with `source` at its first error")
    add("-L", "--skip-line-numbers", action="store_true", help="omit line numbers from errors")
    add("--show-warnings", action="store_true", help="print warnings after each statement")
    add("--default-character-set", metavar="NAME", help="character set of statements and results [utf8mb4]")
    add("--delimiter", metavar="TEXT", default=";", help="text that ends each statement [;]")
    add("--binary-mode", action="store_true", help="preserve Windows line endings inside a script's values")
    add("--init-command", metavar="SQL", help="run this statement after connecting or reconnecting")
    add("--local-infile", nargs="?", const="on", metavar="on|off", help="let LOAD DATA LOCAL read this machine's files [off]")
    add("--pager", nargs="?", const="", metavar="PROGRAM", help="pager for long or wide results [PAGER, or less]")
    add("--skip-pager", action="store_true", help="do not use a pager")
    add("--tee", metavar="FILE", help="also append the output of an interactive session to this file")
    add(
        "--prompt",
        metavar="TEXT",
        help="text of the shell's prompt; \\d stands for the database, \\u for the user, \\h for the host",
    )
    add(
        "--defaults-extra-file",
        "--defaults-file",
        metavar="FILE",
        help="read user, password etc. from the [client] section of this file",
    )
    add("--connect-timeout", type=float, metavar="SECONDS", help="seconds to wait for a connection to the server")
    add(*_WITHOUT_EFFECT.split(), dest="without_effect", action="store_true", help=argparse.SUPPRESS)
    add(*_WITHOUT_EFFECT_VALUES.split(), dest="without_effect", help=argparse.SUPPRESS)
    parser.set_defaults(multi_statements=True)  # with a custom delimiter, one text may hold several statements
    add(
        "words",
        nargs="*",
        metavar="database|file",
        help="the database to use, or a file of statements to run ('-' for standard input)",
    )


def add_connection(parser: argparse.ArgumentParser, *, path: bool = True) -> None:
    """Add the connection flags that client commands share. With `path`, also add those that open a data directory."""
    parser.set_defaults(path=None)
    parser.add_argument("--uri", help="the server to connect to, as mysql://user:password@host:port/database")
    if path:
        parser.add_argument("--path", "--data", metavar="DIR", help="open this data directory instead of connecting to a server")
        add_key(parser)
    parser.add_argument("--host", "-H", help="server's address [127.0.0.1]")
    parser.add_argument(
        "-h", dest="host", nargs="?", action=HostOrHelp, metavar="HOST", help="same as --host; without a value, show this help"
    )
    parser.add_argument("--port", "-P", type=int, help="server's port [3306]")
    parser.add_argument("--user", "-u", help="user name to log in with [root]")
    parser.add_argument("--password", "-p", nargs="?", const="", help="-pSECRET gives the password; -p alone prompts for it")
    parser.add_argument("--word-after-p", help=argparse.SUPPRESS)
    parser.add_argument("--database", "-D", help="default database, as set by USE")
    parser.add_argument(
        "--tls",
        choices=("off", "prefer", "require", "verify"),
        help="use TLS never (off), if the server offers it (prefer), always (require), or with a checked certificate (verify)",
    )
    parser.add_argument("--tls-ca", metavar="FILE", help="CA certificate with which to verify the server's certificate")
    parser.add_argument("--tls-cert", metavar="FILE", help="client certificate, if the account requires one")
    parser.add_argument("--tls-key", metavar="FILE", help="private key of the client certificate, if it is in a separate file")


def connector(args: argparse.Namespace, *, ask: bool, existing: bool = False) -> Callable[[], Link]:
    """Return a function that opens a connection each time it is called. A prompted password is remembered.

    existing  require that the directory holds a database, so that a mistyped name does not create one
    """
    if existing and args.path is not None and not holds_database(Path(args.path).expanduser()):
        raise StartError(f"'{args.path}' holds no database", "give --path an existing data directory")
    server: dict[str, Any] = {"host": args.host, "port": args.port, "user": args.user, "password": args.password}
    if args.path is not None:
        if args.password is not None:
            server["password"] = None  # an embedded database takes no password
        key = {name: getattr(args, name, None) for name in (*KEYS, "local_infile", "multi_statements")}
        return lambda: open_link(args.uri, args.path, server, args.database, None, key)
    if server["password"] == "":
        args.password = server["password"] = _typed_password()
    elif server["password"] is None and not _uri_has_password(args.uri):
        server["password"] = password_from("FAUNADB_PASSWORD") or os.environ.get("MYSQL_PWD")
    names = ("tls", "tls_ca", "tls_cert", "tls_key", "local_infile", "connect_timeout", "multi_statements")
    options = {name: getattr(args, name, None) for name in names}

    def connect() -> Link:
        given = {name: value for name, value in options.items() if value is not None}
        try:
            return open_link(args.uri, None, server, args.database, None, given)
        except Error as problem:
            if problem.errno != ACCESS_DENIED or server["password"] is not None or not ask or _uri_has_password(args.uri):
                raise
            args.password = server["password"] = _typed_password()
            return open_link(args.uri, None, server, args.database, None, given)

    return connect


def _typed_password() -> str:
    try:
        return getpass.getpass("Password: ")
    except EOFError:
        raise StartError("no password was entered", "without a terminal, set FAUNADB_PASSWORD and omit -p") from None


def _uri_has_password(uri: str | None) -> bool:
    return uri is not None and "password" in options_of(uri)


def _take_password(args: argparse.Namespace) -> None:
    """Resolve the ambiguous `-p WORD`.

    WORD is the password if the server accepts it. Otherwise, as in MySQL's clients, WORD is the database and the password is
    prompted for.
    """
    word = args.word_after_p
    if word is None or word not in args.words:
        return
    if args.path is None:
        tried = argparse.Namespace(**{**vars(args), "password": word, "database": None})
        if args.defaults_extra_file:
            take_options(tried, args.defaults_extra_file)
        try:
            connector(tried, ask=False)().close()
        except Error as problem:
            if problem.errno == ACCESS_DENIED:
                return
    args.password = word
    args.words.remove(word)


def _take_words(args: argparse.Namespace) -> str | None:
    """Interpret the positional arguments and return the script file, if any.

    As in MySQL's clients, an argument is the database, unless it names a file or looks like a file name.
    """
    file = None
    for word in args.words:
        looks_like_file = word == "-" or "/" in word or "." in word or Path(word).exists() and not Path(word).is_dir()
        if looks_like_file and not args.execute and file is None:
            file = word
        elif args.database is None:
            args.database = word
        elif args.execute:
            raise StartError(
                f"unexpected argument {word}: it cannot be combined with -e", "with -e, give at most a database name"
            )
        else:
            given = f"the file to run is {file}" if looks_like_file else f"the database is {args.database}"
            raise StartError(f"unexpected argument {word!r}: {given}", "see faunadb sql --help")
    return file


def run(args: argparse.Namespace) -> int:
    from fauna.cli.shell_commands import shell_commands
    from fauna.client.shell import ACTIONS, Leave, Output, Shell, error_line, interact, speak

    _take_password(args)
    file = _take_words(args)
    if args.defaults_extra_file:
        take_options(args, args.defaults_extra_file)
    terminal = sys.stdin.isatty() and sys.stdout.isatty()
    interactive = terminal and not (args.execute or file or args.json or args.csv)
    for stream in (sys.stdout, sys.stderr):  # pass results through unchanged, whatever their character set
        speak(stream, None if stream.isatty() else _encoding(args))
    connect = _prepared(args, connector(args, ask=sys.stdin.isatty()))
    try:
        link = connect()
    except Error as problem:
        print(error_line(problem), file=sys.stderr)
        if problem.errno in CONNECT_ERRORS and sys.stderr.isatty():
            print(
                "Is the server running?  Start one with faunadb serve, or open a data directory with --path DIR.", file=sys.stderr
            )
        return 1
    actions = {**ACTIONS, **shell_commands(args)}
    shell = Shell(link, connect, _options(args, terminal, interactive), Output(pager=_pager(args, interactive)), actions)
    shell.delimiter = os.fsencode(args.delimiter)
    try:
        if args.tee and interactive:
            shell.output.tee(args.tee)
        if interactive:
            return interact(shell, args.prompt or "", _greeting(link))
        done = _run_script(shell, args.execute, file)
    except Leave:
        done = True
    finally:
        shell.link.close()
    if args.verbose > 1 and done:
        shell.output.say("Bye")
    shell.finish()
    return 0 if done else 1


def _encoding(args: argparse.Namespace) -> str:
    """Return the output encoding. Only embedded results need one: a server sends results in the client's character set."""
    from pymysql.charset import charset_by_name  # type: ignore[import-untyped]

    known = charset_by_name(args.default_character_set) if args.path is not None and args.default_character_set else None
    return known.encoding or "utf-8" if known is not None else "utf-8"


def _run_script(shell: Shell, texts: Iterable[str] | None, file: str | None) -> bool:
    from fauna.client.shell import lines_of

    if texts:
        return all(shell.run_lines(lines_of(os.fsencode(text))) for text in texts)
    if file in (None, "-"):
        return shell.run_lines(sql_lines(sys.stdin.buffer, "standard input"))
    with Path(str(file)).open("rb") as opened:
        return shell.run_lines(sql_lines(opened, str(file)))


def _prepared(args: argparse.Namespace, connect: Callable[[], Link]) -> Callable[[], Link]:
    """Wrap `connect` so that each new link uses the requested character set and runs --init-command."""
    charset = args.default_character_set
    # Sent as bytes, because the SDK keeps using UTF-8 after a SET NAMES given as text.
    first = [f"SET NAMES '{charset.replace(chr(39), chr(39) * 2)}'"] if charset and charset != "auto" else []
    first += [args.init_command] if args.init_command else []
    if not first:
        return connect

    def connected() -> Link:
        link = connect()
        try:
            for statement in first:
                link.run_bytes(os.fsencode(statement))
        except BaseException:
            link.close()
            raise
        return link

    return connected


def _options(args: argparse.Namespace, terminal: bool, interactive: bool) -> Options:
    from fauna.client.shell import Look, Options

    style = _style(args, terminal)
    bare = style == "tabs" and args.silent + (args.batch or not terminal) > 1
    return Options(
        style, Look(not args.skip_column_names and not bare, args.raw, args.binary_as_hex), screen=sys.stdout.isatty(),
        chatty=interactive, verbose=args.verbose, force=args.force, stop_source=args.abort_source_on_error,
        line_numbers=not args.skip_line_numbers, warnings=args.show_warnings, as_is=args.binary_mode,
    )  # fmt: skip


def _style(args: argparse.Namespace, terminal: bool) -> str:
    """Return the output style. If several flags are given, the first in this list wins."""
    for style in ("json", "csv", "html", "xml", "vertical"):
        if getattr(args, style):
            return style
    tables = args.table or args.verbose > 2 or terminal and not (args.batch or args.silent or args.raw)
    return "table" if tables else "tabs"


def _pager(args: argparse.Namespace, interactive: bool) -> str:
    from fauna.client.shell.output import default_pager

    return (args.pager or default_pager()) if interactive and not args.skip_pager else ""


def _greeting(link: Link) -> str:
    version = next(iter(link.run("SELECT VERSION()").rows))[0]
    return f"Server {version}. Statements end with ; or \\G. \\? for help, \\q to leave."
