"""The cost of the first page, and of scrolling through a million rows. Run with -s to see the figures."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from tests.console.browser import Tab, expect
from tests.harness.server import Server

pytestmark = pytest.mark.long


def test_the_first_page_is_small(tab: Tab) -> None:
    tools = tab.page.context.new_cdp_session(tab.page)
    tools.send("Network.clearBrowserCache")
    tab.page.add_init_script(
        "new MutationObserver(() => { if (document.querySelector('.health')) window.shown ??= performance.now() })"
        ".observe(document, {childList: true, subtree: true})"
    )
    tab.open("home").settle()
    sent = tab.page.evaluate("performance.getEntriesByType('resource').reduce((sum, each) => sum + each.transferSize, 0)")
    print(f"first page: {tab.page.evaluate('window.shown'):.0f} ms, {sent / 1000:.0f} kB")
    assert 50_000 < sent < 250_000


@pytest.mark.timeout(900)
def test_a_million_rows_scroll_with_flat_memory(tab: Tab, db: str, sql: Callable[..., Any], server: Server) -> None:
    sql(
        "CREATE TABLE n (n INT PRIMARY KEY) SINGLE",
        "INSERT INTO n VALUES " + ",".join(f"({n})" for n in range(1000)),
        "CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(20)) SINGLE",
        "INSERT INTO t SELECT a.n * 1000 + b.n + 1, CONCAT('row ', a.n * 1000 + b.n + 1) FROM n a, n b",
    )
    tab.open("data", db=db, table="t").sees("10,000+ rows")
    grid = tab.page.get_by_role("grid")
    grid.press("Control+End")
    tab.sees("1,000,000 rows")
    expect(tab.cell(999_999, 1)).to_have_text("row 1000000")
    tools = tab.page.context.new_cdp_session(tab.page)

    def scroll(shares: list[float]) -> tuple[float, float]:
        for share in shares:
            top = grid.evaluate("(grid, share) => (grid.scrollTop = share * grid.scrollHeight, grid.scrollTop)", share)
            tab.page.evaluate("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
            row = int(tab.page.locator(".grid-row").nth(8).get_attribute("aria-rowindex")) - 2
            expect(tab.cell(row, 1)).to_have_text(f"row {row + 1}")
            assert abs(row / 1e6 - share) < 0.001, top
        tools.send("HeapProfiler.collectGarbage")
        return tools.send("Runtime.getHeapUsage")["usedSize"] / 2**20, server.memory_mib()

    early, late = scroll([n / 10 for n in range(10)]), scroll([n / 40 + 0.01 for n in range(40)])
    print(f"browser heap {early[0]:.1f} then {late[0]:.1f} MiB; server {early[1]:.0f} then {late[1]:.0f} MiB")
    assert late[0] < early[0] + 2 and late[1] < early[1] + 20
    assert tab.page.locator(".grid-row").count() < 50
