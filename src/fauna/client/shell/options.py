"""The shell's options."""

from __future__ import annotations

from dataclasses import dataclass, field

from fauna.client.shell.plain import Look


@dataclass(slots=True)
class Options:
    """The options that control the shell's behaviour.

    style             'tabs', 'csv', 'table', 'vertical', 'html', 'xml' or 'json'
    look              the formatting of values in the plain styles
    screen            the output goes to a screen, so control characters are escaped
    chatty            print "Query OK", row counts and times, as on a terminal
    verbose           1 adds each statement, 2 row counts, 3 times
    force             continue after an error
    stop_source       stop a file run with `source` at its first error
    line_numbers      errors in a script name the line
    warnings          show warnings after each statement
    as_is             preserve a script's line endings; see `Reader`
    """

    style: str = "tabs"
    look: Look = field(default_factory=Look)
    screen: bool = False
    chatty: bool = False
    verbose: int = 0
    force: bool = False
    stop_source: bool = False
    line_numbers: bool = True
    warnings: bool = False
    as_is: bool = False

    @property
    def counts(self) -> bool:
        return self.chatty or self.verbose > 1

    @property
    def times(self) -> bool:
        return self.chatty or self.verbose > 2
