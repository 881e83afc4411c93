"""The console's sources, and the built files in the package."""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path

from fauna import database
from tests.harness.faunadb import ROOT

SOURCES = ROOT / "clients" / "console"
BUILT = ROOT / "src" / "fauna" / "web" / "console"
STRING = r'"(?:[^"\\]|\\.)*"'


def files(directory: Path) -> dict[str, bytes]:
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def test_the_built_files_follow_from_the_lock_file(sources: Path, tmp_path: Path) -> None:
    subprocess.run(["node", "build.mjs", str(tmp_path)], cwd=sources, check=True)
    rebuilt, shipped = files(tmp_path), files(BUILT)
    differing = sorted(name for name in rebuilt.keys() | shipped.keys() if rebuilt.get(name) != shipped.get(name))
    assert differing == [], "run `npm ci && npm run build` in clients/console"


def test_the_unit_tests_pass(sources: Path) -> None:
    subprocess.run(["npm", "test"], cwd=sources, check=True)


def test_every_package_is_pinned_without_a_host_and_has_its_notice() -> None:
    packages = json.loads((SOURCES / "package-lock.json").read_text())["packages"]
    assert [name for name, each in packages.items() if name and ("resolved" in each or "integrity" not in each)] == []
    notices = (BUILT / "licenses.txt").read_text()
    for name, version in packages[""]["dependencies"].items():
        assert f"\n{name} {version} (" in notices


def test_every_text_has_a_chinese_translation_with_the_same_placeholders() -> None:
    code = "\n".join(path.read_text() for path in (SOURCES / "src").rglob("*.ts*"))
    literals = re.findall(rf"\bt\(\s*({STRING})", code) + re.findall(rf'\btn\([^"]+,\s*{STRING},\s*({STRING})', code)
    entries = re.findall(rf"^  ({STRING}|\w+):\s+({STRING}),$", (SOURCES / "src" / "lib" / "zh.ts").read_text(), re.MULTILINE)
    chinese = {json.loads(key) if key[0] == '"' else key: text for key, text in entries}
    assert set(chinese) == set(map(json.loads, literals))
    for english, text in chinese.items():
        assert set(re.findall(r"\{\w+\}", english)) == set(re.findall(r"\{\w+\}", text)), english


def test_the_checker_names_the_values_of_a_row_with_dropped_columns(sources: Path, tmp_path: Path) -> None:
    with database.connect(path=tmp_path / "data", database="d") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, x INT, n INT)")
        for sql in ("ALTER TABLE t ADD y INT, ADD z INT", "ALTER TABLE t DROP y, DROP x, ALGORITHM=INSTANT"):
            db.execute(sql)
        db.execute("INSERT INTO t VALUES (1, 2, 3)")
        position = db.query("SELECT position FROM fauna.changes WHERE op = 'c'").scalar()
        [documents] = db.query("CALL fauna.change_proof(%s)", (position,))
    bundle = tmp_path / "check.cjs"
    build = ["node_modules/.bin/esbuild", "src/proof/check.ts", "--bundle", "--platform=node", f"--outfile={bundle}"]
    subprocess.run(build, cwd=sources, check=True)
    script = (
        "const [, file, ...given] = process.argv; console.log(JSON.stringify(require(file).check(...given, '').proved.names))"
    )
    columns = json.loads(subprocess.check_output(["node", "-e", script, bundle, *documents]))["columns"]
    assert [each["name"] if each["type"] != "dropped" else None for each in columns] == ["id", None, "n", None, "z"]
