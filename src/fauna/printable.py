"""Escaping of control characters in text that goes to a terminal or a log.

Names, values and error messages come from users.  Written raw, they could move the cursor, reorder a line or forge a log record.
"""

from __future__ import annotations

import json
import logging
import re
import time
from typing import Final

_INVISIBLE: Final = r"\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069"
CONTROL: Final = re.compile(rf"[\x00-\x1f{_INVISIBLE}]")
_NOT_LAYOUT: Final = re.compile(rf"[\x00-\x08\x0b\x0c\x0e-\x1f{_INVISIBLE}\udc80-\udc9f]|\r(?!\n)")
_RAW_IN_JSON: Final = re.compile(rf"[{_INVISIBLE}]")
_NAMED: Final = {"\n": "\\n", "\t": "\\t", "\r": "\\r", "\0": "\\0"}


def _escaped(match: re.Match[str]) -> str:
    char = match[0]
    return _NAMED.get(char) or (f"\\x{ord(char):02x}" if ord(char) < 256 else f"\\u{ord(char):04x}")


def printable(text: str) -> str:
    """Return the text as one line, with an escape for each control character."""
    return CONTROL.sub(_escaped, text)


def printable_lines(text: str) -> str:
    """Escape control characters except line ends and tabs."""
    return _NOT_LAYOUT.sub(_escaped, text)


def printable_json(document: str) -> str:
    """Escape the control characters that JSON allows in strings.  The document's value does not change."""
    return _RAW_IN_JSON.sub(lambda match: f"\\u{ord(match[0]):04x}", document)


class LogFormatter(logging.Formatter):
    """A formatter that writes each message on one line and indents tracebacks, so only a record starts in column one."""

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802 (the name is the base class's)
        return printable(super().formatMessage(record))

    def format(self, record: logging.LogRecord) -> str:
        return "\n    ".join([printable(line) for line in super().format(record).split("\n")])


class JsonLogFormatter(logging.Formatter):
    """A formatter that writes each record as one line of JSON. A record adds keys with `extra={"fields": {…}}`."""

    def format(self, record: logging.LogRecord) -> str:
        moment = f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(record.created))}.{int(record.msecs):03d}Z"
        entry = {"time": moment, "level": record.levelname.lower(), "logger": record.name, "message": record.getMessage()}
        entry |= getattr(record, "fields", {})
        if record.exc_info:
            entry["exception"] = self.formatException(record.exc_info)
        return printable_json(json.dumps(entry, default=str))


def start_logging(level: int | str, layout: str, log_format: str = "text") -> None:
    """Send the process's log to standard error, unless logging is configured already. `layout` applies to the text format."""
    handler = logging.StreamHandler()
    handler.setFormatter(JsonLogFormatter() if log_format == "json" else LogFormatter(layout))
    logging.basicConfig(level=level, handlers=[handler])
