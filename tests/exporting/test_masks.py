"""Export and server import refuse to copy the masks of secret columns."""

from __future__ import annotations

from pathlib import Path

import pytest

from fauna.cli import main
from tests.harness import faunadb


@pytest.mark.long
def test_account_without_decrypt_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    key = tmp_path / "master.key"
    key.touch(0o600)
    key.write_text("m" * 32)
    server = faunadb.start("--master-key-file", str(key))
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "m" * 32)
    monkeypatch.setenv("MYSQL_PWD", server.password)
    export = ["export", "--host", server.host, "--port", str(server.port), "-u", "u", "-D", "s"]
    source = f"mysql://u:{server.password}@{server.host}:{server.port}/s"
    commands = [
        [*export, "-o", str(tmp_path / "s.sql")],
        [*export, "--query", "SELECT b FROM p", "-o", str(tmp_path / "b.csv")],
        ["import", source, "--path", str(tmp_path / "data")],
    ]
    try:
        for sql in (
            "CREATE DATABASE s", "CREATE TABLE s.p (id INT PRIMARY KEY, b INT ENCRYPTED)", "INSERT INTO s.p VALUES (1, 77)",
            f"CREATE USER u IDENTIFIED BY '{server.password}'", "GRANT SELECT ON s.* TO u",
        ):  # fmt: skip
            server.query(sql)
        for command in commands:
            assert main(command) != 0
            assert "DECRYPT" in capfd.readouterr().err
        assert main([*export, "--query", "SELECT id FROM p"]) == 0
        server.query("GRANT DECRYPT ON s.* TO u")
        assert [main(command) for command in commands] == [0, 0, 0]
        assert "77" in (tmp_path / "s.sql").read_text()
    finally:
        server.stop()
