"""An S3-compatible server for tests and benchmarks: SeaweedFS on loopback, which tools/test_servers.sh installs."""

from __future__ import annotations

import json
import os
import secrets
import shutil
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from fauna.cluster.local.ports import free_ports
from tests.harness.forking import end_with_parent

BUCKET = "backups"
MISSING = "SeaweedFS is not installed: tools/test_servers.sh seaweedfs installs it with micromamba"
_START_S_MAX = 90.0


def program(package: str, name: str) -> str | None:
    """Return the path of a program that tools/test_servers.sh has installed, or that is on the PATH."""
    cache = "/var/cache" if os.getuid() == 0 else os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
    servers = os.environ.get("FAUNA_TEST_SERVERS") or Path(cache, "faunadb-test-servers")
    return shutil.which(name, path=Path(servers, package, "bin")) or shutil.which(name)


@dataclass(frozen=True)
class S3Server:
    port: int
    variables: dict[str, str]  # its keys

    def url(self, path: str, port: int = 0) -> str:
        return f"s3://{BUCKET}/{path}?endpoint=127.0.0.1:{port or self.port}"


@contextmanager
def started(directory: Path) -> Iterator[S3Server]:
    """Run a server that has the empty bucket `BUCKET`."""
    key_id, secret = secrets.token_hex(8), secrets.token_hex(16)
    identity = {"name": "test", "credentials": [{"accessKey": key_id, "secretKey": secret}], "actions": ["Admin"]}
    (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
    names = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
    ports = dict(zip(names, free_ports(len(names)), strict=True))
    command = [
        str(program("seaweedfs", "weed")), "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
        "-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=32", "-volume.minFreeSpace=0", "-filer",
        "-filer.localSocket=filer.sock", "-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
        "-s3.iam=false", *[f"-{name}={port}" for name, port in ports.items()],
    ]  # fmt: skip
    environment = {"HOME": str(directory), "WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"}
    with (directory / "log").open("wb") as log:
        process = subprocess.Popen(command, cwd=directory, env=environment, stdout=log, stderr=log, preexec_fn=end_with_parent)
    try:
        server = S3Server(ports["s3.port"], {"AWS_ACCESS_KEY_ID": key_id, "AWS_SECRET_ACCESS_KEY": secret})
        _create_bucket(server, ports["filer.port"], process, directory / "log")
        yield server
    finally:
        process.kill()
        process.wait()
        for part in ("master", "volume", "filer", "s3"):  # no option moves these sockets
            Path(f"/tmp/seaweedfs-{part}-grpc-{ports[f'{part}.port.grpc']}.sock").unlink(missing_ok=True)


def _create_bucket(server: S3Server, filer_port: int, process: subprocess.Popen[bytes], log: Path) -> None:
    """Create the bucket as a directory of the filer, and wait until it accepts an object."""
    from obstore.exceptions import BaseError
    from obstore.store import S3Store

    key_id, secret = server.variables.values()
    client = S3Store(
        BUCKET, config={"aws_endpoint_url_s3": f"http://127.0.0.1:{server.port}"}, access_key_id=key_id, secret_access_key=secret,
        client_options={"allow_http": True}, retry_config={"max_retries": 0},
    )  # fmt: skip
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    ends_s, exists = time.monotonic() + _START_S_MAX, False
    while True:
        try:
            if not exists:
                direct.open(urllib.request.Request(f"http://127.0.0.1:{filer_port}/buckets/{BUCKET}/", method="POST")).close()
                exists = True
            for _ in range(2):  # a new server holds its second write for 15 s
                client.put("ready", b"ready")
            return
        except OSError, BaseError:
            assert process.poll() is None and time.monotonic() < ends_s, log.read_text()[-2000:]
            time.sleep(0.1)
