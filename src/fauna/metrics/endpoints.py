"""The monitoring endpoints that servers, query nodes and agents share, independent of the HTTP server.

/healthz   liveness: 200 whenever the process answers
/readyz    readiness: 503 while it cannot serve statements
/health    the same as /readyz
/metrics   Prometheus metrics
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable
from typing import Final, NamedTuple

from fauna.metrics.exposition import CONTENT_TYPE, Metric, gauge, process_metrics, rendered

METRICS: Final = "/metrics"
LIVENESS: Final = "/healthz"
PATHS: Final = ("/health", LIVENESS, "/readyz", METRICS)
UNAVAILABLE: Final = "unavailable"


class Health(NamedTuple):
    """The state of a process: `ok`, `degraded` or `unavailable`. Anybody can read the reason, so it names nothing."""

    status: str = "ok"
    reason: str = ""


class Monitor:
    """The source of a process's health and metrics. This base class describes a process that is always ready."""

    role = "server"

    def health(self) -> Health:
        return Health()

    async def trouble(self) -> None:
        """Wait until the health may have become worse."""
        await asyncio.sleep(1)

    def metrics(self) -> Iterable[Metric]:
        return ()

    def answer(self, path: str) -> tuple[int, bytes, str]:
        """Return the HTTP status, the body and the content type for one of `PATHS`."""
        health = Health() if path == LIVENESS else self.health()
        is_ready = health.status != UNAVAILABLE
        if path == METRICS:
            ready = gauge("ready", "Whether the process can serve statements, as /readyz reports.", is_ready)
            return 200, rendered([*process_metrics(self.role), ready, *self.metrics()]), CONTENT_TYPE
        document = {"status": health.status, **({"reason": health.reason} if health.reason else {})}
        return 200 if is_ready else 503, json.dumps(document).encode() + b"\n", "application/json"
