"""The input reader, which splits typed or piped input into statements and shell commands as the mariadb client does."""

from __future__ import annotations

import io
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from fauna.client.shell.commands import LETTERS, LONG, SANDBOX, WORDS
from fauna.client.statements import Piece, Splitter

COMMAND_BYTES_MAX: Final = 8192
_WORD: Final = re.compile(rb"\s*([a-z]++|\?)(?:[ \t]++(\S[\s\S]*?))?\s*\Z", re.IGNORECASE)
_LONG: Final = re.compile(rb"\\(" + b"|".join([name.letter.encode() for name in LONG]) + rb")(?![a-z])")
_SANDBOX: Final = re.compile(rb"\s*/\*M?!\d*+\\-[^*]*+\*/")  # the first line of mariadb-dump's files
_WHOLE_LINE: Final = frozenset("!P")  # a program's command line may contain the delimiter


@dataclass(frozen=True, slots=True)
class Command(Piece):
    """A command: its letter (see `commands.NAMES`), and what follows it."""

    letter: str = ""
    argument: str = ""


class Reader(Splitter):
    """A Splitter that also finds shell commands: a word at the start of a statement, or a backslash and a letter anywhere.

    as_is  preserve Windows line endings, also inside strings
    """

    def __init__(self, delimiter: bytes = b";", *, as_is: bool = False) -> None:
        super().__init__()
        self.delimiter = delimiter
        self._as_is = as_is

    def feed(self, line: bytes) -> Iterator[Piece]:
        if line.endswith(b"\r\n") and not self._as_is:
            line = line[:-2] + b"\n"
        if not self.pending and len(line) <= COMMAND_BYTES_MAX:
            sandbox = _SANDBOX.match(line)
            if sandbox:
                yield Command(b"", self._line + 1, letter=SANDBOX)
                line = line[sandbox.end() :]
            command = self._command_of(line, self._line + 1)
            if command is not None and (command.letter == "d" or self.delimiter not in line and b"\\g" not in line):
                self._line += 1
                yield from self._obeyed(command)
                return
        for piece in super().feed(line):
            command = None if isinstance(piece, Command) else self._command_of(piece.sql, piece.line)
            yield from [piece] if command is None else self._obeyed(command)

    def finish(self) -> Piece | None:
        last = super().finish()
        command = self._command_of(last.sql, last.line) if last is not None else None
        return last if command is None else next(self._obeyed(command), None)

    def _command_of(self, text: bytes, line: int) -> Command | None:
        """Return the command if `text` begins with a command word."""
        match = _WORD.match(text) if len(text) <= COMMAND_BYTES_MAX else None
        name = WORDS.get(match[1].decode().lower()) if match else None
        if match is None or name is None or (match[2] and not name.argument and name.letter not in "?h"):
            return None
        return Command(text, line, letter=name.letter, argument=_text(match[2] or b""))

    def _obeyed(self, command: Command) -> Iterator[Command]:
        """Apply the commands that affect reading. An invalid DELIMITER is passed on, so that its action reports it."""
        new = unquoted(command.argument)
        if command.letter == "d" and new and "\\" not in new:
            self.delimiter = new.split()[0].encode("utf-8", "surrogateescape")
        if command.letter not in "gGc":  # with nothing typed they do nothing
            yield command

    def _command(self, line: bytes, at: int) -> tuple[int, Piece | None]:
        long = _LONG.match(line, at)
        letter = _text(long[1]) if long else line[at + 1 : at + 2].decode("latin-1")
        begin = long.end() if long else at + 2
        if letter in "gGN\r\n":
            return super()._command(line, at)
        if letter == "c":
            self._forget()
            return begin, None
        if letter == "p":
            return begin, Command(b"", self._line, letter="p", argument=_text(b"".join(self._parts)))
        name = LETTERS.get(letter)
        if name is None or not name.argument and letter not in "?h":
            return begin, Command(line[at:begin], self._line, letter=letter)
        end = -1 if letter in _WHOLE_LINE else line.find(self.delimiter, begin)
        argument = _text(line[begin : end if end >= 0 else len(line)].strip())
        command = Command(line[at:], self._line, letter=letter, argument=argument)
        return (end + len(self.delimiter) if end >= 0 else len(line)), next(self._obeyed(command), None)


def unquoted(text: str) -> str:
    """Strip the quotes, if any, from an argument."""
    for quote in "`'\"":
        if len(text) > 1 and text.startswith(quote) and text.endswith(quote):
            return text[1:-1].replace(quote * 2, quote)
    return text


def pieces(reader: Reader, lines: Iterable[bytes]) -> Iterator[Piece]:
    """Yield all statements and commands in `lines`."""
    for line in lines:
        yield from reader.feed(line)
    last = reader.finish()
    if last is not None:
        yield last


def lines_of(text: bytes) -> Iterator[bytes]:
    """Split at \\n only; other line separators belong to their string literals."""
    return iter(io.BytesIO(text))


def complete(text: str, delimiter: bytes = b";") -> bool:
    """Return whether Enter should run `text`: it is a command, is empty, or ends with a complete statement."""
    reader = Reader(delimiter)
    for line in lines_of(text.encode("utf-8", "surrogateescape")):
        for _ in reader.feed(line):
            pass
    return not reader.pending


def _text(data: bytes) -> str:
    return data.decode("utf-8", "surrogateescape")
