"""Implementations of the shell's commands."""

from __future__ import annotations

import os
import shlex
import subprocess
from typing import Final

from fauna.client.shell.commands import SANDBOX, help_text
from fauna.client.shell.output import default_pager
from fauna.client.shell.reader import unquoted
from fauna.client.shell.shell import Action, Failed, Leave, Shell
from fauna.client.sql_lines import sql_lines
from fauna.client.tables import table
from fauna.link.display import shown
from fauna.settings import VERSION

SOURCE_DEPTH_MAX: Final = 16


def _leave(shell: Shell, argument: str) -> None:
    raise Leave


def _help(shell: Shell, argument: str) -> None:
    shell.output.say(help_text(frozenset(shell.actions)))


def _use(shell: Shell, argument: str) -> None:
    name = unquoted(argument)
    if not name:
        raise Failed("USE must be followed by a database name")
    shell.use(name)
    if shell.options.chatty:
        shell.output.say("Database changed")


def _delimiter(shell: Shell, argument: str) -> None:
    if not argument:
        raise Failed("DELIMITER must be followed by a 'delimiter' character or string")
    if "\\" in argument:
        raise Failed("DELIMITER cannot contain a backslash character")


def _source(shell: Shell, argument: str) -> None:
    """Run a script file. After an error, report it and continue with the file, as the calling script does."""
    _outside_sandbox(shell)
    name = os.path.expanduser(unquoted(argument))
    if not name:
        raise Failed("Usage: \\. <filename> | source <filename>")
    if len(shell.in_files) >= SOURCE_DEPTH_MAX:
        raise Failed(f"source files are nested more than {SOURCE_DEPTH_MAX} deep")
    try:
        with open(name, "rb") as file:
            shell.in_files.append(name)
            try:
                stop = shell.options.stop_source and not shell.options.force
                if not shell.run_lines(sql_lines(file, name), force=not stop):
                    raise Failed  # the error has been reported
            finally:
                shell.in_files.pop()
    except OSError as problem:
        raise Failed(f"Failed to open file '{name}': {problem.strerror}") from None


def _print(shell: Shell, argument: str) -> None:
    shell.output.say(f"--------------\n{argument.strip(chr(10))}\n--------------\n")


def _warnings(shell: Shell, argument: str) -> None:
    shell.options.warnings = True
    _print_notice(shell, "Show warnings enabled.")


def _no_warnings(shell: Shell, argument: str) -> None:
    shell.options.warnings = False
    _print_notice(shell, "Show warnings disabled.")


def _pager(shell: Shell, argument: str) -> None:
    """Set the pager. This does nothing in a script, where no user can page."""
    if shell.options.chatty and not shell.in_files:
        if argument:
            _outside_sandbox(shell)
        shell.output.pager = argument or default_pager()
        _print_notice(shell, f"PAGER set to '{shell.output.pager or 'stdout'}'")


def _no_pager(shell: Shell, argument: str) -> None:
    shell.output.pager = ""
    _print_notice(shell, "PAGER set to stdout")


def _tee(shell: Shell, argument: str) -> None:
    if not shell.options.chatty:
        return
    _outside_sandbox(shell)
    if not argument:
        raise Failed("No outfile specified!")
    try:
        shell.output.tee(unquoted(argument))
    except OSError as problem:
        raise Failed(f"cannot write to '{argument}': {problem.strerror}") from None
    _print_notice(shell, f"Logging to file '{unquoted(argument)}'")


def _no_tee(shell: Shell, argument: str) -> None:
    shell.output.no_tee()
    _print_notice(shell, "Outfile disabled.")


def _connect(shell: Shell, argument: str) -> None:
    name, _, host = argument.partition(" ")
    if host.strip():
        raise Failed("to connect to another server, start a new shell: faunadb sql -h HOST")
    shell.connect_again()
    if name:
        shell.use(unquoted(name))
    _print_notice(shell, f"Connected again.  Current database: {shell.database or '*** NONE ***'}")


def _charset(shell: Shell, argument: str) -> None:
    name = unquoted(argument)
    if not name:
        raise Failed("Usage: \\C NAME | charset NAME")
    shell.link.run_bytes(f"SET NAMES '{name.replace(chr(39), chr(39) * 2)}'".encode("utf-8", "surrogateescape"))
    _print_notice(shell, "Charset changed")


def _rehash(shell: Shell, argument: str) -> None:
    shell.ran("use")


def _system(shell: Shell, argument: str) -> None:
    """Run a program, only from the interactive prompt: a script file may be untrusted."""
    _outside_sandbox(shell)
    if not shell.options.chatty or shell.in_files:
        raise Failed("a script cannot run programs; enter the command at the interactive prompt")
    if not argument:
        raise Failed("Usage: \\! COMMAND")
    shell.output.out.flush()
    subprocess.run(argument, shell=True, check=False)


def _sandbox(shell: Shell, argument: str) -> None:
    shell.sandbox = True


def _outside_sandbox(shell: Shell) -> None:
    if shell.sandbox:
        raise Failed("Not allowed in the sandbox mode")


def _print_notice(shell: Shell, text: str) -> None:
    if shell.options.chatty:
        shell.output.say(text)


def _status(shell: Shell, argument: str) -> None:
    """Print the connection's status, in the mariadb client's order."""
    ask = shell.link.run
    (connection, database, user, version, client, server, of_connection, of_database), = ask(
        "SELECT CONNECTION_ID(), DATABASE(), CURRENT_USER(), VERSION(), @@character_set_client, @@character_set_server, "
        "@@character_set_connection, @@character_set_database"
    ).rows  # fmt: skip
    status = {str(name): shown(value) for name, value in ask("SHOW STATUS WHERE Variable_name IN ('Ssl_cipher', 'Uptime')").rows}
    cipher = status.get("Ssl_cipher")
    said = {
        "Connection id": connection,
        "Current database": database or "",
        "Current user": user,
        "SSL": f"Cipher in use is {cipher}" if cipher else "Not in use",
        "Current pager": shell.output.pager or "stdout",
        "Using delimiter": shell.delimiter.decode("utf-8", "replace"),
        "Server version": version,
        "Server characterset": server,
        "Db     characterset": of_database,
        "Client characterset": client,
        "Conn.  characterset": of_connection,
        "Uptime": f"{status.get('Uptime', '?')} sec",
    }
    shell.output.say(f"--------------\nfaunadb {VERSION}\n")
    for name, value in said.items():
        shell.output.say(f"{name + ':':<24}{shown(value)}")
    shell.output.say("--------------\n")


def show_history(shell: Shell, argument: str) -> None:
    """Show the versions of a row, newest first: `\\history orders 42`."""
    try:
        name, *key = shlex.split(argument)
    except ValueError as problem:
        raise Failed(f"{argument}: {problem}") from None
    if not key:
        raise Failed("Usage: \\history TABLE KEY (one value for each column of the primary key)")
    marks = ", ".join(["%s"] * (1 + len(key)))
    answer = shell.link.run(f"CALL fauna.history({marks})", (name, *key))
    if answer.shape is not None:
        shell.output.show(line + "\n" for line in table(answer.shape, answer.rows))


ACTIONS: Final[dict[str, Action]] = {
    "q": _leave, "?": _help, "h": _help, "u": _use, "d": _delimiter, ".": _source, "p": _print, "W": _warnings,
    "w": _no_warnings, "P": _pager, "n": _no_pager, "T": _tee, "t": _no_tee, "r": _connect, "C": _charset, "#": _rehash,
    "!": _system, "s": _status, SANDBOX: _sandbox, "history": show_history,
}  # fmt: skip
