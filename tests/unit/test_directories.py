from __future__ import annotations

from pathlib import Path

from fauna.directories import open_private


def test_a_private_file_is_a_new_one(tmp_path: Path) -> None:
    """In a directory that others may write to, the file's name may already be taken."""
    other, link, readable = tmp_path / "other", tmp_path / "link", tmp_path / "readable"
    other.write_text("theirs")
    link.symlink_to(other)
    readable.touch(mode=0o644)
    for path in link, readable:
        with open_private(path) as file:
            file.write(b"ours")
        assert path.read_text() == "ours" and path.lstat().st_mode & 0o777 == 0o600
    assert other.read_text() == "theirs"
