"""The catalog as the functions and triggers inside a running statement see it."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.schema import Catalog, Database, View


def with_programs_of(pinned: Catalog, latest: Catalog) -> Catalog:
    """Return `latest` with the routines and views of `pinned`, or `latest` itself if they are the same.

    Tables stay current, with their triggers and row policies, because rows must be written under the present definition."""
    databases = {name: _database(pinned.database(name), each) for name, each in latest.databases.items()}
    if all(each is latest.databases[name] for name, each in databases.items()):
        return latest
    return replace(latest, databases=databases)  # the lookup indexes cover only tables, so they remain valid


def _database(old: Database | None, new: Database) -> Database:
    if old is None or old is new:
        return new
    views = {
        name: view
        for name, view in old.relations.items()
        if isinstance(view, View) and (now := new.relations.get(name)) is not view and (now is None or isinstance(now, View))
    }
    if not views and (old.functions, old.procedures) == (new.functions, new.procedures):
        return new
    return replace(new, relations={**new.relations, **views}, functions=old.functions, procedures=old.procedures)
