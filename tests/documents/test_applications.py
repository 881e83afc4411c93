"""The applications in `examples` work as their READMEs say; the blog and the shop also on a server and on a cluster."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.documents.reader import README_SERVER
from tests.documents.test_examples import CLUSTER, PATIENCE_S, ROOT, SYSTEM_PATH, follow

EXAMPLES = ROOT / "examples"
# What the README's commands must print, in this order.
EXPECTED = {
    "blog": ["Log out ann</button>", "The name or the password is wrong.", "Log out ann</button>", "<small>by ann"],
    "shop": ['"total":"52.30"', '"total":"52.30"', '"total":"52.30"', '\n{"lamp":"49.90","pencil":"2.40"}\n'],
    "restaurant": ['"dish":"Dumplings"', '"dish":"Noodles","status":"ordered"', '"dish":"Noodles","status":"served"'],
    "library": ["0 on the shelf, lent to ann\n", "\nNo copy is on the shelf.\nrefused", "UPDATE  1 on", "UPDATE  0 on", "INSERT  1 on"],
    "loans": [
        "OK  UPDATE loan SET balance", "Proved: loan 1, balance 3749.50 -> 3000.00", "Nothing was rewritten",
        "Proved: loan 2, balance - -> 5000.00", "REJECTED: change ",
    ],
    "game": [
        "ogre: too late to undo", "elf: level 4, 110 gold, lantern\nogre: level 5, 60 gold, lantern, cursed sword\n"
        "wizard: level 4, 110 gold, lantern\n",
    ],
}  # fmt: skip
QUICK = ("game", "shop")
USE_IT = "export DATABASE_URL=mysql://root:secret@127.0.0.1:3306/shop\n"
pytestmark = pytest.mark.timeout(PATIENCE_S)


def run_readme(name: str, directory: Path, before: str = "") -> None:
    package = ROOT / "clients" / "node"
    if (
        not shutil.which("curl")
        or name == "restaurant"
        and not (shutil.which("npm") and (package / "node_modules" / "mysql2").is_dir())
    ):
        pytest.skip("curl, Node or mysql2 is not installed")
    said = follow(EXAMPLES / name / "README.md", directory, "--before", before, node_module=package, files=EXAMPLES / name)
    rest = said
    for text in EXPECTED[name]:
        assert text in rest, said
        rest = rest.partition(text)[2]
    assert (directory / "empty" / "data" / "shard-0.db").exists() == (not before)


def test_every_example_is_tested_and_listed() -> None:
    names = {each.parent.name for each in EXAMPLES.glob("*/README.md")}
    assert names == EXPECTED.keys() and all(f"({name}/README.md)" in (EXAMPLES / "README.md").read_text() for name in names)


@pytest.mark.parametrize("name", [pytest.param(name, marks=[] if name in QUICK else [pytest.mark.long]) for name in EXPECTED])
def test_an_example(name: str, tmp_path: Path) -> None:
    run_readme(name, tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("name", ["blog", "shop", "restaurant"])
def test_an_example_on_a_server(name: str, tmp_path: Path) -> None:
    run_readme(name, tmp_path, README_SERVER.replace("./data", "./server") + USE_IT)


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 2])
@pytest.mark.parametrize("name", ["blog", "shop"])
def test_an_example_on_a_cluster(name: str, shards: int, tmp_path: Path) -> None:
    if not all(shutil.which(program, path=SYSTEM_PATH) for program in CLUSTER):
        pytest.skip(f"not installed: one of {', '.join(CLUSTER)}")
    run_readme(
        name,
        tmp_path,
        README_SERVER.replace("serve --data ./data", f"cluster up --shards {shards} --nodes 2 --port 3306") + USE_IT,
    )
