"""The kind of server that a link is connected to."""

from __future__ import annotations

from fauna.link.interface import Link


def is_mariadb(link: Link) -> bool:
    """Return whether the server is MariaDB or FaunaDB rather than MySQL."""
    return "MariaDB" in str(next(iter(link.run("SELECT VERSION()").rows))[0])


def is_faunadb(link: Link) -> bool:
    return "faunadb" in str(next(iter(link.run("SELECT CONCAT(VERSION(), @@version_comment)").rows))[0]).lower()


def is_cluster(link: Link) -> bool:
    """Tell a FaunaDB cluster from a single server, which has the same version."""
    return is_faunadb(link) and any(row[1] == "ON" for row in link.run("SHOW VARIABLES LIKE 'query_node'").rows)
