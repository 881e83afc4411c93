"""A client for the health checks and metrics of a server, query node or agent."""

from __future__ import annotations

import contextlib
import http.client
import json
import re
import shutil
import ssl
import subprocess
from typing import Any

_SAMPLE = re.compile(r'(faunadb_[a-z_]+(?:\{(?:[a-z]+="[^"]*",?)+\})?) ([-+.e\d]+)')


def get(port: int, path: str, method: str = "GET") -> tuple[int, str]:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, context=tls, timeout=20)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, response.read().decode()


def health(port: int, path: str = "/readyz") -> tuple[int, Any]:
    status, body = get(port, path)
    return status, json.loads(body)


def scrape(port: int) -> dict[str, float]:
    """Return the samples by name and labels. Prometheus's own linter checks them if it is installed."""
    status, text = get(port, "/metrics")
    assert status == 200
    if shutil.which("promtool"):
        linted = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, timeout=60)
        assert (linted.returncode, linted.stdout + linted.stderr) == (0, "")
    lines = [line for line in text.splitlines() if not line.startswith("# ")]
    samples = {found[1]: float(found[2]) for found in map(_SAMPLE.fullmatch, lines) if found}
    assert len(samples) == len(lines), text
    return samples
