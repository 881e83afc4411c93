"""Requests to a query node's HTTP port."""

from __future__ import annotations

import http.client
import json
import ssl
from typing import Any

from fauna.access.server_keys import CERTIFICATE_FILE
from tests.harness.faunadb import http_port
from tests.router.cluster import Cluster
from tests.unit.web.running_web import basic


def request(group: Cluster, method: str, path: str, body: bytes | None = None, user: str = "root") -> tuple[int, list[Any]]:
    """The status, and the lines of the answer."""
    context = ssl.create_default_context(cafile=str(group.node.directory / CERTIFICATE_FILE))
    connection = http.client.HTTPSConnection("127.0.0.1", http_port(group.node), context=context, timeout=60)
    password = group.node.password if user == "root" else "x"
    connection.request(method, path, body, basic((user, password)))
    response = connection.getresponse()
    lines = [json.loads(line) for line in response.read().splitlines()]
    connection.close()
    return response.status, lines
