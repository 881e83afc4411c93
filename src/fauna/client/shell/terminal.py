"""The shell on a terminal: prompt, keys, colours, history."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from fauna.client.shell.history_filter import HistoryFilter
from fauna.client.shell.reader import complete, lines_of, unquoted
from fauna.client.shell.shell import Failed, Leave, Shell
from fauna.link.display import shown
from fauna.link.exceptions import Error

PROMPT: Final = "faunadb [\\d]> "
_CHANGES_NAMES: Final = re.compile(r"\s*(create|alter|drop|rename|use)\b", re.IGNORECASE)


def history_path() -> Path:
    """Return the path of the history file: FAUNADB_HISTORY, or a file in the user's state directory."""
    given = os.environ.get("FAUNADB_HISTORY")
    if given:
        return Path(given)
    state = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return Path(state) / "faunadb" / "history"


class Prompt:
    """The prompt. In `form`, \\d is the database, \\u the user and \\h the host. `typed` prefills the next input."""

    def __init__(self, form: str, user: str, host: str) -> None:
        self.form = form
        self.typed = ""
        self._values = {"u": user, "h": host, "_": " ", "\\": "\\", "n": "\n"}

    def text(self, database: str | None) -> str:
        values = self._values | {"d": shown(database) if database else "(none)"}
        return re.sub(r"\\(.)", lambda match: values.get(match[1], match[1]), self.form)

    def change(self, shell: Shell, argument: str) -> None:
        self.form = unquoted(argument) + " " if argument else PROMPT
        shell.output.say(f"PROMPT set to '{self.form}'")

    def edit(self, shell: Shell, argument: str) -> None:
        """Open the last statement in the user's editor, and put the edited text at the prompt without running it."""
        editor = os.environ.get("VISUAL") or os.environ.get("EDITOR") or "vi"
        with tempfile.NamedTemporaryFile("w+", suffix=".sql", encoding="utf-8") as file:
            file.write(shell.last)
            file.flush()
            if subprocess.run([*shlex.split(editor), file.name], check=False).returncode:
                raise Failed(f"'{editor}' failed; set EDITOR to use another editor")
            text = Path(file.name).read_text("utf-8", "surrogateescape").strip()
        self.typed = text if complete(text, shell.delimiter) else text + shell.delimiter.decode("utf-8", "surrogateescape")


def interact(shell: Shell, form: str = "", greeting: str = "") -> int:
    """Read statements from the terminal until the user leaves."""
    from prompt_toolkit import PromptSession
    from prompt_toolkit.lexers import PygmentsLexer
    from pygments.lexers.sql import MySqlLexer  # type: ignore[import-untyped]

    from fauna.client.shell.completion import SqlCompleter
    from fauna.client.shell.names import NameReader

    names = NameReader(shell.connect)
    prompt = _prompt(shell, form or PROMPT)
    names.refresh(shell.database)
    shell.ran = lambda sql: names.refresh(shell.database) if _CHANGES_NAMES.match(sql) else None
    shell.actions |= {"R": prompt.change, "e": prompt.edit}
    completer = SqlCompleter(names)
    (history, save), saved = _history(), HistoryFilter(shell.connect)
    session: PromptSession[str] = PromptSession(
        history=history, completer=completer, complete_while_typing=True, complete_in_thread=True, multiline=True,
        key_bindings=_bindings(shell, completer), prompt_continuation=lambda width, line, wrapped: "-> ".rjust(width),
        lexer=PygmentsLexer(MySqlLexer), enable_open_in_editor=True,
    )  # fmt: skip
    shell.output.say(greeting)
    while True:
        try:
            typed, prompt.typed = prompt.typed, ""
            text = session.prompt(prompt.text(shell.database), default=typed)
            succeeded = False
            try:
                succeeded = bool(text.strip()) and shell.run_typed(lines_of(text.encode("utf-8", "surrogateescape")))
            finally:
                if text.strip() and saved.allows(text, succeeded=succeeded):
                    save(text)
        except KeyboardInterrupt:
            continue
        except EOFError, Leave:
            saved.close()
            shell.output.say("Bye")
            return 0


def _prompt(shell: Shell, form: str) -> Prompt:
    """Create the prompt, querying the user and the current database before the user's first statement."""
    try:
        (user, database), = shell.link.run("SELECT CURRENT_USER(), DATABASE()").rows  # fmt: skip
    except Error:  # with an expired password, only changing it is allowed
        user, database = "", None
    shell.database = database if database is None else str(database)
    name, _, host = str(user).rpartition("@")
    return Prompt(form, shown(name), shown(host))


def _bindings(shell: Shell, completer: Any) -> Any:
    from prompt_toolkit.completion import CompleteEvent, get_common_complete_suffix
    from prompt_toolkit.key_binding import KeyBindings

    bindings = KeyBindings()

    @bindings.add("enter")
    def _enter(event: Any) -> None:
        buffer = event.current_buffer
        if buffer.complete_state is not None and buffer.complete_state.current_completion is not None:
            buffer.complete_state = None  # accept the selected completion
        elif complete(buffer.text, shell.delimiter):
            buffer.validate_and_handle()
        else:
            buffer.insert_text("\n")

    @bindings.add("tab")
    def _tab(event: Any) -> None:
        """Complete immediately, even while the as-you-type completions are still being computed."""
        buffer = event.current_buffer
        if buffer.complete_state is not None:
            buffer.complete_next()
            return
        found = list(completer.get_completions(buffer.document, CompleteEvent(completion_requested=True)))
        common = get_common_complete_suffix(buffer.document, found) if len(found) > 1 else ""
        if len(found) == 1:
            buffer.apply_completion(found[0])
        elif common:
            buffer.insert_text(common)
        elif found:
            buffer.start_completion()

    return bindings


def _history() -> tuple[Any, Callable[[str], None]]:
    """Return the prompt's history, which begins with that of the file, and the function that adds an input to the file."""
    from prompt_toolkit.history import FileHistory, InMemoryHistory

    path = history_path()
    try:
        path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        path.touch(mode=0o600)
    except OSError:
        return InMemoryHistory(), lambda text: None  # a read-only home is no reason not to work
    file = FileHistory(path)
    return InMemoryHistory(list(file.load_history_strings())[::-1]), file.store_string
