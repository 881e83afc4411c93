"""The result of a rebuild's dry run, in the columns of `flashback.preview`, and the digest that EXPECT compares.

The digest covers the definitions that change and the present rows that would be lost.  The rest follows from the past.
"""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any, Final

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Catalog, Database, Sequence, Table, View
from fauna.chain.encoding import encode_row
from fauna.changes.transaction_events import RowShape
from fauna.ddl.rebuild.goal import Goal
from fauna.session.flashback.preview import LISTED_CHARACTERS_MAX
from fauna.session.rebuild.merge import Merge
from fauna.sql.show.create import show_create_database, show_create_sequence, show_create_table, show_create_view
from fauna.sql.show.policies import show_create_policy
from fauna.sql.show.routines import show_create_routine
from fauna.sql.show.triggers import show_create_event, show_create_trigger
from fauna.sqltypes import Row

_OPS: Final = ("INSERT", "UPDATE", "DELETE")
_Name = tuple[str, str | None]
_Definitions = dict[tuple[str, str, str], str]


class Preview:
    """A goal's changes.  At most `listed` conflicts and changes of rows are kept."""

    def __init__(self, goal: Goal, listed: int) -> None:
        self._goal, self._room = goal, listed
        self.definitions = list(_changed_definitions(goal.before, goal.after))
        self._counts: dict[_Name, Counter[str]] = {}
        self._conflicts: list[Row] = [
            ("conflict", each.schema, each.name or None, None, _json({"definition": each.what}), *(None,) * 9)
            for each in goal.conflicts
        ]
        self._changes: list[Row] = []
        self._characters = 0
        self._hashed = hashlib.sha256(ascii(self.definitions).encode())

    def count(self, table: Table, counts: Counter[str]) -> None:
        self._counts.setdefault((table.schema, table.name), Counter()).update(counts)

    def lose(self, table: Table, fingerprint: tuple[int, int]) -> None:
        self._hashed.update(ascii((table.schema, table.name, fingerprint)).encode())

    def list_rows(self, merge: Merge, masked: Callable[[Table], frozenset[str]], *, with_changes: bool) -> None:
        """Keep some conflicts and changes."""
        hidden = [frozenset[str](), *[masked(merge.sides[side]) for side in "an"]]  # the session may read all that it restores
        shapes = [RowShape(table, tuple(names)).masking(each) for (table, names), each in zip(merge.shapes, hidden, strict=True)]
        now = merge.sides["n"]
        for kind, kept in (("conflict", self._conflicts), ("change", self._changes))[: 1 + with_changes]:
            for op, *rows in merge.decisions(max(self._room - len(kept), 0), in_conflict=kind == "conflict"):
                values = [shape.values(encode_row(row)) if row else None for shape, row in zip(shapes, rows, strict=True)]
                side = 2 if rows[2] else 0
                key = shapes[side].key(values[side], row_id if isinstance(row_id := (rows[side] or (0,))[0], int) else 0)
                texts = [_json(each) for each in (key, values[2], values[0], values[1] if kind == "conflict" else None)]
                if (characters := self._characters + sum([len(text or "") for text in texts])) > LISTED_CHARACTERS_MAX:
                    return
                self._characters = characters
                kept.append((kind, now.schema, now.name, op, *texts, *(None,) * 6))

    @property
    def digest(self) -> str:
        return self._hashed.hexdigest()[:32]

    @property
    def total(self) -> Counter[str]:
        return sum(self._counts.values(), Counter(conflicts=len(self._goal.conflicts)))

    def described_conflicts(self, most: int) -> list[str]:
        """Return the first conflicts, for an error message."""
        names = [f"{each.schema}.{each.name}".rstrip(".") + f": {each.what}" for each in self._goal.conflicts]
        return [*names, *[f"{row[1]!s}.{row[2]!s} {row[4]!s}" for row in self._conflicts[len(names) :]]][:most]

    def rows(self, *, resolves_conflicts: bool) -> list[Row]:
        def counted(counts: Counter[str], digest: str | None) -> Row:
            return (*(None,) * 5, sum([counts[op] for op in _OPS]), digest, counts["conflicts"], *[counts[op] for op in _OPS])

        total = self.total
        return [
            ("total", None, None, *counted(total, self.digest if resolves_conflicts or not total["conflicts"] else None)),
            *[("table", *name, *counted(counts, None)) for name, counts in sorted(self._counts.items(), key=str)],
            *self.definitions,
            *[*self._conflicts, *self._changes][: self._room],
        ]


def _json(document: Any) -> str | None:
    return None if document is None else json.dumps(document, ensure_ascii=False, separators=(",", ":"))


def _changed_definitions(before: Catalog, after: Catalog) -> Iterator[Row]:
    for name in sorted({*before.databases, *after.databases}):
        if before.database(name) is after.database(name):
            continue
        current, restored = [_definitions(each, each.database(name)) for each in (before, after)]
        for key in sorted(current | restored):
            if current.get(key) != restored.get(key):
                op = "CREATE" if key not in current else "REPLACE" if key in restored else "DROP"
                texts = [_json({"type": key[2], "sql": each[key]} if key in each else None) for each in (current, restored)]
                yield ("definition", name, key[1] or None, op, None, *texts, *(None,) * 7)


def _definitions(catalog: Catalog, database: Database | None) -> _Definitions:
    """Return the CREATE statements of a database and its objects, by database, name and type."""
    if database is None:
        return {}
    found = {("", "DATABASE"): show_create_database(database)}
    for relation in database.relations.values():
        if isinstance(relation, View):
            found[relation.name, "VIEW"] = show_create_view(relation, catalog, database.name)
        elif isinstance(relation, Sequence):
            found[relation.name, "SEQUENCE"] = show_create_sequence(relation)
        else:
            found[relation.name, "TABLE"] = show_create_table(relation)
            found |= {(each.name, "TRIGGER"): show_create_trigger(each) for each in relation.triggers}
            security, name = relation.row_security, quote_name(relation.name)
            found |= {
                (f"{relation.name}.{each.name}", "POLICY"): show_create_policy(relation, each) for each in security.policies
            }
            clauses = [*["ENABLE"] * security.enabled, *["FORCE"] * security.forced]
            if clauses:
                found[relation.name, "ROW SECURITY"] = f"ALTER TABLE {name} " + ", ".join(
                    [f"{each} ROW LEVEL SECURITY" for each in clauses]
                )
    for routine in (*database.procedures.values(), *database.functions.values()):
        found[routine.name, routine.kind] = show_create_routine(routine, routine.name)
    found |= {(each.name, "EVENT"): show_create_event(each) for each in database.events.values()}
    return {(database.name, *key): sql for key, sql in found.items()}
