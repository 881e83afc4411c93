"""A headless browser that keeps cookies, follows redirects, finds links and fills in forms."""

from __future__ import annotations

import http.cookiejar
import json
import re
import urllib.error
import urllib.parse
import urllib.request
import uuid
from dataclasses import dataclass, field
from html.parser import HTMLParser
from typing import Any

TIMEOUT_S = 60.0


@dataclass
class Form:
    """Fields as a browser would send them: what is chosen, ticked or filled in, and no button."""

    action: str = ""
    method: str = "get"
    name: str = ""
    fields: list[tuple[str, str]] = field(default_factory=list)
    buttons: list[tuple[str, str]] = field(default_factory=list)

    def names(self) -> set[str]:
        return {name for name, _ in self.fields + self.buttons}


class _Reader(HTMLParser):
    """Forms, links and the text that a person sees."""

    def __init__(self) -> None:
        super().__init__()
        self.forms: list[Form] = []
        self.links: list[tuple[str, str]] = []
        self.text: list[str] = []
        self._form: Form | None = None
        self._select: tuple[str, list[tuple[str, bool]], bool] | None = None
        self._option: str | None = None
        self._area: list[str] | None = None
        self._area_name = ""
        self._hidden = 0
        self._link = -1

    def handle_starttag(self, tag: str, attributes: list[tuple[str, str | None]]) -> None:
        got = {name: value or "" for name, value in attributes}
        if tag == "form":
            self._form = Form(got.get("action", ""), got.get("method", "get").lower(), got.get("name") or got.get("id", ""))
            self.forms.append(self._form)
        elif tag in ("script", "style"):
            self._hidden += 1
        elif tag == "a" and "href" in got:
            self.links.append((got["href"], ""))
            self._link = len(self.links) - 1
        elif tag == "select":
            self._select = (got.get("name", ""), [], "multiple" in got)
        elif tag == "option" and self._select is not None:
            self._end_option()
            self._select[1].append((got.get("value", "\0"), "selected" in got))
            self._option = ""
        elif tag == "textarea":
            self._area, self._area_name = [], got.get("name", "")
        elif tag in ("input", "button") and self._form is not None and got.get("name") and "disabled" not in got:
            self._input(tag, got)

    def _input(self, tag: str, got: dict[str, str]) -> None:
        assert self._form is not None
        kind = got.get("type", "submit" if tag == "button" else "text").lower()
        if kind in ("submit", "image", "button", "reset"):
            self._form.buttons.append((got["name"], got.get("value", "")))
        elif kind in ("checkbox", "radio"):
            if "checked" in got:
                self._form.fields.append((got["name"], got.get("value", "on")))
        elif kind != "file":
            self._form.fields.append((got["name"], got.get("value", "")))

    def handle_endtag(self, tag: str) -> None:
        if tag == "form":
            self._form = None
        elif tag in ("script", "style"):
            self._hidden = max(0, self._hidden - 1)
        elif tag == "a":
            self._link = -1
        elif tag == "select" and self._select is not None:
            self._end_option()
            name, options, many = self._select
            chosen = [value for value, selected in options if selected]
            if not chosen and options and not many:
                chosen = [options[0][0]]
            if self._form is not None and name:
                self._form.fields += [(name, value) for value in chosen]
            self._select = None
        elif tag == "textarea" and self._area is not None:
            if self._form is not None and self._area_name:
                self._form.fields.append((self._area_name, "".join(self._area).removeprefix("\n")))
            self._area = None

    def _end_option(self) -> None:
        """An option without a value has its text as one."""
        if self._select is not None and self._option is not None and self._select[1][-1][0] == "\0":
            self._select[1][-1] = (self._option.strip(), self._select[1][-1][1])
        self._option = None

    def handle_data(self, data: str) -> None:
        if self._area is not None:
            self._area.append(data)
        elif self._option is not None:
            self._option += data
        elif not self._hidden:
            self.text.append(data)
            if self._link >= 0:
                href, text = self.links[self._link]
                self.links[self._link] = (href, text + data)


@dataclass
class Page:
    url: str
    status: int
    kind: str
    body: bytes

    def __post_init__(self) -> None:
        self.html = self.body.decode("utf-8", "replace")
        reader = _Reader()
        if "html" in self.kind:
            reader.feed(self.html)
            reader.close()
        self.forms, self.links = reader.forms, reader.links
        self.text = re.sub(r"\s+", " ", " ".join(reader.text)).strip()

    def json(self) -> Any:
        return json.loads(self.body)

    def form(self, *names: str) -> Form:
        """The first form of that name, or that has all these fields or buttons."""
        for form in self.forms:
            if (len(names) == 1 and form.name == names[0]) or form.names() >= set(names):
                return form
        raise AssertionError(f"{self.url} has no form with {names}, but {[(f.name, sorted(f.names())[:9]) for f in self.forms]}")


class _Here(urllib.request.HTTPRedirectHandler):
    """Redirects that stay on this machine."""

    def redirect_request(self, request: Any, answer: Any, code: int, message: str, headers: Any, target: str) -> Any:
        assert urllib.parse.urlsplit(target).hostname == "127.0.0.1", target
        return super().redirect_request(request, answer, code, message, headers, target)


class Browser:
    def __init__(self, url: str) -> None:
        self.url = url
        self.cookies = http.cookiejar.CookieJar()
        # Straight to the loopback address, whatever proxy the environment names.
        self._opener = urllib.request.build_opener(
            urllib.request.HTTPCookieProcessor(self.cookies), urllib.request.ProxyHandler({}), _Here()
        )

    def get(self, path: str, **parameters: str) -> Page:
        target = urllib.parse.urljoin(self.url, path)
        if parameters:
            target += ("&" if "?" in target else "?") + urllib.parse.urlencode(parameters)
        return self._open(urllib.request.Request(target))

    def post(self, path: str, fields: list[tuple[str, str]], files: dict[str, tuple[str, bytes]] | None = None) -> Page:
        body, kind = (
            _multipart(fields, files) if files else (urllib.parse.urlencode(fields).encode(), "application/x-www-form-urlencoded")
        )
        return self._open(urllib.request.Request(urllib.parse.urljoin(self.url, path), body, {"Content-Type": kind}))

    def submit(
        self, page: Page, form: Form, changes: dict[str, str | None] | None = None, button: str = "",
        files: dict[str, tuple[str, bytes]] | None = None,
    ) -> Page:  # fmt: skip
        """Send a form with `changes` (None: without that field), by the button of that name."""
        changes = changes or {}
        fields = [(name, value) for name, value in form.fields if name not in changes]
        fields += [(name, value) for name, value in changes.items() if value is not None]
        fields += [each for each in form.buttons if each[0] == button][:1]
        target = urllib.parse.urljoin(page.url, form.action or page.url)
        if form.method == "post":
            return self.post(target, fields, files)
        return self.get(target.split("?")[0] + "?" + urllib.parse.urlencode(fields))

    def _open(self, request: urllib.request.Request) -> Page:
        assert urllib.parse.urlsplit(request.full_url).hostname == "127.0.0.1", request.full_url
        request.add_header("User-Agent", "Mozilla/5.0 (X11; Linux x86_64) Firefox/128.0")
        try:
            with self._opener.open(request, timeout=TIMEOUT_S) as answer:
                return Page(answer.url, answer.status, answer.headers.get_content_type(), answer.read())
        except urllib.error.HTTPError as error:
            with error:
                return Page(error.url or "", error.code, error.headers.get_content_type(), error.read())


def _multipart(fields: list[tuple[str, str]], files: dict[str, tuple[str, bytes]]) -> tuple[bytes, str]:
    mark = uuid.uuid4().hex
    parts = [f'--{mark}\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'.encode() for name, value in fields]
    for name, (file, content) in files.items():
        head = (
            f'--{mark}\r\nContent-Disposition: form-data; name="{name}"; filename="{file}"\r\nContent-Type: {_kind(file)}\r\n\r\n'
        )
        parts.append(head.encode() + content + b"\r\n")
    return b"".join(parts) + f"--{mark}--\r\n".encode(), f"multipart/form-data; boundary={mark}"


def _kind(file: str) -> str:
    return "image/png" if file.endswith(".png") else "application/octet-stream"
