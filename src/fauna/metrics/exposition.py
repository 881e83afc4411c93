"""Metrics in Prometheus's text format: https://prometheus.io/docs/instrumenting/exposition_formats/"""

from __future__ import annotations

import resource
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from fauna.metrics.latency import Latencies, count_below
from fauna.settings import VERSION

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
_PREFIX: Final = "faunadb_"
_BOUNDS_US: Final = tuple(1 << power for power in range(4, 27, 2))  # 16 µs to 67 s
_STARTED_S: Final = time.time()


class Sample(NamedTuple):
    value: float
    labels: Mapping[str, str] = {}
    suffix: str = ""


class Metric(NamedTuple):
    """A metric family. `name` lacks the prefix `faunadb_`."""

    name: str
    kind: str
    about: str
    samples: list[Sample]


def gauge(name: str, about: str, value: float | Mapping[str, float], label: str = "") -> Metric:
    """Return a gauge. With `label`, `value` has one number for each value of that label."""
    return Metric(name, "gauge", about, _samples(value, label))


def counter(name: str, about: str, value: float | Mapping[str, float], label: str = "") -> Metric:
    """Return a counter, as `gauge` does. `_total` is appended to its name."""
    return Metric(f"{name}_total", "counter", about, _samples(value, label))


def _samples(value: float | Mapping[str, float], label: str) -> list[Sample]:
    if isinstance(value, Mapping):
        return [Sample(number, {label: name}) for name, number in value.items()]
    return [Sample(value)]


def histogram(name: str, about: str, values: Mapping[str, Latencies], label: str) -> Metric:
    """Return a histogram of durations. `_seconds` is appended to its name."""
    samples: list[Sample] = []
    for value, latencies in values.items():
        labels, buckets = {label: value}, latencies.buckets
        samples += [Sample(count_below(buckets, us), {**labels, "le": str(us / 1e6)}, "_bucket") for us in _BOUNDS_US]
        count = sum(buckets)
        samples += [Sample(count, {**labels, "le": "+Inf"}, "_bucket"), Sample(count, labels, "_count")]
        samples.append(Sample(latencies.total_us / 1e6, labels, "_sum"))
    return Metric(f"{name}_seconds", "histogram", about, samples)


def process_metrics(role: str) -> Iterator[Metric]:
    """Yield the metrics that every FaunaDB process has."""
    usage = resource.getrusage(resource.RUSAGE_SELF)
    yield Metric("build_info", "gauge", "The version and the kind of process.", [Sample(1, {"version": VERSION, "role": role})])
    yield gauge("process_start_time_seconds", "When the process started, in seconds since 1970.", _STARTED_S)
    yield counter("process_cpu_seconds", "Processor time used by the process.", usage.ru_utime + usage.ru_stime)
    peak_bytes = usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024)
    yield gauge("process_peak_memory_bytes", "The highest resident memory of the process.", peak_bytes)


def rendered(metrics: Iterable[Metric]) -> bytes:
    lines: list[str] = []
    for metric in metrics:
        name = _PREFIX + metric.name
        lines += [f"# HELP {name} {metric.about}", f"# TYPE {name} {metric.kind}"]
        lines += [f"{name}{each.suffix}{_labels(each.labels)} {each.value + 0}" for each in metric.samples]  # True + 0 is 1
    return "".join(f"{line}\n" for line in lines).encode()


def _labels(labels: Mapping[str, str]) -> str:
    escaped = {name: value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") for name, value in labels.items()}
    return "{" + ",".join(f'{name}="{value}"' for name, value in escaped.items()) + "}" if labels else ""
