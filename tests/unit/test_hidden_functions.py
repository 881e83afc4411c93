"""`faunadb doctor` lists the stored functions that a built-in hides."""

import json

from fauna import database
from fauna.cli import main


def test_only_hidden_functions_are_listed(tmp_path, capsys, silent_port):
    with database.connect(path=tmp_path, database="d") as db:
        for name in ("crc32c", "own"):
            db.execute(f"CREATE FUNCTION {name}(x INT) RETURNS INT RETURN x")
    main(["doctor", "--data", str(tmp_path), "--port", str(silent_port), "--http-port", "0", "--json"])
    [found] = [each for each in json.loads(capsys.readouterr().out) if each["check"] == "function"]
    assert found["state"] == "warning" and "`d`.`crc32c`" in found["detail"]
