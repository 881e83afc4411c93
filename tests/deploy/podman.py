"""A private podman: its own storage, no registry, and a network namespace without a route out.

Only `build` uses the machine's network, to install packages. The base image is made from the machine's Debian mirror.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.harness.faunadb import ROOT
from tests.harness.local_cluster import until

BASE = "localhost/faunadb-test-base"
_TOOLS = ("podman", "runc", "mmdebstrap", "docker-compose", "unshare", "nsenter", "ip", "iptables")
_CLONE_NEWNET = 0x40000000
_CONTAINERS = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
pull_policy = "never"
tmp_dir = "{0}/tmp"
[network]
network_backend = "netavark"
network_config_dir = "{0}/networks"
default_subnet_pools = [{{base = "10.89.0.0/24", size = 24}}]
"""
_STORAGE = '[storage]\ndriver = "overlay"\ngraphroot = "{0}/storage"\nrunroot = "{0}/run"\n'
# podman copies the resolvers of its machine into containers, and falls back to public ones.
_RESOLVER = "nameserver 10.89.0.1\n"
_ISOLATED = (
    'mount --bind "$0/resolv.conf" /etc/resolv.conf && ip link set lo up && exec podman system service -t 0 "unix://$0/socket"'
)
_BLOB_CACHE = Path("/var/lib/containers/cache")


class Podman:
    """The podman whose state is in `directory`. Containers can be run between `start` and `stop`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        for name, text in (("containers.conf", _CONTAINERS), ("storage.conf", _STORAGE), ("resolv.conf", _RESOLVER)):
            (directory / name).write_text(text.format(directory))
        (directory / "docker").mkdir(exist_ok=True)
        (directory / "docker" / "config.json").write_text("{}")
        self.environment = os.environ | {
            "CONTAINERS_CONF": f"{directory}/containers.conf", "CONTAINERS_STORAGE_CONF": f"{directory}/storage.conf",
            "DOCKER_HOST": f"unix://{directory}/socket", "DOCKER_CONFIG": f"{directory}/docker",
        }  # fmt: skip
        self._service: subprocess.Popen[bytes] | None = None

    def _run(self, *command: str | Path, check: bool = True, **variables: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            command, env=self.environment | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=1500
        )
        assert not (check and done.returncode), done.stdout[-6000:]
        return done

    def make_base(self) -> None:
        """Make the base image, with this Python. It trusts the machine's certificate authorities, which a mirror may need."""
        prefix, python = Path(sys.base_prefix).resolve(), Path(sys.executable).resolve()
        if prefix == Path("/usr"):
            pytest.skip("the base image needs a Python with a directory of its own, such as conda-forge's")
        archive, trusted = self.directory / "base.tar", ssl.get_default_verify_paths().cafile
        hooks = [f"--customize-hook=upload {trusted} /etc/ssl/mirror.pem"] if trusted else []
        hooks += [
            f'--customize-hook=mkdir -p "$1{prefix}" && cp -a "{prefix}/." "$1{prefix}"',
            f'--customize-hook=ln -sf "{python}" "$1/usr/local/bin/python3"',
        ]
        self._run("mmdebstrap", "--variant=apt", "--include=ca-certificates", *hooks, "bookworm", archive)
        self._run("podman", "import", *(["--change=ENV PIP_CERT=/etc/ssl/mirror.pem"] if trusted else []), archive, BASE)
        archive.unlink()

    def build(self, target: str) -> None:
        self._run(
            "podman", "build", "--pull=never", "--network=host", "--format=docker", "--layers", f"--build-arg=BASE={BASE}",
            f"--target={target}", f"--tag=localhost/faunadb-{target}", "--file", ROOT / "deploy" / "Dockerfile", ROOT,
        )  # fmt: skip

    def start(self) -> None:
        """Start podman's service in the namespaces that all containers are started from."""
        (self.directory / "socket").unlink(missing_ok=True)
        self._service = subprocess.Popen(
            ["unshare", "--net", "--mount", "--propagation", "private", "sh", "-c", _ISOLATED, self.directory],
            env=self.environment,
        )
        until((self.directory / "socket").exists, "podman's service did not start")

    def stop(self) -> None:
        assert self._service is not None
        try:
            self("rm", "--all", "--force", "--volumes", "--time=0")
        finally:
            self._service.terminate()
            self._service.wait(60)

    def __call__(self, *arguments: str | Path, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Run a podman command in the namespaces."""
        assert self._service is not None
        return self._run("nsenter", f"--target={self._service.pid}", "--net", "--mount", "podman", *arguments, check=check)

    def compose(self, file: str, *arguments: str, **variables: str) -> str:
        """Run docker-compose on a file in deploy/, and return its output."""
        return self._run("docker-compose", "--file", ROOT / "deploy" / file, *arguments, **variables).stdout

    def threads(self) -> ThreadPoolExecutor:
        """Return threads whose sockets and child processes are in the network namespace, and so reach the published ports."""

        def enter() -> None:
            assert self._service is not None
            with open(f"/proc/{self._service.pid}/ns/net") as namespace:
                if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), _CLONE_NEWNET):
                    raise OSError(ctypes.get_errno(), "cannot enter podman's network namespace")

        return ThreadPoolExecutor(8, initializer=enter)


@contextlib.contextmanager
def podman_with_images() -> Iterator[Podman]:
    """Build both images and yield the running podman; skip the test if this machine cannot."""
    if missing := [tool for tool in _TOOLS if shutil.which(tool) is None]:
        pytest.skip(f"not installed: {', '.join(missing)}")
    if os.geteuid() or subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode:
        pytest.skip("the containers' namespaces can be made only by root")
    directory, had_cache = Path(tempfile.mkdtemp(prefix="fauna-podman-")), _BLOB_CACHE.exists()
    podman = Podman(directory)
    try:
        podman.make_base()
        podman.build("server")
        podman.build("node")
        podman.start()
        try:
            yield podman
        finally:
            podman.stop()
    finally:
        remove_state(directory, cache=not had_cache)


def remove_state(directory: Path, *, cache: bool) -> None:
    subprocess.run(["umount", "--quiet", directory / "storage" / "overlay"], check=False)
    shutil.rmtree(directory, ignore_errors=True)
    if cache:
        shutil.rmtree(_BLOB_CACHE, ignore_errors=True)
    for pattern in ("*/libpod_parent/conmon", "*/libpod_parent", "libpod_parent/conmon", "libpod_parent"):
        for group in Path("/sys/fs/cgroup").glob(pattern):
            with contextlib.suppress(OSError):  # the kernel removes only a group that nothing uses
                group.rmdir()
