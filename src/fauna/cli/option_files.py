"""MySQL client option files, in which scripts store a user name and password."""

from __future__ import annotations

import argparse
import configparser
from typing import Final

from fauna.errors import StartError

# The sections that the mariadb client reads (later ones take precedence), and the mapping of their options to our arguments.
SECTIONS: Final = ("client", "client-server", "client-mariadb", "mysql", "mariadb-client")
_ARGUMENTS: Final = {
    "host": "host", "port": "port", "user": "user", "password": "password", "database": "database",
    "default-character-set": "default_character_set", "ssl-ca": "tls_ca", "ssl-cert": "tls_cert", "ssl-key": "tls_key",
}  # fmt: skip


def take_options(args: argparse.Namespace, file: str) -> None:
    """Fill in from `file` the options that the command line did not set."""
    parser = configparser.RawConfigParser(allow_no_value=True, strict=False, comment_prefixes=("#", ";", "!"))
    try:
        with open(file, encoding="utf-8") as opened:
            parser.read_file(opened)
    except OSError as problem:
        raise StartError(f"cannot read '{file}': {problem.strerror}") from None
    except (configparser.Error, UnicodeDecodeError) as problem:
        raise StartError(f"'{file}' is not a valid option file: {str(problem).splitlines()[0]}") from None
    for section in filter(parser.has_section, reversed(SECTIONS)):
        for name, value in parser.items(section):
            argument = _ARGUMENTS.get(name.replace("_", "-"))
            if argument is not None and value is not None and getattr(args, argument) is None:
                setattr(args, argument, _value(argument, value, file))


def _value(argument: str, text: str, file: str) -> str | int:
    if len(text) > 1 and text[0] == text[-1] and text[0] in "'\"":
        text = text[1:-1]
    if argument != "port":
        return text
    if not text.isdecimal():
        raise StartError(f"'{file}': the port must be a number, not {text!r}")
    return int(text)
