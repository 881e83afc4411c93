"""The keys under which the fields of a definition are stored."""

from __future__ import annotations

from typing import Any


def as_stored(fields: dict[str, Any]) -> dict[str, Any]:
    return {"native" if name == "mariadb_only" else name: value for name, value in fields.items()}


def as_fields(saved: dict[str, Any]) -> dict[str, Any]:
    return {"mariadb_only" if key == "native" else key: value for key, value in saved.items()}
