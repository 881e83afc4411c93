"""Packed history as users see it: the past, proofs, backups and verification, in the background and after kill -9."""

from __future__ import annotations

import random
import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from fauna import database
from fauna.cli import main
from fauna.execute.engine import configure
from fauna.shard.sqlite.chain import packer
from fauna.shard.sqlite.chain.pack_format import decode_items, encode_items
from fauna.verification.verify import verify
from tests.extent import extent
from tests.server.mixed_load import Load
from tests.server.stored_files import assert_clean, opened

NOTES = "CREATE TABLE notes (id INT PRIMARY KEY, n INT, body MEDIUMBLOB)"


def pack(load: Load) -> None:
    for shard in load.instance.storage.shards:
        shard.chain.pack()


def fill(directory: Path, seed: int, steps: int) -> None:
    """Run a random workload that is packed at random moments, and check that its past and its proofs stay the same."""
    dice = random.Random(seed)
    load = Load(directory, dice, shards=2)
    load.begin()
    load.database.execute(NOTES)
    load.database.execute("INSERT INTO notes VALUES " + ", ".join([f"({n}, 0, repeat(md5({n}), 3000))" for n in range(40)]))
    answers: dict[str, Any] = {}
    for _ in range(steps):
        load.run(8)
        load.database.execute("UPDATE notes SET n = n + 1 WHERE id = %s", (dice.randrange(40),))
        query, now = "SELECT id, n, md5(body) FROM notes {} ORDER BY id", load.database.query("SELECT NOW(6) AS at")[0]["at"]
        answers[query.format(f"FOR SYSTEM_TIME AS OF TIMESTAMP '{now}'")] = load.database.query(query.format(""))
        if dice.random() < 0.4:
            pack(load)
    checkpoint = load.database.query("CALL fauna.checkpoint()")[0]["checkpoint"]
    height = load.instance.storage.shards[0].height
    proofs = [(at, checkpoint) for at in (1, height - 1)]
    before = [load.database.query("CALL fauna.proof(%s, 0, 0, %s)", each) for each in proofs]
    pack(load)
    load.close()
    for path in directory.glob("*.history.db*"):
        path.unlink()
    load.open()
    for query, rows in answers.items():
        assert load.database.query(query.replace("ORDER BY id", f"WHERE id = {(key := dice.randrange(40))}")) == [rows[key]]
    assert {query: load.database.query(query) for query in answers} == answers
    assert [load.database.query("CALL fauna.proof(%s, 0, 0, %s)", each) for each in proofs] == before
    load.database.execute("UPDATE notes SET body = repeat('x', 9000) WHERE id < 8")
    load.close()
    assert_clean(verify(directory, configure))


@pytest.fixture(scope="module")
def data(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("packed") / "data"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(packer, "_BLOCKS", 16)
        fill(directory, 0, 8)
    return directory


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, extent(2, 6)))
def test_the_past_and_proofs_are_the_same_after_packing(tmp_path: Path, seed: int) -> None:
    fill(tmp_path / "data", seed, 40)


def test_packed_blocks_are_backed_up_and_restored(data: Path, tmp_path: Path) -> None:
    copy, backup, restored = shutil.copytree(data, tmp_path / "copy"), str(tmp_path / "backup"), tmp_path / "restored"
    assert main(["backup", backup, "--data", str(copy)]) == 0
    load = Load(copy, random.Random(0), shards=2)
    for _ in range(3):
        load.database.execute("UPDATE notes SET n = n + 1")
    pack(load)
    load.close()
    assert main(["backup", backup, "--data", str(copy)]) == 0
    assert main(["restore", backup, "--data", str(restored)]) == 0
    reports = [verify(directory, configure) for directory in (copy, restored)]
    assert_clean(reports[1])
    assert reports[0].roots == reports[1].roots


def altered(stored: bytes) -> bytes:
    *others, last = decode_items(stored)
    return encode_items([*others, last[:-1] + bytes([last[-1] ^ 1])])


SECOND_PACK = "last = (SELECT last FROM fauna_packs ORDER BY last LIMIT 1 OFFSET 1)"
EDITS = {
    f"DELETE FROM fauna_packs WHERE {SECOND_PACK}": "is missing",
    f"UPDATE fauna_packs SET headers = altered(headers) WHERE {SECOND_PACK}": "do not match the hash that they were packed with",
    f"UPDATE fauna_packs SET skeletons = (SELECT skeletons FROM fauna_packs) WHERE {SECOND_PACK}": "the block cannot be read",
    f"UPDATE fauna_packs SET last_us = last_us + 1 WHERE {SECOND_PACK}": "records the wrong time",
    f"UPDATE fauna_packs SET label = '{{}}' WHERE {SECOND_PACK}": "the list of the tables that it changes",
    "UPDATE fauna_parts SET label = '{}'": "the list of the tables that it changes",
    "UPDATE fauna_labels SET label = '{}'": "the list of the tables that it changes",
    "DELETE FROM fauna_parts WHERE place & 0xFFFFFF = 0": "part 0 of a commit's recorded changes is missing",
    "UPDATE fauna_values SET content = altered(content) WHERE number = (SELECT max(number) FROM fauna_values)": "do not match the hash",
    "DELETE FROM fauna_values WHERE number = 1": "group 1 of the values of packed changes is missing",
    "UPDATE fauna_values SET uses = x'0900' WHERE length(uses) = 2": "the counts of the values' uses",
    "INSERT INTO fauna_blocks SELECT 2, header, payload, hash FROM fauna_blocks LIMIT 1": "both packed and unpacked",
}


@pytest.mark.parametrize("edit", EDITS)
def test_an_edit_is_found(data: Path, tmp_path: Path, edit: str) -> None:
    copy = shutil.copytree(data, tmp_path / "copy")
    with closing(opened(copy / "shard-0.db")) as connection:
        connection.create_scalar_function("altered", altered, 1)
        connection.execute(edit)
        assert connection.changes()
    said = [str(finding) for finding in verify(copy, configure).findings]
    assert any(EDITS[edit] in line for line in said), said[:5]


WRITER = """
import sys
from fauna import database
from fauna.shard.sqlite.chain import packer, rewriting

packer._BLOCKS, rewriting._FIRST_ROUND_S, rewriting._ROUND_S, rewriting._REST_IF_IDLE = 3, 0.001, 0.001, 0
with database.connect(path=sys.argv[1], database="shop") as db:
    while True:
        db.execute("UPDATE notes SET n = n + 1, body = IF(RAND() < 0.3, REPEAT(UUID(), 9), body) WHERE id = 1")
        print(flush=True)
"""


def test_packing_runs_in_the_background_and_survives_a_kill(tmp_path: Path) -> None:
    directory, dice, acknowledged = tmp_path / "data", random.Random(0), 0
    with database.connect(path=directory, database="shop") as db:
        db.execute(NOTES)
        db.execute("INSERT INTO notes VALUES (1, 0, '')")
    for round_ in range(1, extent(2, 10) + 1):
        with subprocess.Popen([sys.executable, "-c", WRITER, str(directory)], stdout=subprocess.PIPE) as writer:
            assert writer.stdout is not None
            with closing(opened(directory / "shard-0.db")) as connection:
                connection.set_busy_timeout(60_000)
                while connection.execute("SELECT count(*) FROM fauna_packs").get < 40 * round_ + dice.randrange(20):
                    assert writer.stdout.readline()
                    acknowledged += 1
            if round_ == 1:
                assert_clean(verify(directory, configure))  # while it commits and packs
            writer.kill()
            acknowledged += len(writer.stdout.readlines())
        with database.connect(path=directory, database="shop") as db:
            assert acknowledged <= db.query("SELECT n FROM notes")[0]["n"] <= acknowledged + round_
        assert_clean(verify(directory, configure))
