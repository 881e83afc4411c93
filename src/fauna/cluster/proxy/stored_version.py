"""The catalog version that is stored in the MariaDB server, from which a new primary's proxy starts."""

from __future__ import annotations

from fauna.cluster.mariadb.sql import ServerSql


def stored_catalog_version(sql: ServerSql) -> int:
    """Return the stored version, or 0 if there is none yet. Raise ServerFailed if the server does not answer."""
    if not sql.run("SHOW TABLES IN fauna_cluster LIKE 'catalog\\_version'"):
        return 0
    return int(sql.run("SELECT MAX(version) AS version FROM fauna_cluster.catalog_version")[0]["version"] or 0)
