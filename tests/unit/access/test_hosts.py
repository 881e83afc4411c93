"""Matching a client's address to an account."""

from __future__ import annotations

import pytest

from fauna.access.acl import AclSnapshot, Name, StoredAccount
from fauna.access.hosts import fits, needs_host_name


@pytest.mark.parametrize(
    ("host", "client", "name", "expected"),
    [
        ("%", "10.0.0.1", "", True),
        ("localhost", "localhost", "", True),
        ("127.0.0.1", "localhost", "", True),
        ("::1", "localhost", "", True),
        ("localhost", "10.0.0.1", "", False),
        ("192.168.%", "192.168.3.4", "", True),
        ("192.168.%", "192.169.3.4", "", False),
        ("192.168._.4", "192.168.3.4", "", True),
        ("10.1.0.0/255.255.0.0", "10.1.200.7", "", True),
        ("10.1.0.0/255.255.0.0", "10.2.200.7", "", False),
        ("10.1.0.9/255.255.0.0", "10.1.0.9", "", False),
        ("10.1.0.0/16", "10.1.200.7", "", True),
        ("fd00::/8", "fd12::7", "", True),
        ("fd00::/8", "10.1.2.3", "", False),
        ("db.example.com", "10.0.0.1", "DB.example.com", True),
        ("%.example.com", "10.0.0.1", "db.example.com", True),
        ("%.example.com", "10.0.0.1", "db.example.org", False),
        ("db.example.com", "10.0.0.1", "", False),
        ("nonsense/9", "10.0.0.1", "", False),
    ],
)
def test_which_clients_an_accounts_host_lets_in(host: str, client: str, name: str, expected: bool) -> None:
    assert fits(host, client, name) is expected


def test_the_account_whose_host_says_most_is_taken() -> None:
    hosts = ["%", "192.%", "192.168.%", "192.168.1.0/24", "192.168.1.7", "localhost"]
    acl = AclSnapshot({Name("ann", host): StoredAccount("ann", host, "", "x") for host in hosts} | {
        Name("bea", "%"): StoredAccount("bea", "%", "", "x")
    }, {})  # fmt: skip
    clients = ["192.168.1.7", "192.168.1.8", "192.168.2.1", "192.1.1.1", "10.0.0.1", "localhost"]
    found = [acl.find("ann", client) for client in clients]
    assert [each.host if each else None for each in found] == [
        "192.168.1.7", "192.168.1.0/24", "192.168.%", "192.%", "%", "localhost",
    ]  # fmt: skip
    assert acl.find("nobody", "localhost") is None and acl.find("", "localhost") is None


def test_names_are_asked_for_only_where_an_account_has_one() -> None:
    assert [host for host in ("%", "localhost", "10.%", "::1", "fd00::/8", "10.0.0.0/8", "db.example.com", "%.ch") if needs_host_name(host)] == [
        "db.example.com", "%.ch",
    ]  # fmt: skip
