"""The Helm chart, the systemd units and the monitoring files, checked by their own tools."""

from __future__ import annotations

import base64
import contextlib
import json
import re
import shlex
import shutil
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import yaml

from fauna.cli import _Parser, node, serve
from fauna.cluster.certificates import node_in
from fauna.cluster.tls import client_context, server_context
from fauna.coordinator.addresses import coordinator_address
from fauna.settings import VERSION
from tests.harness.faunadb import ROOT

DEPLOY = ROOT / "deploy"
CHART = DEPLOY / "helm" / "faunadb"
MONITORING = DEPLOY / "monitoring"
UNITS = sorted((DEPLOY / "systemd").glob("*.service"))
EVERYTHING = (
    "shards=3,antiAffinity=preferred,networkPolicy=false,masterKey.secret=m,initSql.configMap=i,certificates.secret=c,"
    "image.pullSecrets={p},query.tlsSecret=t,query.settings.max_allowed_packet=134217728,query.nodeSelector.disk=ssd,"
    "query.settings.event_scheduler=true,query.settings.slow_query_log=false,"
    "data.storageClass=fast,data.tolerations[0].operator=Exists,coordinator.address=zookeeper://zk:2181/shop,"
    "coordinator.secret=z,chain=false"
)


def run(tool: str, *arguments: str | Path) -> str:
    if shutil.which(tool) is None:
        pytest.skip(f"{tool} is not installed")
    done = subprocess.run([tool, *arguments], capture_output=True, text=True, timeout=200)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def must_be_accepted(arguments: list[str]) -> None:
    """Check the arguments of `faunadb node` or `faunadb serve` without running the command."""
    module, parser = {"node": node, "serve": serve}[arguments[0]], _Parser("faunadb", None)
    module.configure(parser)
    args = parser.parse_args(arguments[1:])
    if args.cluster:
        coordinator_address(args.cluster)
    if module is serve:
        args.root_password_file = args.config = None
        serve.settings_of(args)


def rendered(*options: str, release: str = "shop") -> list[dict[str, Any]]:
    return [each for each in yaml.safe_load_all(run("helm", "template", release, CHART, *options)) if each]


@pytest.mark.parametrize(
    "values", ["query.tlsNames={db},query.tlsSecret=t", "query.settings.port=3307", "query.settings.tls_names=x"]
)
def test_the_chart_refuses_values_that_cannot_take_effect(values: str) -> None:
    with pytest.raises(AssertionError, match=values.partition("=")[0]):
        rendered("--set", values)


@pytest.mark.parametrize(
    "values",
    [
        "query.settings.server_audit_incl_users={a,b}",
        "data.mariadb.x=9007199254740993",
        "shards=null",
        "data.storage=null",
        "data.storage=20GB",
        "image.pullSecrets[0].name=x",
    ],
)
def test_the_chart_refuses_values_that_it_cannot_render(values: str) -> None:
    with pytest.raises(AssertionError, match="schema"):
        rendered("--set", values)


def test_the_chart_has_the_version_of_the_package() -> None:
    assert f"appVersion: {VERSION}\n" in (CHART / "Chart.yaml").read_text()


@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.name)
def test_a_unit_has_a_valid_command(unit: Path) -> None:
    variables = dict(each.split("=", 1) for each in shlex.split((unit.parent / "cluster.env").read_text(), comments=True))
    [command] = re.findall(r"^ExecStart=/usr/bin/env faunadb (.*)", unit.read_text().replace("\\\n", ""), re.MULTILINE)
    variables["CREDENTIALS_DIRECTORY"] = "/run"
    must_be_accepted(re.sub(r"\$\{?(\w+)\}?", lambda found: variables[found[1]], command).split())


def test_alerts_and_panels_use_metrics_that_exist() -> None:
    source = "".join(path.read_text() for path in (ROOT / "src" / "fauna").glob("*/*.py") if "metrics" in path.read_text())
    suffixes = {
        "gauge": [""],
        "by_shard": [""],
        "Metric": [""],
        "counter": ["_total"],
        "histogram": ["_seconds_bucket", "_seconds_count"],
    }
    declared = re.findall(r'\b(gauge|by_shard|Metric|counter|histogram)\(\s*"(\w+)"', source)
    known = {name + suffix for kind, name in declared for suffix in suffixes[kind]}
    for file in ("alerts.yml", "dashboard.json"):
        used = set(re.findall(r"faunadb_(\w+)", (MONITORING / file).read_text()))
        assert used and used - known == set()


def test_each_alert_has_a_test_that_fires_it() -> None:
    rules = re.findall(r"- alert: (\w+)", (MONITORING / "alerts.yml").read_text())
    fired = re.findall(r"alertname: (\w+)\n.*\n +exp_alerts:\n +- exp_labels", (MONITORING / "alerts.test.yml").read_text())
    assert rules and fired == rules


@pytest.mark.long
def test_promtool_accepts_the_rules_and_the_dashboard_s_queries(tmp_path: Path) -> None:
    run("promtool", "test", "rules", MONITORING / "alerts.test.yml")
    run("promtool", "check", "config", "--syntax-only", MONITORING / "prometheus.yml")
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    queries = [target["expr"].replace("$__rate_interval", "1m") for panel in panels for target in panel.get("targets", ())]
    rules = [{"record": f"panel{number}", "expr": query} for number, query in enumerate(queries)]
    (tmp_path / "panels.yml").write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}))
    run("promtool", "check", "rules", MONITORING / "alerts.yml", tmp_path / "panels.yml")


@pytest.mark.long
@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.name)
def test_a_unit_is_valid_and_hardened(unit: Path) -> None:
    assert unit.name not in run("systemd-analyze", "verify", "--recursive-errors=no", unit)
    [score] = re.findall(r"Overall exposure level .*: ([\d.]+)", run("systemd-analyze", "security", "--offline=true", unit))
    assert float(score) < 4


@pytest.mark.long
@pytest.mark.parametrize("options", [(), ("--set", EVERYTHING), ("--set", "shards=1,query.replicas=1")])
def test_the_chart_passes_strict_validation(tmp_path: Path, options: tuple[str, ...]) -> None:
    run("helm", "lint", "--strict", CHART, *options)
    (tmp_path / "all.yaml").write_text(run("helm", "template", "shop", CHART, *options))
    report = run("kubernetes-validate", "--strict", tmp_path / "all.yaml")
    assert report.count(" passed for ") == len(re.findall(r"^kind:", (tmp_path / "all.yaml").read_text(), re.MULTILINE))


@pytest.mark.long
@pytest.mark.parametrize("options", [(), ("--set", EVERYTHING)])
def test_each_part_of_the_chart_has_probes_a_budget_and_anti_affinity(options: tuple[str, ...]) -> None:
    objects = rendered(*options, release="r" * 53)
    budgets = [each["spec"]["selector"] for each in objects if each["kind"] == "PodDisruptionBudget"]
    sets = [each for each in objects if each["kind"] == "StatefulSet"]
    assert len(sets) == 4 and budgets == [each["spec"]["selector"] for each in sets]
    for each in sets:
        pod = each["spec"]["template"]["spec"]
        [container] = pod["containers"]
        assert len(each["metadata"]["name"]) <= 52 and repr(each["spec"]["selector"]) in repr(pod["affinity"]["podAntiAffinity"])
        assert (
            container["livenessProbe"] and container["readinessProbe"] and container["securityContext"]["readOnlyRootFilesystem"]
        )
        volumes = [volume["name"] for volume in pod.get("volumes", ())]
        volumes += [claim["metadata"]["name"] for claim in each["spec"].get("volumeClaimTemplates", ())]
        assert sorted(volumes) == sorted(mount["name"] for mount in container["volumeMounts"])
        if "command" not in container:
            must_be_accepted([word.replace("$(POD_NAME)", "pod-0") for word in container["args"]])


@pytest.mark.long
def test_the_chart_s_certificates_admit_each_other(tmp_path: Path) -> None:
    [files] = [each["data"] for each in rendered() if each["kind"] == "Secret"]
    for name in ("data", "query-0", "query-1"):
        (tmp_path / name).mkdir()
        for file, key in (("ca.pem", "ca.pem"), ("cert.pem", f"{name}.pem"), ("key.pem", f"{name}-key.pem")):
            (tmp_path / name / file).write_bytes(base64.b64decode(files[key]))
    assert node_in(tmp_path / "query-0") != node_in(tmp_path / "query-1")
    one, other = socket.socketpair()
    with ThreadPoolExecutor(1) as thread, contextlib.ExitStack() as closing:
        accepted = thread.submit(server_context(tmp_path / "data").wrap_socket, one, server_side=True)
        closing.enter_context(client_context(tmp_path / "query-1").wrap_socket(other))
        assert closing.enter_context(accepted.result(60)).getpeercert()
