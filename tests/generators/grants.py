"""Differential test of GRANT and REVOKE: random sequences by accounts with GRANT OPTION, on MariaDB and on FaunaDB.

    python -m tests.generators.grants --seed 1 --statements 20000 [--ports MARIADB FAUNADB]

After each statement its outcome (done or refused) and the grantee's SHOW GRANTS are compared, and at the end of a seed those of all
accounts and roles.  A difference is shrunk to a short script.

Left out, as documented differences: DECRYPT; statements about several accounts, and a REVOKE on a column and more, which MariaDB
may carry out in part; an account's own limits, which MariaDB lets it change.  MariaDB
reads global and database privileges at login, so that each of its statements has a new connection.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, field
from random import Random
from typing import Any, NamedTuple

import pymysql

from tests.generators.shrinking import shrink
from tests.harness import faunadb, mariadb
from tests.harness.server import PASSWORD

STATEMENTS_PER_SEED = 200
USERS = ("granter0", "granter1", "granter2", "granter3")
ROLES = ("granted_role0", "granted_role1")
DATABASES = ("gen_a", "gen_ab", "genxa")
PATTERNS = (*DATABASES, r"gen\_a", r"gen\_%", "gen_%", "gen%", r"gen\_a_", r"gen\_a%", "gen_a%")
OF_COLUMNS = ("SELECT", "INSERT", "UPDATE", "REFERENCES")
OF_TABLES = (*OF_COLUMNS, "DELETE", "CREATE", "DROP", "ALTER", "TRIGGER", "SHOW VIEW")
OF_ROUTINES = ("EXECUTE", "ALTER ROUTINE")
OF_DATABASES = (*OF_TABLES, *OF_ROUTINES, "LOCK TABLES", "EVENT")
OF_SERVER = (*OF_DATABASES, "PROCESS", "RELOAD", "CREATE USER")
OPTIONS = (" REQUIRE NONE", " WITH MAX_USER_CONNECTIONS 50", " WITH MAX_STATEMENT_TIME 100", " WITH MAX_USER_CONNECTIONS 0")
_LOGIN = re.compile(r" IDENTIFIED (?:BY PASSWORD '[^']*'|VIA \w+ USING '[^']*'(?: /\*.*?\*/)?)")


class Step(NamedTuple):
    user: str
    role: str
    sql: str
    grantee: str

    def __str__(self) -> str:
        return f"{self.user} (role {self.role}): {self.sql};"


def random_step(random: Random, by_root: bool) -> Step:
    user = "root" if by_root else random.choice(USERS)
    role = "NONE" if by_root or random.random() < 0.7 else random.choice(ROLES)
    grantee = random.choice(USERS if random.random() < 0.8 else ROLES)
    grants, kind = random.random() < (0.95 if by_root else 0.6), random.random()
    if kind < 0.1:
        admin = random.random() < 0.5
        given = f"GRANT {random.choice(ROLES)} TO {grantee}{' WITH ADMIN OPTION' * admin}"
        taken = f"REVOKE {'ADMIN OPTION FOR ' * admin}{random.choice(ROLES)} FROM {grantee}"
        return Step(user, role, given if grants else taken, grantee)
    if kind < 0.11 and grantee in USERS:  # MariaDB fails for a role that inherits a database grant
        return Step(user, role, f"REVOKE ALL PRIVILEGES, GRANT OPTION FROM {grantee}", grantee)
    level, privileges = _level_and_privileges(random, "abc" if grants else random.choice("abc"))
    if level == "*.*":  # MariaDB does not pass a global GRANT OPTION on to a role's role, for routines
        grantee = random.choice(USERS)
    if not grants:
        if privileges != "ALL" and "(" not in privileges and random.random() < 0.2:
            privileges += ", GRANT OPTION"
        return Step(user, role, f"REVOKE {privileges} ON {level} FROM {grantee}", grantee)
    option = " WITH GRANT OPTION" if random.random() < (0.9 if by_root else 0.5) else ""
    option = option or (random.choice(OPTIONS) if random.random() < 0.2 and grantee != user else "")
    return Step(user, role, f"GRANT {privileges} ON {level} TO {grantee}{option}", grantee)


def _level_and_privileges(random: Random, columns: str) -> tuple[str, str]:
    database = random.choice(DATABASES)
    level, known = random.choices(
        [("*.*", OF_SERVER), (f"`{random.choice(PATTERNS)}`.*", OF_DATABASES), (f"{database}.t", OF_TABLES),
         (f"{database}.t", OF_COLUMNS), (f"PROCEDURE {database}.p", OF_ROUTINES)],
        [1, 6, 4, 3, 2],
    )[0]  # fmt: skip
    names = random.sample(known, random.randint(1, 2))
    if known is OF_COLUMNS:
        return level, ", ".join(
            f"{name} ({', '.join(random.sample(columns, random.randint(1, len(columns))))})" for name in names
        )
    chance = random.random()
    return level, "ALL" if chance < 0.3 and known is not OF_SERVER else "USAGE" if chance > 0.95 else ", ".join(names)


class Side:
    """A server under comparison."""

    def __init__(self, port: int, *, reconnects: bool) -> None:
        self._port, self._reconnects = port, reconnects
        self._links = {"root": self._connect("root")}
        for name in DATABASES:
            self._root(f"CREATE OR REPLACE DATABASE {name}")
            self._root(f"CREATE TABLE {name}.t (a INT, b INT, c INT)")
            self._root(f"CREATE PROCEDURE {name}.p() DO 1")

    def _connect(self, user: str) -> pymysql.Connection[Any]:
        return pymysql.connect(
            host="127.0.0.1", port=self._port, user=user, password=PASSWORD, ssl_disabled=True, autocommit=True
        )

    def _root(self, sql: str) -> list[tuple[Any, ...]]:
        cursor = self._links["root"].cursor()
        cursor.execute(sql)
        return list(cursor.fetchall())

    def _drop_accounts(self) -> None:
        for user in [user for user in self._links if user != "root"]:
            self._links.pop(user).close()
        self._root(f"DROP USER IF EXISTS {', '.join(USERS)}")
        self._root(f"DROP ROLE IF EXISTS {', '.join(ROLES)}")

    def reset(self) -> None:
        self._drop_accounts()
        for user in USERS:
            self._root(f"CREATE USER {user} IDENTIFIED VIA mysql_native_password USING PASSWORD('{PASSWORD}')")
        self._root(f"CREATE ROLE {', '.join(ROLES)}")

    def close(self) -> None:
        self._drop_accounts()
        for name in DATABASES:
            self._root(f"DROP DATABASE {name}")
        self._links["root"].close()

    def run(self, step: Step) -> int:
        """Return the error number, or 0."""
        if step.user != "root" and self._reconnects and step.user in self._links:
            self._links.pop(step.user).close()
        if step.user not in self._links:
            self._links[step.user] = self._connect(step.user)
        cursor = self._links[step.user].cursor()
        with suppress(pymysql.MySQLError):
            cursor.execute("SET ROLE NONE")
            cursor.execute(f"SET ROLE {step.role}")
        try:
            cursor.execute(step.sql)
        except pymysql.MySQLError as problem:
            return int(problem.args[0])
        return 0

    def grants_of(self, name: str) -> list[str]:
        lines = [_LOGIN.sub("", line) for (line,) in self._root(f"SHOW GRANTS FOR {name}") if "DECRYPT" not in line]
        return sorted({re.sub(r"\((.*?)\)", lambda found: str(sorted(found[1].split(", "))), line) for line in lines})


@dataclass
class Report:
    statements: int = 0
    granted: int = 0  # statements of ordinary accounts that succeeded
    differences: list[str] = field(default_factory=list)


def first_difference(sides: Sequence[Side], steps: Sequence[Step], report: Report) -> tuple[int, str] | None:
    """Run the steps from a clean state; return after how many the servers differ, and how."""
    for side in sides:
        side.reset()
    for count, step in enumerate(steps, 1):
        errors = [side.run(step) for side in sides]
        report.statements += 1
        report.granted += step.user != "root" and not errors[0]
        if bool(errors[0]) != bool(errors[1]) or 1105 in errors:
            return count, f"-- errors of MariaDB and FaunaDB: {errors}"
        for name in (*USERS, *ROLES) if count == len(steps) else (step.grantee,):
            theirs, ours = [set(side.grants_of(name)) for side in sides]
            if theirs != ours:
                return count, f"-- only MariaDB: {sorted(theirs - ours)}\n-- only FaunaDB: {sorted(ours - theirs)}"
    return None


def run(ports: Sequence[int], seed: int, count: int, *, differences_max: int = 1, shrink_attempts: int = 100) -> Report:
    """ports: of MariaDB and FaunaDB."""
    report = Report()
    with closing(Side(ports[0], reconnects=True)) as theirs, closing(Side(ports[1], reconnects=False)) as ours:
        sides = (theirs, ours)
        while report.statements < count and len(report.differences) < differences_max:
            random = Random(seed)
            steps = [random_step(random, at < 15 or random.random() < 0.1) for at in range(STATEMENTS_PER_SEED)]
            found = first_difference(sides, steps, report)
            if found is not None:
                short = shrink(
                    steps[: found[0]],
                    lambda some: first_difference(sides, some, Report()) is not None,
                    attempts_max=shrink_attempts,
                )
                found = first_difference(sides, short, Report()) or found
                report.differences.append("\n".join([f"-- seed {seed}", *map(str, short), found[1]]))
            seed += 1
    return report


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description="Compare random GRANT and REVOKE statements on MariaDB and FaunaDB.")
    parser.add_argument("--seed", type=int, default=1, help=f"the first seed; each serves for {STATEMENTS_PER_SEED} statements")
    parser.add_argument("--statements", type=int, default=2000, help="how many statements to compare")
    parser.add_argument("--differences", type=int, default=5, help="stop after this many differences")
    parser.add_argument("--ports", type=int, nargs=2, metavar=("MARIADB", "FAUNADB"), help="use running test servers")
    options = parser.parse_args(argv)
    with ExitStack() as stack:
        ports = options.ports or [stack.enter_context(each.start()).port for each in (mariadb, faunadb)]
        report = run(ports, options.seed, options.statements, differences_max=options.differences)
    print(*report.differences, sep="\n\n")
    print(f"{report.statements} statements, {report.granted} done by ordinary accounts: {len(report.differences)} differences")
    return 1 if report.differences else 0


if __name__ == "__main__":
    sys.exit(main())
