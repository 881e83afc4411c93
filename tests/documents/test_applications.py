"""The applications in `examples` work as their READMEs say; the blog and the shop also on a server and on a cluster."""

from __future__ import annotations

import shutil
from pathlib import Path
from textwrap import dedent

import pytest

from tests.documents.following import CLUSTER, PATIENCE_S, ROOT, SYSTEM_PATH, follow
from tests.documents.reader import README_SERVER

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


def run_page(name: str, page: Path, directory: Path, before: str = "") -> str:
    package = ROOT / "clients" / "node"
    if (
        not shutil.which("curl")
        or name == "restaurant"
        and not (shutil.which("npm") and (package / "node_modules" / "mysql2").is_dir())
    ):
        pytest.skip("curl, Node or mysql2 is not installed")
    return follow(page, directory, "--before", before, node_module=package, files=EXAMPLES / name)


def run_readme(name: str, directory: Path, before: str = "") -> None:
    rest = said = run_page(name, EXAMPLES / name / "README.md", directory, before)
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


def run_script(name: str, directory: Path, script: str, before: str = "") -> None:
    """Run a Python script in a copy of an example."""
    (directory / "script.py").write_text(dedent(script) + "print('script', 'finished')")
    (directory / "page.md").write_text("```sh\npython - < ../script.py\n```\n")
    assert "script finished" in run_page(name, directory / "page.md", directory, before)


@pytest.mark.long
def test_the_auditor_rejects_rearranged_proofs(tmp_path: Path) -> None:
    script = """
        import json, subprocess, bank
        file = bank.DELIVERY / "proofs.json"
        a, b, c = json.loads(file.read_text())
        for proofs in ([c, b, a], [a, b, c, b], [a, c], [], None):
            file.write_text(json.dumps(proofs))
            assert subprocess.run(["python", "auditor.py"], capture_output=True).stderr.startswith(b"REJECTED")
            assert not bank.AUDITORS_CHECKPOINT.exists()
    """
    run_script("loans", tmp_path, script)


@pytest.mark.long
def test_the_library_tells_readers_apart(tmp_path: Path) -> None:
    script = """
        from subprocess import getoutput
        assert "lent to 𠮷田" in getoutput("python library.py lend 1 𠮷田")
        assert "does not have" in getoutput("python library.py return 1 𩸽田")
        assert "needs a name" in getoutput("python library.py lend 1 ''")
    """
    run_script("library", tmp_path, script)


@pytest.mark.long
def test_a_deleted_product_stays_deleted(tmp_path: Path) -> None:
    script = """
        import shop
        from fastapi.testclient import TestClient
        with TestClient(shop.app), shop.Session.begin() as session:
            session.delete(session.get(shop.Product, "lamp"))
        with TestClient(shop.app) as client:
            assert list(client.get("/products").json()) == ["notebook", "pencil"]
    """
    run_script("shop", tmp_path, script)


@pytest.mark.long
def test_many_players_undo_at_once(tmp_path: Path) -> None:
    script = """
        import asyncio, game
        async def main():
            await game.main()
            async with game.aio.pool(path="data", database="game", size=4) as pool:
                for _ in range(30):
                    await asyncio.gather(*(game.play(pool, f"p{n}", hesitates=False) for n in range(8)))
                async with pool.connection() as db:
                    assert (await db.query("SELECT COUNT(*) FROM player WHERE gold = 30 * 110")).scalar() == 8
        asyncio.run(main())
    """
    run_script("game", tmp_path, script)


@pytest.mark.long
def test_the_kitchen_sees_whole_orders_and_a_truncate(tmp_path: Path) -> None:
    script = """
        import httpx, os, subprocess
        from fauna import database
        with database.connect(uri=os.environ["DATABASE_URL"]) as db:
            db.execute("SET GLOBAL sql_mode = ''")
        app = subprocess.Popen(["node", "restaurant.js"], stdout=subprocess.PIPE, text=True)
        try:
            client = httpx.Client(base_url=app.stdout.readline().split()[-1], timeout=60, trust_env=False)
            assert client.post("/orders", data={"table": 1, "dish": "🥟" * 100}).status_code == 201
            assert client.post("/orders", data={"table": 1, "dish": "x" * 3000}).status_code == 413
            assert client.get("/?from=bookmark").status_code == 200
            for body in ("table=4.5&dish=a", "table=1&dish=caf%E9", "table=1&dish=a&dish=b", "table=256&dish=a", "table=1&dish=" + "x" * 101):
                assert client.post("/orders", content=body).status_code == 400
            with client.stream("GET", "/kitchen") as display, database.connect(uri=os.environ["DATABASE_URL"]) as db:
                db.execute("TRUNCATE orders")
                assert "🥟" * 100 in display.read().decode()  # returns when the stream has ended
        finally:
            app.terminate()
    """
    run_script("restaurant", tmp_path, script, README_SERVER + USE_IT)


@pytest.mark.long
def test_the_auditor_rejects_a_replayed_change_and_replaced_files(tmp_path: Path) -> None:
    script = """
        import json, shutil, bank
        from subprocess import getstatusoutput
        bank.AUDITORS_CHECKPOINT.parent.mkdir()
        shutil.copy("delivery/key.pem", "auditor")
        shutil.move("delivery/checkpoint.json", "named")
        (bank.DELIVERY / "checkpoint.json").write_text("named")
        assert "REJECTED" in getstatusoutput("python auditor.py")[1]
        shutil.move("named", "delivery/checkpoint.json")
        assert getstatusoutput("python auditor.py")[0] == 0
        with bank.database.connect(path="data", database="bank") as db:
            for balance in (9000, 3000):
                db.execute("UPDATE loan SET balance = %s", (balance,))
            bank.deliver(db)
        proofs = json.loads((bank.DELIVERY / "proofs.json").read_text())
        for name, altered in (("proofs.json", json.dumps([*proofs, proofs[3]])), ("checkpoint.json", "{}"), ("key.pem", "junk")):
            file = bank.DELIVERY / name
            original = file.read_text()
            file.write_text(altered)
            assert "REJECTED" in getstatusoutput("python auditor.py")[1], name
            file.write_text(original)
        for _ in range(2):
            assert getstatusoutput("python auditor.py")[0] == 0
        with bank.database.connect(path="data", database="bank") as db:
            for change in ("borrower = 'Another'", "balance = 1"):
                db.execute(f"UPDATE loan SET {change}")
            bank.deliver(db)
        *earlier, _, last = json.loads((bank.DELIVERY / "proofs.json").read_text())
        (bank.DELIVERY / "proofs.json").write_text(json.dumps([*earlier, last]))
        assert "is missing" in getstatusoutput("python auditor.py")[1]
        with bank.database.connect(path="data", database="bank") as db:
            db.execute("ALTER TABLE loan RENAME COLUMN balance TO Balance")
            db.execute("UPDATE loan SET balance = 2")
            bank.deliver(db)
        assert "lacks one of the columns" in getstatusoutput("python auditor.py")[1]
    """
    run_script("loans", tmp_path, script)


@pytest.mark.long
def test_the_shop_takes_any_uuid_and_only_integers(tmp_path: Path) -> None:
    script = """
        import shop
        from fastapi.testclient import TestClient
        assert shop.Order.id.type.native_uuid is False  # MariaDB's UUID type refuses the id below
        with TestClient(shop.app) as client:
            customer = client.post("/customers", json={"name": "ann"}).json()["id"]
            order = f"/customers/{customer}/orders/12345678-1234-8000-8000-123456789012"
            assert [client.put(order, json={"lamp": n}).status_code for n in (True, "1_0", 2)] == [422, 422, 200]
    """
    run_script("shop", tmp_path, script)


@pytest.mark.long
def test_the_blog_tells_authors_apart_and_explains_refusals(tmp_path: Path) -> None:
    script = """
        import django, os
        from concurrent.futures import ThreadPoolExecutor
        from django.core.management import call_command
        from django.test import Client
        os.environ["DJANGO_SETTINGS_MODULE"] = "project.settings"
        django.setup()
        call_command("migrate")
        def submit(name, password="correct-horse", path="/sign-up"):
            return Client(SERVER_NAME="localhost").post(path, {"name": name, "password": password})
        with ThreadPoolExecutor(4) as pool:
            assert sorted(answer.status_code for answer in pool.map(submit, ["𠮷田"] * 4)) == [200, 200, 200, 302]
        assert b"is wrong" in submit("𩸽田", path="/log-in").content
        assert b"another password" in submit("ann", "<secret>").content
    """
    run_script("blog", tmp_path, script)


@pytest.mark.long
def test_the_blog_keeps_old_posts_drafts_and_authorship(tmp_path: Path) -> None:
    script = """
        import django, os
        from django.core.management import call_command
        from django.test import Client
        os.environ["DJANGO_SETTINGS_MODULE"] = "project.settings"
        django.setup()
        call_command("migrate")
        from blog.models import Author, Post
        client = Client(SERVER_NAME="localhost", enforce_csrf_checks=True)
        client.get("/sign-up")
        def form(**fields):
            return {"csrfmiddlewaretoken": client.cookies["csrftoken"].value, **fields}
        refused = client.post("/write", form(title="a", text="my draft")).text
        assert "not published" in refused and "my draft" in refused
        client.post("/sign-up", form(name="ann", password="correct-horse"))
        left_open = form(title="a", text="b")
        client.post("/sign-up", form(name="bo", password="correct-horse"))
        assert client.post("/write", left_open).status_code == 403 and not Post.objects.exists()
        ann = Author.objects.get(name="ann")
        Post.objects.bulk_create(Post(author=ann, title=str(n), text="b") for n in range(51))
        assert "?page=2" in client.get("/").text and "<h2>0</h2>" in client.get("/?page=2").text
    """
    run_script("blog", tmp_path, script)


@pytest.mark.long
def test_the_shop_refuses_invalid_values_and_unknown_customers(tmp_path: Path) -> None:
    script = """
        import json, shop, uuid
        from fastapi.testclient import TestClient
        with TestClient(shop.app, headers={"Content-Type": "application/json"}) as client:
            customer = client.post("/customers", json={"name": "ann"}).json()["id"]
            for body in ({"lamp": float("nan")}, {chr(0xD800): 1}):
                assert client.put(f"/customers/{customer}/orders/{uuid.uuid4()}", content=json.dumps(body)).status_code == 422
            assert client.post("/customers", content=json.dumps({"name": chr(0xD800)})).status_code == 422
            assert client.get(f"/customers/{customer}/orders").json() == []
            assert client.get(f"/customers/{customer + 1}/orders").status_code == 404
    """
    run_script("shop", tmp_path, script)


@pytest.mark.long
def test_a_deleted_book_stays_deleted(tmp_path: Path) -> None:
    script = """
        from subprocess import getoutput
        from fauna import database
        assert "Genji" in getoutput("python library.py")
        with database.connect(path="data", database="library") as db:
            db.execute("DELETE FROM book WHERE id = 3")
        assert getoutput("python library.py history 3").splitlines()[0].endswith("DELETE  0 on the shelf")
    """
    run_script("library", tmp_path, script)


@pytest.mark.long
def test_the_bank_delivers_only_its_own_loans_and_names_the_time_zone(tmp_path: Path) -> None:
    script = """
        from subprocess import getoutput
        from fauna import database
        with database.connect(path="data", database="other") as db:
            db.execute("CREATE TABLE loan (id INT PRIMARY KEY)")
            db.execute("INSERT INTO loan VALUES (1)")
        said = getoutput("python bank.py")
        assert "Delivered 3 proofs" in said and " UTC " in said
    """
    run_script("loans", tmp_path, script)
