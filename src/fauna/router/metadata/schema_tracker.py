"""The local catalog of a query node: a copy of every definition in the replica group, without rows.

Each object is read from the data node's SHOW CREATE, so it does not matter how the object was created.
"""

from __future__ import annotations

import contextlib
import logging
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from fauna.errors import SqlError
from fauna.parser.deparse import quote_name, quote_string
from fauna.parser.lexer import tokenize
from fauna.router.backend.text_rows import Row
from fauna.router.rewrite.hashed_columns import with_hashed_attribute
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session

log = logging.getLogger("fauna")
SHARED: Final = "fauna_cluster"
"""The internal database of agents and query nodes in the replica group."""
_NOT_CLIENTS: Final = f"('information_schema', 'mysql', 'performance_schema', 'sys', '{SHARED}')"
_DATABASES: Final = f"SELECT SCHEMA_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN {_NOT_CLIENTS}"
# Views come last: they name tables.
_TABLES: Final = "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = {} ORDER BY TABLE_TYPE = 'VIEW', 1"
_ROUTINES: Final = "SELECT ROUTINE_NAME, ROUTINE_TYPE FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = {}"
_DEFINER: Final = re.compile(r"(CREATE (?:ALGORITHM=\w+ )?)DEFINER=(?:`[^`]*`|\"[^\"]*\"|@)+(?: SQL SECURITY \w+(?= VIEW))?")
_COUNTER: Final = re.compile(r"(?<=\n\) ENGINE=InnoDB) AUTO_INCREMENT=\d+")
_NOBODY: Final = "DEFINER=`nobody`@`nowhere`"
ROUTINES: Final = ("PROCEDURE", "FUNCTION")


class Named(NamedTuple):
    """The name of a table, view or sequence, or of an object of `kind`.  An empty `name` means the whole database."""

    database: str
    name: str = ""
    kind: str = ""

    def __str__(self) -> str:
        return ".".join(map(quote_name, filter(None, self[:2])))


class SchemaTracker:
    """The loader of the local catalog, used by one thread at a time."""

    def __init__(
        self, instance: Instance, ask: Callable[[str], Sequence[Row]], definer: Callable[[Named], str | None],
        options: Callable[[], Mapping[tuple[str, str], str]],
    ) -> None:  # fmt: skip
        """Create the tracker.

        ask      runs a statement on the primary and waits
        definer  returns a view's DEFINER clause; on the data node, all views have the same definer
        options  returns the table options that the data node does not know, by database and name
        """
        self._options_of_all = options
        self._options: Mapping[tuple[str, str], str] = {}
        self._ask = ask
        self._definer = definer
        self._session = Session(instance, ClientInfo(0, "root", "localhost", None))
        self._run("SET foreign_key_checks = 0, sql_mode = ''")
        self._known: dict[Named, str] = {}
        self._shown: dict[Named, str] = {}  # of tables and views: the server's own text, as last read

    def read_all(self) -> None:
        own = {name for name in self._session.catalog.databases if name}
        self.read([Named(name) for name in sorted(own | {name for [name] in self._ask(_DATABASES) if name})])

    def read(self, changed: Iterable[Named]) -> None:
        """Reload these objects from the data node."""
        self._options = self._options_of_all()
        for each in changed:
            if each.name:
                self._read(each)
            else:
                self._read_database(each.database)

    def all_relations(self) -> list[Named]:
        """List the databases that exist on one side only, and the tables, views and sequences of the others."""
        own = {name for name in self._session.catalog.databases if name}
        there = {name for [name] in self._ask(_DATABASES) if name}
        found = {each for each in self._shown if each.database in own & there}
        for name in own & there:
            found |= {Named(name, table) for [table] in self._ask(_TABLES.format(quote_string(name))) if table}
        return [*map(Named, sorted(own ^ there)), *sorted(found)]

    def outdated(self, names: Iterable[Named]) -> dict[Named, str]:
        """Return the server's text of each relation that changed since it was read, views last; "" if it is gone.

        A database always counts as changed."""
        found = {}
        for each in names:
            try:
                text = self._ask(f"SHOW CREATE TABLE {each}")[0][1] or "" if each.name else ""
            except SqlError:
                text = ""
            if not each.name or _COUNTER.sub("", text) != _COUNTER.sub("", self._shown.get(each, "")):
                found[each] = text
        return dict(sorted(found.items(), key=lambda item: item[1].startswith("CREATE ALGORITHM=")))

    def is_materialised(self, view: Named) -> bool:
        """Tell whether the server has the view with ALGORITHM=TEMPTABLE.  Any thread may call this."""
        return self._shown.get(view, "").startswith("CREATE ALGORITHM=TEMPTABLE ")

    def options_of(self, table: Named) -> str | None:
        """Return the stored options that the last `read` has seen."""
        return self._options.get((table.database, table.name))

    def reload(self, table: Named) -> None:
        """Discard a local change to the table."""
        if table in self._known:
            self._known[table] = ""
        self.read([table])

    def _read_database(self, name: str) -> None:
        database = Named(name)
        text = self._text_of(database)
        if text is None:
            self._run(f"DROP DATABASE IF EXISTS {database}")
            self._known = {each: text for each, text in self._known.items() if each.database != name}
            self._shown = {each: text for each, text in self._shown.items() if each.database != name}
            return
        if self._session.catalog.database(name) is not None:
            text = text.replace("CREATE", "ALTER", 1)
        try:
            self._run(text)
        except SqlError as problem:  # such as an unknown collation; each table's definition names its own
            log.warning("the options of the database %s are not in the local catalog: %s", database, problem)
            self._run(f"CREATE DATABASE IF NOT EXISTS {database}")
        there = [Named(name, table) for [table] in self._ask(_TABLES.format(quote_string(name))) if table]
        there += [Named(name, each, kind or "") for each, kind in self._ask(_ROUTINES.format(quote_string(name))) if each]
        for each in [*(known for known in self._known if known.database == name and known not in there), *there]:
            self._read(each)

    def _read(self, each: Named) -> None:
        text = self._text_of(each)
        if text is not None and self._known.get(each) == text:
            return
        if each.kind and text is not None:
            if self._replace_routine(each, text):
                return
            text = None
        for kind in [each.kind] if each.kind else ("TABLE", "VIEW", "SEQUENCE"):
            with contextlib.suppress(SqlError):  # it is another kind
                self._run(f"DROP {kind} IF EXISTS {each}")
        self._known.pop(each, None)
        try:
            if text is not None:
                self._run(f"USE {quote_name(each.database)}")
                self._run(text)
                self._known[each] = text
        except SqlError as problem:  # unrestricted accounts do not need it here; to others it does not exist
            log.warning("%s cannot be loaded into the local catalog: %s", each, problem)

    def _replace_routine(self, routine: Named, text: str) -> bool:
        """Load a routine without a DROP, which would revoke the grants on it.  text: see `_text_of`."""
        mode, charsets, definition = text.split("\n", 2)
        try:
            self._run(f"USE {quote_name(routine.database)}")
            with contextlib.suppress(SqlError):  # a collation that only the server has
                self._run(charsets)
            self._run(mode)
            self._run(definition.replace("CREATE", "CREATE OR REPLACE", 1))
        except SqlError as problem:
            log.warning("%s cannot be loaded into the local catalog: %s", routine, problem)
            return False
        finally:
            self._run("SET NAMES utf8mb4, sql_mode = ''")
        self._known[routine] = text
        return True

    def _text_of(self, each: Named) -> str | None:
        """Return the statement that creates it, or None when there is none.  A routine's has two lines with SET before it."""
        kind = each.kind or ("TABLE" if each.name else "DATABASE")
        try:
            row = self._ask(f"SHOW CREATE {kind} {each}")[0]
            text = row[1] or ""
            if each.kind:
                mode, charset, collation = [quote_string(value or "") for value in (text, row[3], row[4])]
                text = f"SET sql_mode = {mode}\nSET character_set_client = {charset}, collation_connection = {collation}\n"
                text += row[2] or ""
            elif each.name:
                self._shown[each] = text
            if text.endswith(" SEQUENCE=1"):
                text = self._ask(f"SHOW CREATE SEQUENCE {each}")[0][1] or ""
            if each.name and not each.kind:
                text = _with_options(with_hashed_attribute(text), self._options.get((each.database, each.name), ""))
        except SqlError:
            self._shown.pop(each, None)
            return None
        return _DEFINER.sub(lambda found: _with_definer(found[1], self._definer(each) or _NOBODY), text, count=1)

    def _run(self, text: str) -> None:
        self._session.execute(text, inline=False)

    def close(self) -> None:
        self._session.close()


def _with_definer(start: str, definer: str) -> str:
    """Begin a CREATE.  The recorded definer has the stated algorithm before it where the server has another one."""
    return f"CREATE {definer}" if definer.startswith("ALGORITHM=") else start + definer


def _with_options(definition: str, options: str) -> str:
    """Add table options to a CREATE TABLE: they stand before its PARTITION BY."""
    if not options:
        return definition
    pairs = pairwise(tokenize(definition))
    end = next((first.start for first, second in pairs if (first.key, second.key) == ("PARTITION", "BY")), len(definition))
    return f"{definition[:end]}{options} {definition[end:]}"
