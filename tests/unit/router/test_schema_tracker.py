"""A query node's catalog, when the group has definitions that FaunaDB cannot read."""

from __future__ import annotations

from pathlib import Path

from fauna.router.backend.text_rows import Row
from fauna.router.metadata.schema_tracker import SchemaTracker
from fauna.session.instance.instance import Instance

DEFINITIONS = {
    "DATABASE `a_odd`": "CREATE DATABASE `a_odd` /*!40100 DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_of_the_future_ci */",
    "DATABASE `fine`": "CREATE DATABASE `fine`",
    "TABLE `a_odd`.`odd`": "CREATE TABLE `odd` (a TEXT) COLLATE=utf8mb4_of_the_future_ci",
    "TABLE `a_odd`.`t`": "CREATE TABLE `t` (a TEXT) COLLATE=utf8mb4_bin",
    "TABLE `fine`.`odd`": "CREATE TABLE `odd` (a type_of_the_future)",
    "TABLE `fine`.`t`": "CREATE TABLE `t` (a INT)",
}


def ask(sql: str) -> list[Row]:
    if sql.startswith("SHOW CREATE "):
        return [["", DEFINITIONS[sql.removeprefix("SHOW CREATE ")]]]
    if "SCHEMATA" in sql:
        return [["a_odd"], ["fine"]]
    return [["odd"], ["t"]] if "TABLES" in sql else []


def test_an_unknown_definition_stops_no_other(tmp_path: Path) -> None:
    node = Instance.open(tmp_path / "data")
    catalog = SchemaTracker(node, ask, lambda _: None, dict)
    try:
        for _ in range(2):  # the second time the databases exist
            catalog.read_all()
            databases = node.storage.catalog.databases
            assert [list(databases[name].relations) for name in ("a_odd", "fine")] == [["t"], ["t"]]
    finally:
        catalog.close()
        node.close()
