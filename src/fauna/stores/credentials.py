"""The keys for a bucket: from the variables of the AWS tools, or else from their credentials file."""

from __future__ import annotations

import configparser
import errno
import os
from dataclasses import dataclass, field
from typing import Final

_NAMES: Final = ("aws_access_key_id", "aws_secret_access_key", "aws_session_token")


@dataclass(frozen=True, slots=True)
class Credentials:
    key_id: str = field(repr=False)
    secret: str = field(repr=False)
    token: str = field(repr=False)


def find_credentials() -> Credentials:
    """Return a complete pair of keys; raise PermissionError if there is none."""
    values = [os.environ.get(name.upper(), "") for name in _NAMES]
    path = os.path.expanduser(os.environ.get("AWS_SHARED_CREDENTIALS_FILE") or "~/.aws/credentials")
    profile = os.environ.get("AWS_PROFILE") or "default"
    if not any(values[:2]):
        values = _in_file(path, profile)
    values = [each.strip() for each in values]
    if not all(values[:2]):
        raise PermissionError(
            errno.EACCES,
            f"no credentials: set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put the keys under [{profile}] in "
            f"'{path}', or add credentials=metadata to the URL to use the machine's role",
        )
    if not all(each.isascii() and each.isprintable() for each in values):
        raise PermissionError(errno.EACCES, "the credentials contain a line break or another character that no key has")
    return Credentials(*values)


def _in_file(path: str, profile: str) -> list[str]:
    parser = configparser.RawConfigParser()
    try:
        with open(path, encoding="utf-8") as file:
            parser.read_file(file)
    except FileNotFoundError:
        pass
    except OSError as failed:
        raise PermissionError(errno.EACCES, f"cannot read the credentials in '{path}': {failed.strerror}") from None
    except configparser.Error, UnicodeError:  # their messages quote the file
        raise PermissionError(errno.EACCES, f"'{path}' is not a credentials file: expected [{profile}] and its keys") from None
    return [parser.get(profile, name, fallback="") for name in _NAMES]
