"""Coordinator authentication with certificates and passwords, against real ZooKeeper and etcd servers."""

from __future__ import annotations

import base64
import http.client
import json
import os
import shutil
import signal
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from importlib.util import find_spec
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from fauna.cluster.certificates import make_authority, make_certificate
from fauna.coordinator.access import BadAddress
from fauna.coordinator.addresses import coordinator_address
from fauna.coordinator.protocol import Coordinator, CoordinatorRefused, CoordinatorUnreachable
from fauna.errors import FaunaError, StartError
from tests.harness.server import free_port

_NETTY = (
    "buffer",
    "codec",
    "common",
    "handler",
    "resolver",
    "transport",
    "transport-native-epoll",
    "transport-native-unix-common",
)
_JARS = ("zookeeper", "slf4j-simple", *(f"netty-{name}" for name in _NETTY))
HAS_ZOOKEEPER = shutil.which("java") is not None and Path("/usr/share/java/zookeeper.jar").exists()


def open_coordinator(text: str) -> Coordinator:
    return coordinator_address(text).open()


@contextmanager
def running(command: list[str], directory: Path) -> Iterator[None]:
    with (directory / "log").open("ab") as log:
        process = subprocess.Popen(command, cwd=directory, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
    try:
        yield
    finally:
        os.kill(process.pid, signal.SIGKILL)
        process.wait()


def make_nameless(authority: Path, directory: Path) -> None:
    """Issue a certificate without a common name; etcd's gateway refuses one with a name when authentication is on."""
    issuer = x509.load_pem_x509_certificate((authority / "ca.pem").read_bytes())
    issuer_key = serialization.load_pem_private_key((authority / "ca-key.pem").read_bytes(), None)
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, "faunadb")])
    built = x509.CertificateBuilder(issuer.subject, subject, key.public_key(), x509.random_serial_number())
    built = built.not_valid_before(issuer.not_valid_before_utc).not_valid_after(issuer.not_valid_after_utc)
    directory.mkdir()
    pem = serialization.Encoding.PEM
    (directory / "ca.pem").write_bytes((authority / "ca.pem").read_bytes())
    (directory / "cert.pem").write_bytes(built.sign(issuer_key, hashes.SHA256()).public_bytes(pem))  # type: ignore[arg-type]
    plain = serialization.NoEncryption()
    (directory / "key.pem").write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, plain))


@pytest.fixture(scope="module")
def tls(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Certificates of `server`, `client` and `named`, and one of somebody else's."""
    directory = tmp_path_factory.mktemp("tls")
    for authority, names in (("ours", ["server", "named"]), ("theirs", ["stranger"])):
        make_authority(directory / authority, authority)
        for name in names:
            make_certificate(directory / authority, directory / name, name, ["127.0.0.1", "localhost"])
    make_nameless(directory / "ours", directory / "client")
    both = (directory / "server" / "key.pem").read_text() + (directory / "server" / "cert.pem").read_text()
    (directory / "server" / "both.pem").write_text(both)
    (directory / "password").write_text("p@ss:word\n")
    (directory / "wrong").write_text("guessed\n")
    return directory


def options(tls: Path, who: str = "client", password: str = "password") -> str:
    own = tls / who
    return f"?ca={own}/ca.pem&cert={own}/cert.pem&key={own}/key.pem&password-file={tls}/{password}"


def until_open(open_it: Callable[[], object]) -> None:
    ends = time.monotonic() + 60
    while True:
        try:
            open_it()
            return
        except OSError, FaunaError:
            assert time.monotonic() < ends
            time.sleep(0.1)


@pytest.fixture(scope="module")
def etcd(tls: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    """Takes certificates of ours alone, and knows one user beside root."""
    daemon = shutil.which("etcd")
    if daemon is None:
        pytest.skip("etcd is not installed (apt install etcd-server)")
    port, peer, own = free_port(), free_port(), tls / "server"
    command = [
        daemon, "--data-dir", "data", "--listen-client-urls", f"https://127.0.0.1:{port}", "--advertise-client-urls",
        f"https://127.0.0.1:{port}", "--listen-peer-urls", f"http://127.0.0.1:{peer}", "--initial-advertise-peer-urls",
        f"http://127.0.0.1:{peer}", "--initial-cluster", f"default=http://127.0.0.1:{peer}", "--client-cert-auth",
        f"--trusted-ca-file={own}/ca.pem", f"--cert-file={own}/cert.pem", f"--key-file={own}/key.pem", "--auth-token-ttl", "2",
    ]  # fmt: skip
    context = ssl.create_default_context(cafile=str(own / "ca.pem"))
    context.load_cert_chain(own / "cert.pem", own / "key.pem")

    def ask(path: str, **body: object) -> None:
        with closing(http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=5)) as connection:
            connection.request("POST", path, json.dumps(body))
            answer = connection.getresponse()
            if answer.status != 200:
                raise OSError(answer.read())

    with running(command, tmp_path_factory.mktemp("etcd")):
        until_open(lambda: ask("/v3/kv/range", key="eA=="))
        key, end = (base64.b64encode(text).decode() for text in (b"/shop/", b"/shop0"))
        for name, role in (("root", "root"), ("shop", "of-shop")):
            ask("/v3/auth/user/add", name=name, password="p@ss:word")
            ask("/v3/auth/role/add", name=role)
            ask("/v3/auth/user/grant", user=name, role=role)
        ask("/v3/auth/role/grant", name="of-shop", perm={"permType": "READWRITE", "key": key, "range_end": end})
        ask("/v3/auth/enable")
        yield port


def test_etcd_lets_in_by_certificate_and_password(etcd: int, tls: Path) -> None:
    at = f"127.0.0.1:{etcd}"
    with closing(open_coordinator(f"etcd://shop@{at}/shop{options(tls)}")) as coordinator:
        stored = coordinator.compare_and_set("group/0", None, b"1")
        lease = coordinator.acquire_lease("group/0", "a", 60)
        assert lease is not None
        told = threading.Event()
        end_watch = coordinator.watch("group/0", told.set)
        time.sleep(4)  # the token has run out meanwhile
        assert coordinator.renew_lease(lease, 60)
        assert coordinator.compare_and_set("group/0", stored, b"2")
        assert told.wait(20)
        end_watch()
    (tls / "both.pem").write_text((tls / "client" / "key.pem").read_text() + (tls / "client" / "cert.pem").read_text())
    with closing(open_coordinator(f"etcd://shop:p%40ss%3Aword@{at}/shop?ca={tls}/client/ca.pem&cert={tls}/both.pem")) as again:
        found = again.read("group/0")
        assert found is not None
        assert found.value == b"2"
    refused = {
        f"etcd://shop@{at}/shop{options(tls, password='wrong')}": "invalid user ID or password",
        f"etcd://shop@{at}/elsewhere{options(tls)}": "permission denied",
        f"etcd://{at}/shop{options(tls).partition('&password-file')[0]}": "user name is empty|permission denied",
        f"etcd://shop@{at}/shop{options(tls, 'named')}": "CommonName of client",
    }
    for address, why in refused.items():
        with closing(open_coordinator(address)) as coordinator, pytest.raises(CoordinatorRefused, match=why):
            coordinator.read("group/0")


def test_strangers_are_left_outside(etcd: int, tls: Path) -> None:
    with closing(open_coordinator(f"etcd://shop@127.0.0.1:{etcd}/shop{options(tls, 'stranger')}")) as coordinator:
        with pytest.raises(CoordinatorUnreachable, match=r"CERTIFICATE_VERIFY_FAILED"):
            coordinator.read("group/0")


@pytest.fixture(scope="module")
def zookeeper(tls: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[int, int]]:
    """Start ZooKeeper and yield its TLS port and its plain port, which offers SASL."""
    if not HAS_ZOOKEEPER:
        pytest.skip("ZooKeeper is not installed (apt install zookeeper)")
    directory, secure, plain = tmp_path_factory.mktemp("zookeeper"), free_port(), free_port()
    (directory / "jaas").write_text(
        'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_shop="p@ss:word"; };\n'
    )
    (directory / "zoo.cfg").write_text(
        f"dataDir=./data\nclientPort={plain}\nclientPortAddress=127.0.0.1\nsecureClientPort={secure}\n"
        "secureClientPortAddress=127.0.0.1\ntickTime=250\nmaxSessionTimeout=3600000\nadmin.enableServer=false\n"
        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\nssl.clientAuth=need\n"
        f"ssl.keyStore.type=PEM\nssl.keyStore.location={tls}/server/both.pem\n"
        f"ssl.trustStore.type=PEM\nssl.trustStore.location={tls}/server/ca.pem\n"
        "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n"
    )
    jars = ":".join(f"/usr/share/java/{name}.jar" for name in _JARS)
    command = ["java", "-Xmx128m", "-XX:TieredStopAtLevel=1", f"-Djava.security.auth.login.config={directory}/jaas", "-cp", jars,
               "org.apache.zookeeper.server.ZooKeeperServerMain", "./zoo.cfg"]  # fmt: skip

    def ask() -> None:
        with closing(open_coordinator(f"zookeeper://127.0.0.1:{plain}/ready")) as coordinator:
            coordinator.read("ready")

    with running(command, directory):
        until_open(ask)
        yield secure, plain


def test_zookeeper_lets_in_by_certificate_and_keeps_what_is_a_users_for_him(zookeeper: tuple[int, int], tls: Path) -> None:
    secure, plain = zookeeper
    with closing(open_coordinator(f"zookeeper://shop@127.0.0.1:{secure}/shop{options(tls)}")) as coordinator:
        assert coordinator.compare_and_set("group/0", None, b"1")
        assert coordinator.acquire_lease("group/0", "a", 5)
    for address in (f"shop:guessed@127.0.0.1:{plain}/shop", f"127.0.0.1:{plain}/shop"):
        with (
            closing(open_coordinator(f"zookeeper://{address}")) as coordinator,
            pytest.raises(CoordinatorRefused, match="belongs to another user"),
        ):
            coordinator.read("group/0")
    with closing(open_coordinator(f"zookeeper://shop@127.0.0.1:{secure}/shop{options(tls, 'stranger')}")) as coordinator:
        with pytest.raises(CoordinatorUnreachable):
            coordinator.read("group/0")


@pytest.mark.skipif(find_spec("puresasl") is None, reason="not installed: pure-sasl (pip install)")
def test_zookeeper_lets_in_by_sasl(zookeeper: tuple[int, int], tls: Path) -> None:
    at = f"127.0.0.1:{zookeeper[1]}"
    with closing(open_coordinator(f"zookeeper://shop@{at}/sasl?login=sasl&password-file={tls}/password")) as coordinator:
        assert coordinator.compare_and_set("group/0", None, b"1")
    with closing(open_coordinator(f"zookeeper://{at}/sasl")) as coordinator, pytest.raises(CoordinatorRefused):
        coordinator.read("group/0")
    with closing(open_coordinator(f"zookeeper://shop:guessed@{at}/sasl?login=sasl")) as coordinator, pytest.raises(FaunaError):
        coordinator.read("group/0")


@pytest.mark.parametrize(
    ("address", "problem"),
    [
        (
            "etcd://a:secret@h/shop?caa=x",
            "unknown option 'caa' in the coordinator address; valid options are ca, cert, key, password-file, login",
        ),
        ("etcd://a@h/shop", "a user and a password"),
        ("etcd://:secret@h/shop", "a user and a password"),
        ("etcd://a:secret@h/", "'etcd://h/' lacks the cluster's name"),
        ("etcd://a:secret@h:x/shop", "'etcd://h:x/shop': 'h:x' is not a valid host:port"),
        (
            "zookeeper://a:secret@h/shop?login=kerberos",
            "invalid login 'kerberos' in the coordinator address: expected login=digest or login=sasl",
        ),
        ("etcd://h/shop?key=x", "with a key also needs its certificate"),
    ],
)
def test_mistakes_are_named_without_the_password(address: str, problem: str) -> None:
    with pytest.raises(BadAddress, match=problem.replace("?", r"\?")) as raised:
        coordinator_address(address)
    assert "secret" not in str(raised.value)


def test_missing_files_are_named(tmp_path: Path) -> None:
    with pytest.raises(StartError, match="cannot read the coordinator's password: .*nothing"):
        coordinator_address(f"etcd://a@h/shop?password-file={tmp_path}/nothing")
    for service in ("etcd", "zookeeper"):
        with pytest.raises(StartError, match="refers to a file that does not exist: .*/ca.pem"):
            open_coordinator(f"{service}://h/shop?ca={tmp_path}/ca.pem")
    shown = coordinator_address("etcd://a:secret@h:1/shop")
    assert (str(shown), "secret" in repr(shown)) == ("etcd://h:1/shop", False)
