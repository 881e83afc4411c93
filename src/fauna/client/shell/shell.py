"""The shell's core, which runs statements, scripts and commands on one link and reports errors as the mariadb client does."""

from __future__ import annotations

import contextlib
import re
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from fauna.catalog.literals import quote_name
from fauna.client.shell.options import Options
from fauna.client.shell.output import Output
from fauna.client.shell.printer import Printer
from fauna.client.shell.reader import Command, Reader, pieces, unquoted
from fauna.client.statements import Piece
from fauna.link.display import shown
from fauna.link.exceptions import Error
from fauna.link.interface import Answer, Link
from fauna.printable import printable_lines

LOST: Final = frozenset({2006, 2013})
_NO_LOCAL_FILE: Final = frozenset({1148, 3948, 4166})
# Statements that may change how later text is read.
_SETS_TEXT: Final = re.compile(
    rb"(?:\s++|--[^\n]*+\n|#[^\n]*+\n|/\*(?!M?!)(?:[^*]++|\*(?!/))*+\*/)*+(?:/\*M?!\d*+\s*+)?set\s"
    rb"(?=[\s\S]{0,4000}?(?:names|charset|character|sql_mode))",
    re.IGNORECASE,
)
_USE: Final = re.compile(r"use\s+(\S[\s\S]*)", re.IGNORECASE)
_DROP: Final = re.compile(r"drop\s+(?:database|schema)\s+(?:if\s+exists\s+)?(\S[\s\S]*)", re.IGNORECASE)


class Failed(Exception):
    """The failure of a shell command, with the reason unless that was already reported."""


class Leave(Exception):
    """The signal that the user has asked to exit the shell."""


class Shell:
    """The state of a shell session.

    link      the connection; `connect` opens another one
    actions   the commands' implementations, by the name after the backslash
    ran       a callback that receives each executed statement
    database  the current database, as far as the shell has seen
    last      the last statement that was run
    sandbox   set by a script; no command may access files or programs afterwards
    """

    def __init__(
        self, link: Link, connect: Callable[[], Link], options: Options | None = None, output: Output | None = None,
        actions: Mapping[str, Action] | None = None,
    ) -> None:  # fmt: skip
        self.link = link
        self.connect = connect
        self.options = options or Options()
        self.output = output or Output()
        self.printer = Printer(self.options, self.output)
        self.actions = dict(actions or {})
        self.ran: Callable[[str], None] = lambda sql: None
        self.delimiter = b";"
        self.database: str | None = None
        self.last = ""
        self.sandbox = False
        self.in_files: list[str] = []

    # ── input ──────────────────────────────────────────────────────────────────────────────────────────────────

    def run_lines(self, lines: Iterable[bytes], *, force: bool | None = None) -> bool:
        """Run a script, sending its bytes unchanged; return False if it stopped at an error. `force` overrides the option."""
        reader = Reader(self.delimiter, as_is=self.options.as_is)
        self._learn(reader)
        force = self.options.force if force is None else force
        for piece in pieces(reader, lines):
            if not self._run_one(piece, reader, self._place(piece)) and not force:
                return False
            if _SETS_TEXT.match(piece.sql):
                self._learn(reader)
        return True

    def run_typed(self, lines: Iterable[bytes]) -> bool:
        """Run interactive input; return False if it stopped at an error."""
        reader = Reader(self.delimiter)
        return all(self._run_one(piece, reader, "") for piece in pieces(reader, lines))

    def _run_one(self, piece: Piece, reader: Reader, place: str) -> bool:
        if not isinstance(piece, Command):
            return self.run_piece(piece, place)
        if piece.letter == "d":
            self.delimiter = reader.delimiter
        done = self.command(piece, place)
        reader.delimiter = self.delimiter
        return done

    def _learn(self, reader: Reader) -> None:
        """Update the reader with the character set and escape rules that the server will apply next."""
        reader.charset, reader.backslash_escapes = self.link.text_rules()
        self.printer.speaks(reader.charset)

    def _place(self, piece: Piece) -> str:
        file = f" in file: '{self.in_files[-1]}'" if self.in_files else ""
        return f" at line {piece.line}{file}" if self.options.line_numbers else ""

    def command(self, command: Command, place: str = "") -> bool:
        """Run a command of the shell; False when it failed."""
        action = self.actions.get(command.letter)
        try:
            if action is None:
                raise Failed(f"Unknown command '\\{command.letter}'.")
            action(self, command.argument)
        except Failed as problem:
            if problem.args:
                self.output.complain(f"ERROR{place}: {shown(str(problem))}")
            return False
        except Error as problem:
            self._report(problem, place)
            return False
        return True

    # ── one statement ──────────────────────────────────────────────────────────────────────────────────────────

    def run_piece(self, piece: Piece, place: str = "") -> bool:
        """Run one statement and print its answer; False when it failed."""
        if self.options.verbose:
            text = piece.sql.decode("utf-8", "surrogateescape")
            self.output.write(f"--------------\n{printable_lines(text) if self.options.screen else text}\n--------------\n\n")
        begun = time.perf_counter()
        failed: int | None = None
        warnings = 0  # after a statement without tables, SHOW WARNINGS still lists those of an earlier one
        try:
            answer: Answer | None = self._interruptible(lambda: self._send(piece.sql))
            while answer is not None:
                self.printer.show(answer, piece, begun)
                warnings += answer.warnings
                answer = answer.next()
        except Error as problem:
            self._report(problem, place)
            failed = problem.errno
        except KeyboardInterrupt:  # this ends the script, so stop the statement on the server too
            with contextlib.suppress(Error):
                self.link.interrupt()
            raise
        if self.options.warnings and (warnings or failed is not None):
            self._show_warnings(failed)
        self.last = piece.text
        if failed is None:
            self._follow(piece.text)
            self.ran(piece.text)
        return failed is None

    def _send(self, sql: bytes) -> Answer:
        return self.link.run_bytes(sql, as_text=self.options.style != "json", stream=not self.printer.wants_all)

    def _follow(self, sql: str) -> None:
        """Track the current database without a query, which would replace the user's statement for SHOW WARNINGS."""
        used, dropped = _USE.match(sql), _DROP.match(sql)
        if used:
            self.database = unquoted(used[1].strip())
        elif dropped and self.database is not None and unquoted(dropped[1].strip()).lower() == self.database.lower():
            self.database = None

    def _show_warnings(self, failed: int | None) -> None:
        """Print the warnings. `failed` is the number of the error that was already reported, if any."""
        try:
            rows = list(self.link.run("SHOW WARNINGS").rows)
        except Error:
            return  # the connection is lost
        if len(rows) == 1 and rows[0][1] == failed:
            return
        for level, code, message in rows:
            self.output.say(f"{level} (Code {code}): {shown(message)}")

    def _interruptible(self, call: Callable[[], Answer]) -> Answer:
        """Run `call()` in a thread, so that Ctrl-C can be caught during the wait and can stop the statement on the server."""
        if not self.options.chatty:
            return call()
        outcome: list[Answer | BaseException] = []
        done = threading.Event()

        def work() -> None:
            try:
                outcome.append(call())
            except BaseException as problem:  # noqa: BLE001 (raised again in the waiting thread)
                outcome.append(problem)
            done.set()

        threading.Thread(target=work, name="statement", daemon=True).start()
        while not done.is_set():  # not join(): after an interrupt, it treats the thread as ended
            try:
                done.wait()
            except KeyboardInterrupt:
                self.output.say("^C -- stopping the statement")
                self.link.interrupt()
        if isinstance(outcome[0], BaseException):
            raise outcome[0]
        return outcome[0]

    def _report(self, problem: Error, place: str) -> None:
        self.output.complain(error_line(problem, place))
        if self.options.screen and (problem.errno in _NO_LOCAL_FILE or "LOAD DATA LOCAL is switched off" in problem.message):
            self.output.complain("Start the shell with --local-infile to let it read this machine's files.")
        if problem.errno in LOST and self.options.chatty:
            self.output.say("Connecting again; an open transaction is rolled back.")
            try:
                self.connect_again()
            except Error as again:
                self.output.complain(error_line(again))

    def connect_again(self) -> None:
        """Reconnect with a new session in the same database."""
        made = self.connect()
        self.link.close()
        self.link = made
        if self.database is not None:
            self.use(self.database)

    def use(self, name: str) -> None:
        """Change the current database; raise an error if it does not exist."""
        self.link.run_bytes(b"USE " + quote_name(name).encode("utf-8", "surrogateescape"))
        self.database = name
        self.ran("use")

    def finish(self) -> None:
        self.printer.finish()
        self.output.close()


Action = Callable[[Shell, str], None]
"""A command's implementation. It receives the shell and the argument text, and may raise `Failed` or a link's error."""

_LINE_ENDS: Final = re.compile(r"([\n\t])")


def error_line(problem: Any, place: str = "") -> str:
    """Format an error as the mariadb client does. Line breaks are kept; other control characters are escaped."""
    message = "".join([part if part in ("\n", "\t") else shown(part) for part in _LINE_ENDS.split(problem.message)])
    return f"ERROR {problem.errno} ({problem.sqlstate}){place}: {message}" if problem.errno else f"ERROR{place}: {message}"
