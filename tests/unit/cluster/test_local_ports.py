"""The programs of a local cluster get their ports before any of them starts."""

from fauna.cluster.local import ports


def test_no_port_is_given_twice_or_after_its_reservation(monkeypatch):
    offered = iter([20_010, 20_020, 20_020, 20_021, 20_030])
    monkeypatch.setattr(ports, "_promised", [])
    monkeypatch.setattr(ports, "is_free", lambda port: True)
    monkeypatch.setattr(ports.random, "randrange", lambda *_: next(offered))
    ports.reserve(20_011)
    assert ports.free_ports(1, 2) + ports.free_ports(1) == [20_020, 20_030]
