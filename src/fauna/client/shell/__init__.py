"""The SQL shell behind `faunadb sql`: interactive on a terminal, plain on a pipe.

It mirrors the mariadb client: its options, its commands and, on a pipe, its exact output. On a terminal it adds completion,
colours, a pager and escaping of control characters. Connecting is left to `fauna.cli.sql`, which also supplies the import and
export commands.

  reader     splits input into statements and commands
  commands   the table of commands; `actions` implements them
  printer    formats results (`plain` has the mariadb client's formats); `output` writes them
  shell      runs statements and commands, and reports errors; `options` holds its settings
  terminal   prompt, key bindings and history; `completion`, `completion_context` and `names` complete input

Invariants
  - Statements are sent, and results written, byte for byte, whatever their character set.
  - The shell runs no queries of its own between the user's statements, so SHOW WARNINGS and ROW_COUNT() refer to the last
    one.
  - A script file cannot run programs.
"""

from fauna.client.shell.actions import ACTIONS
from fauna.client.shell.options import Options
from fauna.client.shell.output import Output, speak
from fauna.client.shell.plain import Look
from fauna.client.shell.reader import complete, lines_of
from fauna.client.shell.shell import Action, Failed, Leave, Shell, error_line
from fauna.client.shell.terminal import history_path, interact

__all__ = [
    "ACTIONS", "Action", "Failed", "Leave", "Look", "Options", "Output", "Shell", "complete", "error_line", "history_path",
    "interact", "lines_of", "speak",
]  # fmt: skip
