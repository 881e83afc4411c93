"""The source of a data directory's key: a file, the environment or an external command."""

from __future__ import annotations

import shlex
from dataclasses import field
from pathlib import Path
from typing import Final

from fauna.errors import StartError
from fauna.nodes import immutable

BYTES_MAX: Final = 4096
"""The maximum length of a key; longer input is assumed not to be a key."""
_COMMAND_S: Final = 30


@immutable
class KeySource:
    """A key source: at most one of file, command and text. Any bytes are a valid key; a trailing newline is not part of it."""

    file: str = ""
    command: str = ""
    text: str = field(default="", repr=False)

    def __bool__(self) -> bool:
        return bool(self.file or self.command or self.text)

    def read(self) -> bytes:
        """Read the key, without caching. Raise StartError if there is none; the message never includes what was read."""
        if self.file:
            found, where = content_of(Path(self.file), "key of the data directory"), f"key file '{self.file}'"
        elif self.command:
            found, where = output_of(self.command, "encrypt_key_command"), "the output of encrypt_key_command"
        else:
            found, where = self.text.encode(), "encrypt_key"
        key = found.removesuffix(b"\n").removesuffix(b"\r")
        if not key:
            raise StartError(f"{where} is empty", "generate a key with: openssl rand -hex 32")
        if len(key) > BYTES_MAX:
            raise StartError(f"{where} has more than {BYTES_MAX:,} bytes", "a key must be a short text or a few random bytes")
        return key


NO_KEY: Final = KeySource()


def content_of(path: Path, what: str) -> bytes:
    """Return the content of a key file, reading only slightly more than the maximum key length."""
    try:
        with path.expanduser().open("rb") as file:
            return file.read(BYTES_MAX + 3)
    except OSError as failed:
        raise StartError(f"cannot read the {what} in '{path}': {failed.strerror}") from None


def output_of(command: str, setting: str) -> bytes:
    """Run a command without a shell and return its output. An error quotes only its standard error."""
    import subprocess

    try:
        words = shlex.split(command)
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, timeout=_COMMAND_S, check=False)
    except (ValueError, IndexError) as problem:
        raise StartError(f"cannot parse {setting}: {problem}") from None
    except OSError as failed:
        raise StartError(f"cannot run {setting}: {failed.strerror}") from None
    except subprocess.TimeoutExpired:
        raise StartError(f"the command in {setting} did not print a key within {_COMMAND_S} s") from None
    if done.returncode:
        details = done.stderr.decode("utf-8", "replace").strip().partition("\n")[0]
        raise StartError(f"{setting} ended with exit code {done.returncode}" + (f": {details}" if details else ""))
    return done.stdout
