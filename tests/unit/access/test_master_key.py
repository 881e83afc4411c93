"""The master key: the same from a file, the environment or a command, and a clear error if it is invalid."""

from __future__ import annotations

from pathlib import Path

import pytest

from fauna.access.secrets.master_key import find_master_key
from fauna.errors import StartError

TEXT = "0123456789abcdef" * 4


def test_the_same_from_everywhere(tmp_path: Path) -> None:
    file = tmp_path / "master.key"
    file.write_text(TEXT + "\n")
    found = [find_master_key(str(file), "", ""), find_master_key("", TEXT, ""), find_master_key("", "", f"cat '{file}'")]
    assert len({key.name for key in found if key is not None}) == 1
    assert len({key.derived(b"x") for key in found if key is not None}) == 1
    assert found[0] is not None and found[0].derived(b"x") != found[0].derived(b"y")
    assert find_master_key("", "", "") is None


def test_random_bytes_are_taken_as_they_are(tmp_path: Path) -> None:
    """Also when the last one happens to be a line break."""
    file = tmp_path / "master.key"
    file.write_bytes(b"\xff" * 31 + b"\n")
    assert find_master_key(str(file), "", "") is not None


@pytest.mark.parametrize(
    ("file", "text", "command", "said"),
    [
        ("/nowhere/master.key", "", "", "cannot read the master key in '/nowhere/master.key': No such file"),
        ("", "short", "", "has 5 bytes: at least 32 random bytes"),
        ("", "", "no-such-program x", "cannot run master_key_command: No such file"),
        ("", "", "sh -c 'echo sealed >&2; echo secret; exit 3'", "exit code 3: sealed"),
        ("", "", "echo 'open", "cannot parse master_key_command"),
        ("a", "b", "", "mutually exclusive"),
    ],
)
def test_refused(file: str, text: str, command: str, said: str) -> None:
    with pytest.raises(StartError, match=said) as caught:
        find_master_key(file, text, command)
    assert "secret" not in str(caught.value)
