"""A tab of the console, with the actions that the tests share."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest

from tests.harness.server import PASSWORD

playwright = pytest.importorskip("playwright.sync_api", reason="the browser tests need `pip install .[test]`")
expect = playwright.expect
WAIT_MS = 60_000
expect.set_options(timeout=WAIT_MS)


class Tab:
    """A page that records what must never happen in `problems`."""

    def __init__(self, page: Any, base: str, problems: list[str]) -> None:
        self.page, self.base, self.problems = page, base, problems
        page.set_default_timeout(WAIT_MS)
        page.on(
            "console", lambda message: message.type == "error" and problems.append(f"{message.text} {message.location['url']}")
        )
        page.on("pageerror", lambda error: problems.append(f"{error} {error.stack}"))
        page.on("request", lambda request: request.url.removeprefix("blob:").startswith(base) or problems.append(request.url))
        page.on("dialog", lambda dialog: dialog.accept() if dialog.type != "alert" else problems.append("markup ran"))

    def tolerate(self, *texts: str) -> None:
        """Leave the page, and forget the browser's reports of requests that the test has made fail."""
        self.page.goto("about:blank")
        self.problems[:] = [each for each in self.problems if not any(text in each for text in texts)]

    def lose_reply(self, sql: str, *, repeated: bool = False) -> None:
        """Let the server run the next request with this text, but drop its reply. A browser may then send it again."""

        def cut(route: Any) -> None:
            if sql not in (route.request.post_data or "") or not pending:
                return route.fallback()
            pending.clear()
            route.fetch()
            return route.fulfill(response=route.fetch()) if repeated else route.abort("connectionreset")

        pending = [sql]
        self.page.route("**/api/query", cut)

    def another(self) -> Tab:
        """Open a second tab with the same login."""
        return Tab(self.page.context.new_page(), self.base, self.problems)

    def log_in(self, user: str = "root", password: str = PASSWORD) -> Tab:
        self.page.goto(self.base)
        self.page.get_by_label("User").fill(user)
        self.page.get_by_label("Password").fill(password)
        self.click("Log in")
        expect(self.page.get_by_role("heading", name="Home")).to_be_visible()
        return self

    def open(self, screen: str, **parameters: str) -> Tab:
        """Load a screen anew."""
        self.page.goto("about:blank")
        self.page.goto(f"{self.base}#/{screen}?{urlencode(parameters)}")
        return self

    @property
    def dialog(self) -> Any:
        return self.page.locator("dialog[open]").last

    def click(self, name: str, within: Any = None) -> None:
        (within or self.page).get_by_role("button", name=name, exact=True).first.click()

    def sees(self, text: str | re.Pattern[str], within: Any = None) -> None:
        expect((within or self.page).get_by_text(text).locator("visible=true").first).to_be_visible()

    def cell(self, row: int, column: int) -> Any:
        """Return a cell of the grid; both positions count from 0."""
        return self.page.locator(f'.grid-row[aria-rowindex="{row + 2}"] > [role=gridcell]').nth(column)

    def edit(self, row: int, column: int, text: str) -> None:
        """Stage a value, in whichever editor the cell opens."""
        expect(self.cell(row, column).locator(".skeleton")).to_have_count(0)
        self.cell(row, column).dblclick(position={"x": 8, "y": 12})
        editor = self.page.locator(".grid-row input, dialog[open] :is(textarea, select, input[type=password])")
        if editor.evaluate("element => element.tagName") == "SELECT":
            editor.select_option(label=text)
        else:
            editor.fill(text)
        if self.dialog.count():
            self.click("Stage")
        else:
            editor.press("Enter")
        expect(editor).to_have_count(0)

    def commit(self) -> None:
        self.click("Review")
        self.click("Commit", self.dialog)
        expect(self.page.locator(".staged")).to_have_count(0)

    def run(self, sql: str) -> None:
        editor = self.page.get_by_role("textbox", name="SQL editor")
        editor.fill(sql)
        editor.press("Control+Enter")

    def settle(self) -> None:
        """Wait until the screen has loaded."""
        expect(self.page.locator("main > *").first).to_be_attached()
        for _ in range(3):  # one load can start another
            expect(self.page.locator(".progress, .skeleton, .slider.off:has-text('…')")).to_have_count(0)
            self.page.evaluate(
                "document.fonts.ready.then(() => new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done))))"
            )

    def photograph(self, name: str) -> None:
        if directory := os.environ.get("FAUNA_TEST_SCREENSHOTS"):
            self.page.screenshot(path=Path(directory) / f"{name}.png")

    def inspect(self, name: str, axe: str) -> None:
        """Check the screen in both themes for serious accessibility findings, and that it fits the window."""
        self.settle()
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(axe)
        for theme in ("dark", "light"):
            self.page.emulate_media(color_scheme=theme)
            expect(self.page.locator("html")).to_have_attribute("data-theme", theme)
            self.photograph(f"{name}-{theme}")
            for found in self.page.evaluate("axe.run({preload: false, resultTypes: ['violations']}).then(all => all.violations)"):
                if found["impact"] in ("serious", "critical"):
                    self.problems.append(f"{name}, {theme}: {found['id']}: {[node['html'][:150] for node in found['nodes'][:3]]}")
        wide = "[document.documentElement, ...document.querySelectorAll('.page, .top, .dialog-body')].some(each => each.scrollWidth > each.clientWidth + 1)"
        if self.page.evaluate(wide):
            self.problems.append(f"{name} is wider than the window")
