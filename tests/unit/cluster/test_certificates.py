"""Node certificates: nodes accept those of their own cluster and no others."""

from __future__ import annotations

import socket
import ssl
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from fauna.cluster.certificates import make_authority, make_certificate


def context(directory: Path, side: ssl._SSLMethod) -> ssl.SSLContext:
    made = ssl.SSLContext(side)
    made.verify_mode = ssl.CERT_REQUIRED
    made.load_verify_locations(directory / "ca.pem")
    made.load_cert_chain(directory / "cert.pem", directory / "key.pem")
    return made


def meet(server: Path, client: Path) -> bytes:
    """Connect a client and a server with their certificates, and return what the client reads."""
    ours, theirs = socket.socketpair()

    def answer() -> None:
        try:
            with context(server, ssl.PROTOCOL_TLS_SERVER).wrap_socket(theirs, server_side=True) as secure:
                secure.sendall(b"come in")
        except OSError:
            theirs.close()

    thread = threading.Thread(target=answer)
    thread.start()
    try:
        with context(client, ssl.PROTOCOL_TLS_CLIENT).wrap_socket(ours, server_hostname="127.0.0.1") as secure:
            return secure.recv(100)
    finally:
        ours.close()
        thread.join()


def made(directory: Path, cluster: str, *nodes: str) -> list[Path]:
    make_authority(directory / cluster, cluster)
    for node in nodes:
        make_certificate(directory / cluster, directory / node, node, ["127.0.0.1", "localhost"])
    return [directory / node for node in nodes]


def test_nodes_of_one_cluster_let_each_other_in(tmp_path: Path) -> None:
    node, query = made(tmp_path, "one", "node1", "query1")
    assert meet(node, query) == b"come in"
    assert meet(query, node) == b"come in"


def test_another_cluster_is_refused(tmp_path: Path) -> None:
    (node,), (stranger,) = made(tmp_path, "one", "node1"), made(tmp_path, "two", "query1")
    with pytest.raises(ssl.SSLError):
        meet(node, stranger)


def test_what_is_there_stays_and_keys_are_private(tmp_path: Path) -> None:
    (node,) = made(tmp_path, "one", "node1")
    before = {path.name: path.read_bytes() for path in node.iterdir()}
    made(tmp_path, "one", "node1")
    assert {path.name: path.read_bytes() for path in node.iterdir()} == before
    assert all(path.stat().st_mode & 0o77 == 0 for path in (node / "key.pem", tmp_path / "one" / "ca-key.pem"))


@pytest.mark.parametrize("removed", ["ca.pem", "ca-key.pem"])
def test_the_command_does_not_replace_a_removed_authority(tmp_path, removed):
    command = [sys.executable, "-m", "fauna", "cluster", "certificates", "--data", tmp_path]
    subprocess.run([*command, "a"], check=True, timeout=60)
    (tmp_path / "authority" / removed).unlink()
    done = subprocess.run([*command, "b"], capture_output=True, text=True, timeout=60)
    assert f"{removed} is missing" in done.stderr and not (tmp_path / "b").exists()
