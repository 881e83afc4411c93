"""A replica group on this machine: agents in this process with MariaDB servers of their own, and one coordinator for all of them."""

from __future__ import annotations

import datetime
import json
import os
import random
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pymysql
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from fauna.cluster.data_node import DataNode, NodeOptions
from fauna.cluster.mariadb.relay_syncs import read_mark
from fauna.cluster.proxy.protocol import GREETING
from fauna.cluster.tls import client_context
from fauna.cluster.topology import GROUP, Group, State
from fauna.coordinator.local import LocalCoordinator
from fauna.coordinator.protocol import Coordinator
from tests.harness.server import free_port


def make_certificates(directory: Path, names: list[str]) -> None:
    """A CA, and a directory of certificates for each name."""
    day, now = datetime.timedelta(days=1), datetime.datetime.now(datetime.UTC)

    def make(name: str, ca: tuple[Any, Any] | None) -> tuple[Any, Any]:
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
        built = x509.CertificateBuilder().subject_name(subject).issuer_name(ca[0].subject if ca else subject)
        built = built.public_key(key.public_key()).serial_number(x509.random_serial_number())
        built = built.not_valid_before(now - day).not_valid_after(now + day)
        built = built.add_extension(x509.BasicConstraints(ca=ca is None, path_length=None), critical=True)
        return built.sign(ca[1] if ca else key, hashes.SHA256()), key

    ca = make("ca", None)
    for name in names:
        own = make(name, ca)
        place = directory / name
        place.mkdir(parents=True)
        (place / "ca.pem").write_bytes(ca[0].public_bytes(serialization.Encoding.PEM))
        (place / "cert.pem").write_bytes(own[0].public_bytes(serialization.Encoding.PEM))
        (place / "key.pem").write_bytes(own[1].private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))  # fmt: skip


def until(find: Callable[[], Any], wait_s: float = 60, what: str = "") -> Any:
    end_s = time.monotonic() + wait_s
    while not (found := find()):
        assert time.monotonic() < end_s, f"not in {wait_s} s: {what}"
        time.sleep(0.02)
    return found


def lose_unsynced_relay_log(data: Path, dice: random.Random) -> None:
    """Do to a killed server's relay logs what a power loss may: drop or garble all that the gate has not synced."""
    synced = read_mark(data)
    assert synced is not None
    for file in data.glob("relay.0*"):
        if file.name >= synced.file.name:
            os.truncate(file, synced.offset if file == synced.file else 0)
            with file.open("ab") as log:
                log.write(dice.choice([dice.randbytes(5000), bytes(5000), b""]))


class Nodes:
    def __init__(self, directory: Path, coordinator: Coordinator) -> None:
        self.directory = directory
        self.coordinator = coordinator
        self.running: dict[str, tuple[DataNode, threading.Thread]] = {}
        self.ports: dict[str, tuple[int, int]] = {}

    def start(self, name: str, reader: bool = False) -> None:
        ports = self.ports.setdefault(name, (free_port(), free_port()))
        options = NodeOptions(
            name, self.directory / name, self.directory / "certificates" / name, "127.0.0.1", *ports, reader=reader
        )
        node = DataNode(options, self.coordinator)
        thread = threading.Thread(target=node.run, name=name)
        thread.start()
        self.running[name] = node, thread

    def stop(self, name: str) -> None:
        node, thread = self.running.pop(name)
        node.agent.stop()
        thread.join(60)

    def group(self) -> Group | None:
        stored = self.coordinator.read(GROUP)
        return Group.from_json(stored.value) if stored is not None else None

    def open(self, wait_s: float = 60, members: int = 0, but: str = "") -> str:
        """Wait until somebody, and not `but`, leads so many members; who."""

        def primary() -> str | None:
            group = self.group()
            ready = group is not None and group.state is State.OPEN and len(group.members) >= members and group.primary != but
            return group.primary if ready and group is not None else None

        return until(primary, wait_s, f"open: {self.group()}")

    def server(self, name: str) -> Any:
        return self.running[name][0].agent.server

    @contextmanager
    def client(self) -> Iterator[Any]:
        """Yield a backend connection through the primary's proxy, as a query node opens it."""
        group = self.group()
        assert group is not None and group.leader is not None
        connection = connect_through_proxy(
            group.leader.address, self.directory / "certificates" / "query", {"epoch": group.epoch, "catalog": group.catalog}
        )
        try:
            yield connection
        finally:
            connection._force_close()


def connect_through_proxy(address: str, certificates: Path, hello: dict[str, Any]) -> Any:
    """Return a PyMySQL connection over a backend connection that is already logged in."""
    host, port = address.split(":")
    line: ssl.SSLSocket = client_context(certificates).wrap_socket(socket.create_connection((host, int(port)), 5))
    line.sendall(json.dumps({"node": "query", **GREETING, **hello}).encode() + b"\n")
    answer = b""
    while not answer.endswith(b"\n"):
        answer += line.recv(1) or b"\n"
    told = json.loads(answer)
    if "error" in told:
        raise pymysql.err.OperationalError(told["error"][0], told["error"][2])
    connection = pymysql.connections.Connection(defer_connect=True, user="x", client_flag=told["capabilities"])
    connection._sock, connection._rfile, connection._closed = line, line.makefile("rb"), False
    connection.server_capabilities = told["capabilities"]
    connection.connection = told["connection"]
    connection._current_timeout = connection._read_timeout
    return connection


@contextmanager
def three_nodes(small: bool = False) -> Iterator[Nodes]:
    """small: each on a file system of its own, of 400 MB"""
    directory = Path(tempfile.mkdtemp(prefix="fauna-group-", dir="/dev/shm"))
    make_certificates(directory / "certificates", ["a", "b", "c", "d", "query"])
    (directory / "coordinator").mkdir()
    coordinator = LocalCoordinator(directory / "coordinator")
    nodes = Nodes(directory, coordinator)
    try:
        for name in "abc":
            if small:
                (directory / name).mkdir()
                subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400M,mode=755", "tmpfs", directory / name], check=True)
            nodes.start(name)
        yield nodes
    finally:
        for name in list(nodes.running):
            nodes.stop(name)
        coordinator.close()
        for name in "abc" if small else "":
            subprocess.run(["umount", "--lazy", directory / name], check=True)
        shutil.rmtree(directory, ignore_errors=True)


PROGRAMS = {"mariadbd": "mariadb-server", "mariadb-backup": "mariadb-backup", "mariadb-binlog": "mariadb-client"}
_MISSING = [package for program, package in PROGRAMS.items() if shutil.which(program, path="/usr/bin:/usr/sbin") is None]
NEEDS_PROGRAMS = pytest.mark.skipif(bool(_MISSING), reason=f"not installed: {', '.join(_MISSING)} (apt install)")
