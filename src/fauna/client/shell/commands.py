"""The table of shell commands and their arguments: those of the mariadb client and a few more."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True, slots=True)
class Name:
    """The names of a shell command.

    letter    the short form, typed after a backslash
    word      the long form, typed at the start of a statement
    argument  the argument's description, [in brackets] if it is optional
    """

    letter: str
    word: str
    help: str
    argument: str = ""


NAMES: Final = (
    Name("?", "help", "show this help"),
    Name("h", "?", ""),
    Name("q", "quit", "leave the shell (also exit or Ctrl-D)"),
    Name("q", "exit", ""),
    Name("u", "use", "change the database", "DB"),
    Name("s", "status", "show the connection's status"),
    Name(".", "source", "run a file of statements, which may be compressed", "FILE"),
    Name("g", "go", "run the current input, as ; does"),
    Name("G", "ego", "run the current input and show each value on its own line"),
    Name("c", "clear", "discard the current input"),
    Name("p", "print", "show the current input"),
    Name("e", "edit", "edit the last statement in $EDITOR"),
    Name("d", "delimiter", "set the statement delimiter", "TEXT"),
    Name("W", "warnings", "show warnings after each statement"),
    Name("w", "nowarning", "do not show warnings"),
    Name("P", "pager", "set the pager for long or wide results", "[PROGRAM]"),
    Name("n", "nopager", "disable the pager"),
    Name("T", "tee", "also write the output to a file", "[FILE]"),
    Name("t", "notee", "stop writing the output to the tee file"),
    Name("r", "connect", "reconnect to the server", "[DB]"),
    Name("C", "charset", "set the character set of statements and results", "NAME"),
    Name("R", "prompt", "set the prompt: \\d is the database, \\u the user, \\h the host", "[TEXT]"),
    Name("#", "rehash", "reload the names used for completion"),
    Name("!", "system", "run a program", "COMMAND"),
)
LONG: Final = (
    Name("history", "", "show the versions of a row, newest first", "TABLE KEY…"),
    Name("import", "", "import rows or statements from a file", "FILE [TABLE]"),
    Name("export", "", "export a table, or a query with SELECT … -o FILE", "TABLE -o FILE"),
)
WORDS: Final = {name.word: name for name in NAMES}
SANDBOX: Final = "-"
LETTERS: Final = {name.letter: name for name in reversed((*NAMES, *LONG))}


def help_text(extra: frozenset[str]) -> str:
    """Return the text that `help` prints. `extra` names the available commands of `LONG`."""
    lines = ["Statements end with ; or \\g, and with \\G to show each value on its own line.", ""]
    for name in (*NAMES, *(each for each in LONG if each.letter in extra)):
        if name.help:
            typed = f"\\{name.letter} {name.argument}"
            lines.append(f"  {typed:<28}{name.word:<11}{name.help}")
    lines += ["", "Tab completes, Ctrl-C stops a running statement or discards the input, Ctrl-R searches the history."]
    return "\n".join(lines)
