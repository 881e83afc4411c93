"""A password prompt without input ends with advice."""

from unittest import mock

from fauna.cli import main


def test_end_of_input(capsys, silent_port):
    with mock.patch("getpass.getpass", side_effect=EOFError):
        assert main(["sql", "-h", "127.0.0.1", "-P", str(silent_port), "-p", "-e", "DO 1"]) == 1
    assert "FAUNADB_PASSWORD" in capsys.readouterr().err
