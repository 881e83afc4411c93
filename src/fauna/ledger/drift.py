"""The comparison of all definitions before a promotion.

While a ledger only applies rows, a missing constraint or view changes no stored value, so nothing else would reveal it.
Another spelling of an expression counts as a difference, because only the copy that follows can tell it from another meaning.
"""

from __future__ import annotations

from fauna.catalog.schema import Relation, View
from fauna.ledger.definitions import Translator, is_same
from fauna.ledger.source import Source
from fauna.ledger.state import Name, State
from fauna.ledger.target import Target


def differing(source: Source, target: Target, state: State) -> set[Name]:
    """Return the tables and sequences whose definitions differ from the source's, and the objects that only one side has."""
    databases, listings = target.catalog.databases.values(), source.tables(state)
    ours = {(each.schema, each.name): each for database in databases for each in database.relations.values()}
    views = {name for name, listing in listings.items() if listing.kind == "VIEW"}
    theirs = Translator(source, target, state).current(listings.keys() - views)

    def matches(name: Name, relation: Relation | None) -> bool:
        if name in views:
            return isinstance(relation, View)
        return name in theirs and is_same(relation, theirs[name])

    found = {name for name in {*ours, *listings} if state.follows(name) and not matches(name, ours.get(name))}
    collations = {(each.name, each.collation) for each in databases} ^ source.databases(state).items()
    return found | {(name, "") for name, _ in collations if state.follows((name, ""))}
