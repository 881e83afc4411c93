"""The restaurant example's page in a browser, with a server that never answers."""

from __future__ import annotations

from typing import Any

import pytest

from tests.console import conftest as console
from tests.harness.faunadb import ROOT

browser = console.browser
pytestmark = pytest.mark.long
SILENT_SERVER = """() => {
  window.posted = [];
  window.deadline = new AbortController();
  AbortSignal.timeout = () => deadline.signal;
  window.EventSource = class {};
  window.alert = (message) => { window.alerted = message; };
  window.fetch = (path, { signal }) => new Promise((_, reject) => {
    posted.push(path);
    signal?.addEventListener('abort', reject);
  });
}"""


@pytest.fixture
def page(browser: Any) -> Any:
    page = browser.new_page()
    page.evaluate(SILENT_SERVER)
    page.set_content((ROOT / "examples" / "restaurant" / "kitchen.html").read_text())
    return page


def test_a_double_click_orders_once(page: Any) -> None:
    page.get_by_label("Dish").fill("Soup")
    page.dblclick("form button")
    assert page.evaluate("posted") == ["orders"]


def test_a_double_click_serves_once(page: Any) -> None:
    page.evaluate("kitchen.onmessage({ data: JSON.stringify({ id: 1, table_number: 1, dish: 'Soup', status: 'ordered' }) })")
    page.dblclick("li button")
    assert page.evaluate("posted") == ["orders/1/served"]


def test_an_unanswered_order_is_reported_and_kept(page: Any) -> None:
    page.get_by_label("Dish").fill("Soup")
    page.click("form button")
    page.evaluate("deadline.abort()")
    assert "No answer" in page.evaluate("alerted")
    assert page.get_by_label("Dish").input_value() == "Soup"
