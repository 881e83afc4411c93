"""The route cache.  Texts that differ only in literals have the same digest and route, so only one is parsed."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.errors import SqlError
from fauna.parser import parse_full
from fauna.parser.normalize import Normalized, normalize
from fauna.router.classify import LOCAL, Route, route_of
from fauna.router.dialect import Dialect
from fauna.session.long_planning import scanned_under
from fauna.session.status.session_counters import counted_as_sent
from fauna.session.system_tables import SYSTEM_SCHEMAS
from fauna.shard.interrupt import Watch

ROUTES_MAX: Final = 4096
TEXTS_MAX: Final = 1024
TEXT_CHARACTERS_MAX: Final = 512


class Routes:
    """The routes of all clients of a query node.

    It is used on the event loop, and in threads for long texts; a lost entry is only computed again.  Recent short texts are
    also cached verbatim, because normalizing takes most of the time between two packets.
    """

    def __init__(self) -> None:
        self._by_digest: BoundedCache[tuple[str, int, str], Route] = BoundedCache(ROUTES_MAX)
        self._by_text: BoundedCache[tuple[str, int, str], Route] = BoundedCache(TEXTS_MAX)
        self._variants: BoundedCache[tuple[int, bool, int, str], tuple[Route, Route]] = BoundedCache(ROUTES_MAX)

    def variant(self, route: Route, *, passes: bool = True, shard: int = -1, tie_break: str = "") -> Route:
        """Return a copy of a route with these fields.  Copying takes longer than the rest of routing."""
        key = id(route), passes, shard, tie_break
        found = self._variants.get(key)
        if found is None:
            found = route, replace(route, passes=passes, shard=shard, tie_break=tie_break)  # the original keeps its id unique
            self._variants.put(key, found)
        return found[1]

    def find(self, text: str, flags: int, database: str | None, watch: Watch) -> Route:
        """Return the route of a text; raise SqlError if a cluster does not support it, or if `watch` stops a long parse."""
        system = database.lower() if database and database.lower() in SYSTEM_SCHEMAS else ""
        if len(text) > TEXT_CHARACTERS_MAX:
            return self._by_its_digest(text, flags, system, watch)
        asked = text, flags, system
        route = self._by_text.get(asked)
        if route is None:
            route = self._by_its_digest(text, flags, system, watch)
            self._by_text.put(asked, route)
        return route

    def _by_its_digest(self, text: str, flags: int, system: str, watch: Watch) -> Route:
        normalized = scanned_under(watch, normalize, text, flags)
        if normalized is None or not normalized.digest:
            return scanned_under(watch, _route, text, flags, system)
        route = self._of_segment(normalized, flags, system, watch)
        if not normalized.more:
            return route
        # The digest of an INSERT covers only its first rows. Later ones share the route unless they need something more.
        for segment in {each.digest: each for each in normalized.more}.values():
            if route.with_names or replace(self._of_segment(segment, flags, system, watch), digest=route.digest) != route:
                return scanned_under(watch, _route, text, flags, system)
        return replace(route, segmented=True) if route.passes else route

    def _of_segment(self, normalized: Normalized, flags: int, system: str, watch: Watch) -> Route:
        key = (normalized.digest, flags, system)
        route = self._by_digest.get(key)
        if route is None:
            route = scanned_under(watch, _route, normalized.text, flags, system)
            route = replace(route, digest=normalized.digest) if route.passes else route
            self._by_digest.put(key, route)
        return route


def _route(text: str, flags: int, system: str) -> Route:
    try:
        statement = parse_full(text, flags).statement
    except SqlError:
        return LOCAL  # which reports the error in the client's own words
    route = route_of(statement, system)
    if not route.passes:
        return route
    try:
        translated = Dialect(text, flags, statement).written() is not text
    except SqlError:  # MariaDB has no equivalent
        return replace(route, passes=False)
    name = counted_as_sent(statement)
    return replace(route, translated=translated, counted=(name,) if name else ())
