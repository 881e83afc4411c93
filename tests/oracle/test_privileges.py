"""Every privilege × every kind of statement × granted or not, on MariaDB and on FaunaDB in the same run: the same answers."""

from __future__ import annotations

from tests.harness import Server
from tests.oracle.privileges import HIDDEN, TOLD, answers

# Who holds a privilege of the server alone sees no database here; MariaDB lists the tables of any, and shows none.
LISTS = {f"SHOW {what} FROM shop" for what in ("TABLES", "TABLE STATUS", "TRIGGERS")}


def test_every_privilege_and_statement(mariadb_server: Server, faunadb_server: Server) -> None:
    expected, found = answers(mariadb_server), answers(faunadb_server)
    different = {case: (answer, found[case]) for case, answer in expected.items() if found[case] != answer}
    allowed = {case for case in different if case[1] in LISTS and found[case][0] == 1044}
    allowed |= {case for case, (theirs, ours) in different.items() if (theirs[0], ours[0]) == (TOLD, HIDDEN)}
    assert {case: both for case, both in different.items() if case not in allowed} == {}
    refused = sum(number != 0 for number, _ in expected.values())
    assert 1000 < refused < len(expected) - 500  # each way is tried
