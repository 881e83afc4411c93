"""Every screen of the demo, in both themes, in both languages and at phone width."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.api.client import Console
from tests.console.browser import Tab, expect

pytestmark = pytest.mark.long
SCREENS = {
    "home": {}, "data": {"table": "orders"}, "history": {}, "sql": {}, "trust": {}, "activity": {}, "cluster": {}, "backups": {},
    "access": {"account": "pricing@%"},
}  # fmt: skip


@pytest.fixture(scope="module")
def demo() -> Iterator[Console]:
    with Console("demo", "--console") as console:
        yield console


@pytest.fixture
def enter(demo: Console, visit: Callable[..., Tab]) -> Callable[..., Tab]:
    """A function that opens a new one-time link."""

    def entered(**options: object) -> Tab:
        print(file=demo.process.stdin, flush=True)
        token = demo.next_token()
        tab = visit(f"http://127.0.0.1:{demo.client.port}/", **options)
        tab.page.goto(f"{tab.base}#token={token}")
        expect(tab.page.locator(".health")).to_be_visible()
        assert token not in tab.page.url
        return tab

    return entered


def test_data_and_its_past(enter: Callable[..., Tab], axe: str) -> None:
    tab = enter()
    tab.open("data", table="orders").edit(2, 4, "Leave at the door")
    tab.edit(4, 2, "cancelled")
    tab.inspect("data", axe)
    tab.click("Review")
    tab.inspect("review", axe)
    tab.click("Back")
    tab.click("Discard")
    for name in ("Structure", "Diagram"):
        tab.page.get_by_role("link", name=name).click()
        tab.inspect(name.lower(), axe)

    tab.open("data", table="products")
    for _ in range(9):
        tab.page.get_by_role("slider", name="Time").press("ArrowLeft")
    expect(tab.cell(8, 4)).to_have_text("49.90")
    tab.inspect("past", axe)
    tab.click("Compare")
    tab.inspect("compare", axe)
    tab.open("data", table="products", row='["2"]')
    tab.inspect("row", axe)
    tab.click("Prove")
    tab.sees("The proof is valid.")
    tab.inspect("proof", axe)

    tab.open("history")
    tab.page.locator(".commit > button").first.click()
    tab.inspect("history", axe)
    tab.click("Undo")
    tab.sees("Puts back 4 rows in 1 table")
    tab.inspect("undo", axe)


def test_the_other_screens(enter: Callable[..., Tab], axe: str, tmp_path: Path) -> None:
    tab = enter()
    tab.open("sql").run(
        "SELECT c.city, COUNT(*) AS orders, SUM(o.total) AS revenue\nFROM orders o JOIN customers c ON c.id = o.customer_id\nGROUP BY c.city ORDER BY revenue DESC"
    )
    tab.sees("6 rows")
    tab.inspect("sql", axe)
    tab.click("Explain")
    tab.sees(re.compile("Shards? 0"))
    tab.inspect("plan", axe)

    tab.open("trust").click("Sign a checkpoint")
    tab.click("Verify now")
    tab.sees("Everything matches.")
    tab.inspect("trust", axe)

    tab.open("backups").page.get_by_label("Backup directory").fill(str(tmp_path))
    tab.click("Back up now")
    tab.click("Start")
    tab.sees(f"faunadb restore {tmp_path}")
    tab.inspect("backups", axe)

    for screen in ("home", "activity", "cluster", "access"):
        tab.open(screen, **SCREENS[screen]).inspect(screen, axe)
    tab.click("SELECT products: granted")
    tab.sees("GRANT SELECT ON `shop`.* TO `reader`", tab.dialog)
    tab.inspect("grant", axe)
    for part in ("policies", "tokens", "audit"):
        tab.open("access", tab=part).inspect(part, axe)
    tab.page.keyboard.press("Control+k")
    tab.page.keyboard.type("ord")
    tab.inspect("search", axe)
    tab.page.keyboard.press("Enter")
    expect(tab.page.get_by_role("grid", name=re.compile("Rows of order"))).to_be_visible()


def test_chinese_at_phone_width(enter: Callable[..., Tab], axe: str) -> None:
    tab = enter(viewport={"width": 375, "height": 720}, locale="zh-CN", has_touch=True, is_mobile=True)
    expect(tab.page.get_by_role("heading", name="首页")).to_be_visible()
    for screen, parameters in SCREENS.items():
        tab.open(screen, **parameters).inspect(f"phone-{screen}", axe)
    tab.open("data", table="orders", row='["3"]').inspect("phone-row", axe)


def test_an_empty_directory_offers_the_sample_shop(visit: Callable[..., Tab], tmp_path: Path, axe: str) -> None:
    with Console("console", "--data", str(tmp_path)) as console:
        tab = visit(f"http://127.0.0.1:{console.client.port}/")
        tab.page.goto(tab.base)
        tab.inspect("login", axe)
        tab.page.goto(f"{tab.base}#token={console.token}")
        tab.page.get_by_role("link", name="Data").click()
        tab.sees("Drop a CSV here")
        tab.inspect("empty", axe)
        tab.click("Load the sample shop")
        tab.sees("30 rows")
        tab.page.goto("about:blank")
