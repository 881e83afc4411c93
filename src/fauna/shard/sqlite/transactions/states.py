"""The states of a transaction."""

from enum import Enum
from typing import Final


class State(Enum):
    OPEN = 1
    ENDING = 2  # handed to the engine: prepared, or about to be logged or undone
    COMMITTING = 3  # in the log, but not durable yet
    ENDED = 4


OPEN: Final = State.OPEN
