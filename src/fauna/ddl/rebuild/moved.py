"""A database's objects under another database name.

Their text is rewritten where it names the old database, or a fork's triggers and routines would write to the original.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from fauna.catalog import triggers
from fauna.catalog.events import Event
from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Database, Procedure, Table, View
from fauna.errors import unsupported
from fauna.parser import parse_flags_of
from fauna.parser.lexer import tokenize

_BEFORE_OBJECT: Final = frozenset({
    "TABLE", "TABLES", "INTO", "FROM", "JOIN", "UPDATE", "INSERT", "REPLACE", "CALL", "EXISTS", "TRUNCATE", "VIEW", "REFERENCES",
})  # fmt: skip


class Move:
    """The renaming of one database.  `definer` returns the definer that an object gets in place of its own."""

    def __init__(self, source: Database, target: str, definer: Callable[[str], str]) -> None:
        self._source, self._target, self._definer = source, target, definer
        self._objects = {name.lower() for name in (*source.relations, *source.procedures, *source.functions)}

    def database(self) -> Database:
        """Return the database with its routines and events."""
        source = self._source
        return replace(
            source, name=self._target, procedures={key: self._routine(each) for key, each in source.procedures.items()},
            functions={key: self._routine(each) for key, each in source.functions.items()},
            events={key: self._event(each) for key, each in source.events.items()},
        )  # fmt: skip

    def table(self, table: Table) -> Table:
        if self._target == self._source.name:
            return table
        columns = [
            replace(each, default_expr=self._text(each.default_expr, table), default_text=self._text(each.default_text, table))
            if each.default_expr else each for each in table.columns
        ]  # fmt: skip
        policies = [
            replace(each, using=self._text(each.using, table), check=self._text(each.check, table))
            for each in table.row_security.policies
        ]
        programs = [
            replace(
                each, lead=f"TRIGGER {quote_name(each.name)} {each.time} {each.event} ON ", definer=self._definer(each.definer),
                body=self._text(each.body, table, each.sql_mode),
            )
            for each in triggers.on_table(table.triggers, quote_name(table.name))
        ]  # fmt: skip
        keys = [replace(key, ref_schema=self._schema(key.ref_schema)) for key in table.foreign_keys]
        security = replace(table.row_security, policies=tuple(policies))
        return replace(
            table, schema=self._target, columns=tuple(columns), row_security=security, triggers=tuple(programs),
            foreign_keys=tuple(keys),
        )  # fmt: skip

    def view(self, view: View) -> View:
        return replace(view, schema=self._target, text=self._text(view.text, view), definer=self._definer(view.definer))

    def _routine(self, routine: Procedure) -> Procedure:
        body = self._text(routine.body, routine, routine.sql_mode)
        return replace(routine, schema=self._target, body=body, definer=self._definer(routine.definer))

    def _event(self, event: Event) -> Event:
        body = self._text(event.body, event, event.sql_mode)
        return replace(event, schema=self._target, body=body, definer=self._definer(event.definer))

    def _schema(self, name: str) -> str:
        return self._target if name == self._source.name else name

    def _text(self, text: str, owner: Table | View | Procedure | Event, sql_mode: str = "") -> str:
        """Replace the database's name where it qualifies an object.  Raise error 1235 where it may qualify a column instead."""
        source = self._source.name
        if self._target == source or source.replace("`", "``") not in text:
            return text
        tokens = tokenize(text, parse_flags_of(sql_mode))
        words = ["", *[text[each.start : each.end] for each in tokens], "", "", ""]
        named = [at for at, word in enumerate(words) if word in (source, quote_name(source), f'"{source}"')]
        is_table_too = source in self._source.relations or any(words[at + 1] != "." for at in named)
        for at in reversed([at for at in named if words[at + 1] == "." and words[at - 1] != "."]):
            is_object = str(tokens[at + 1].value).lower() in self._objects
            is_certain = words[at + 3] in (".", "(") or words[at - 1].upper() in _BEFORE_OBJECT and is_object
            if not is_certain and is_table_too and is_object:
                raise unsupported(
                    f"copying {quote_name(source, owner.name)}, in which {quote_name(source)} names both the database and a "
                    "table; give that table an alias"
                )
            if is_certain or not is_table_too:
                text = text[: tokens[at - 1].start] + quote_name(self._target) + text[tokens[at - 1].end :]
        return text
