"""Several hosts in a URI: any live host is used, and dead ones are skipped for a while."""

from __future__ import annotations

import pytest

from fauna.link import hosts
from fauna.link.address import address_of
from fauna.link.exceptions import InterfaceError


def test_a_uri_with_several_hosts() -> None:
    address = address_of("mysql://ann:a%2Cb@one:3307,two,[::1]:3308/shop?read=replica", {})
    assert (address.user, address.password, address.database, address.read) == ("ann", "a,b", "shop", "replica")
    assert (address.host, address.port, address.others) == ("one", 3307, (("two", 0), ("::1", 3308)))


@pytest.mark.parametrize("uri", ["mysql://one,/shop", "mysql://one,two:x/shop", "mysql://one,a@b/shop?read=nobody"])
def test_what_is_no_host(uri: str) -> None:
    with pytest.raises(InterfaceError):
        address_of(uri, {})


def test_who_did_not_answer_comes_last() -> None:
    address = address_of("mysql://one:1,two:2,three:3", {})
    assert {each.host for each in hosts.candidates(address)} == {"one", "two", "three"}
    dead = next(each for each in hosts.candidates(address) if each.host == "two")
    hosts.leave(dead)
    assert {list(hosts.candidates(address))[-1].host for _ in range(20)} == {"two"}
    hosts.answers(dead)
    assert {list(hosts.candidates(address))[-1].host for _ in range(50)} == {"one", "two", "three"}
