"""The options of `faunadb sql` whose value may be omitted."""

from unittest import mock

from fauna.cli import main


def test_a_password_prompt_without_input(capsys, silent_port):
    with mock.patch("getpass.getpass", side_effect=EOFError):
        assert main(["sql", "-h", "127.0.0.1", "-P", str(silent_port), "-p", "-e", "DO 1"]) == 1
    assert "FAUNADB_PASSWORD" in capsys.readouterr().err


def test_a_database_after_local_infile(tmp_path, capsys):
    for value in ([], ["off"]):
        assert main(["sql", "--path", str(tmp_path), "--local-infile", *value, "d", "-NBe", "SELECT DATABASE()"]) == 0
        assert capsys.readouterr().out == "d\n"
