"""Prepared statements: by number for the binary protocol, by name for PREPARE."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from fauna.bounded_cache import BoundedCache
from fauna.errors import SqlError, error
from fauna.parser import Parsed, ast, parse_full
from fauna.plan.query import QueryPlan
from fauna.plan.required_privileges import NO_REQUIRED_PRIVILEGES
from fauna.plan.writing import InsertPlan
from fauna.session.binding import bind_context, planned
from fauna.session.long_planning import scanned
from fauna.session.plan_cache import LONG_CHARACTERS, Template
from fauna.session.prepared_statement import PLANS_MAX, Home, PreparedStatement
from fauna.session.privileges.check import must_hold_all
from fauna.session.state import State
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.writes.target_table import SystemTableWritten
from fauna.sql.parameter_substitution import deciding, filled
from fauna.sqltypes import NULL_TYPE

if TYPE_CHECKING:
    from fauna.session.state import State

ANONYMOUS_MAX: Final = 512
ANONYMOUS_CHARACTERS_MAX: Final = 1_000_000
INNER_MAX: Final = 64
_PLANNED: Final = (ast.QueryStatement, ast.Insert, ast.Update, ast.Delete)
_NEVER_PREPARED: Final = (ast.PrepareStatement, ast.ExecuteStatement, ast.ExecuteImmediate, ast.DeallocateStatement)


def _must_be_preparable(parsed: Parsed) -> None:
    if isinstance(parsed.statement, _NEVER_PREPARED):
        raise error("UNSUPPORTED_PS")
    if parsed.markers and isinstance(parsed.statement, ast.CreateView):
        raise error("VIEW_SELECT_VARIABLE")


def _unplanned(parsed: Parsed) -> Template:
    decisive = deciding(parsed.statement) if parsed.markers else frozenset()
    return Template(parsed.statement, parsed.markers, decisive, None, NO_REQUIRED_PRIVILEGES, False, BoundedCache(PLANS_MAX))


class PreparedStatements:
    """A session's prepared statements; max_prepared_stmt_count bounds those of all sessions together."""

    def __init__(self, session: State) -> None:
        self._session = session
        self._by_id: dict[int, PreparedStatement] = {}
        self.by_name: dict[str, PreparedStatement] = {}
        self._elsewhere: set[int] = set()  # the numbers of `take_number`
        self._anonymous_characters = 0
        self._anonymous: OrderedDict[tuple[str, int], PreparedStatement] = OrderedDict()
        self._inner: BoundedCache[int, PreparedStatement] = BoundedCache(INNER_MAX)
        self._next = 1

    def add(self, text: str) -> PreparedStatement:
        """Prepare `text`, and determine its result columns if they do not depend on parameters."""
        statement = self._by_id[self._next] = self._counted(text, self._next)
        self._next += 1
        return statement

    @property
    def next_number(self) -> int:
        return self._next

    def take_number(self) -> int:
        """Count a statement that a query node prepares elsewhere, until `close`, and return a number for it."""
        self._count_one_more()
        self._elsewhere.add(self._next)
        self._next += 1
        return self._next - 1

    def add_as(self, number: int, text: str, home: Home, flags: int) -> PreparedStatement:
        """Prepare such a statement here too, as it was read at the time."""
        with self.at_home(home):
            statement = self._by_id[number] = self._parse(text, number, flags)
        return statement

    def _count_one_more(self) -> None:
        self._session.instance.sessions.prepared_count.one_more(self._session.variables.get("max_prepared_stmt_count"))

    def _counted(self, text: str, number: int) -> PreparedStatement:
        session = self._session
        self._count_one_more()
        try:
            return self._parse(text, number, session.current_scope().flags)
        except BaseException:
            session.instance.sessions.prepared_count.fewer(1)
            raise

    def _parse(self, text: str, number: int, flags: int) -> PreparedStatement:
        session = self._session
        key = text, session.current_scope().key, flags
        template = session.instance.plans.templates.get(key)
        if template is None:
            parsed = scanned(session, parse_full, text, flags)
            _must_be_preparable(parsed)
            if not isinstance(parsed.statement, _PLANNED):
                return self._other(number, text, parsed)
            template = self._template(parsed, key)
        elif template.requirements.held_by is not session.security.granted_privileges:
            must_hold_all(session, template.requirements)
        if template.opens_tables:
            session.transactions.must_open_tables()
        statement = PreparedStatement(number, text, template.statement, template.param_count, template)
        statement.home, statement.columns = session.scope.home, template.columns
        return statement

    def _other(self, number: int, text: str, parsed: Parsed) -> PreparedStatement:
        """Prepare a statement that has no plan."""
        from fauna.session.statements.dispatch import check_privileges
        from fauna.session.statements.show import columns_of

        session, statement = self._session, PreparedStatement(number, text, parsed.statement, parsed.markers)
        if isinstance(parsed.statement, (ast.Show, ast.Describe)):  # these run to find their columns
            check_privileges(session, parsed.statement)
        statement.home, statement.columns = session.scope.home, columns_of(session, parsed.statement)
        return statement

    def _template(self, parsed: Parsed, key: tuple[str, int, int]) -> Template:
        """Plan a statement without its parameters, and cache the outcome under `key` if it depends on nothing else."""
        session, template = self._session, _unplanned(parsed)
        tree, decisive = template.statement, template.deciding
        context = bind_context(session, SlotTypes(()), None)
        try:
            plan = planned(session, context, filled(tree, dict.fromkeys(decisive, (NULL_TYPE, None))) if decisive else tree)
        except SystemTableWritten:
            return template  # permission and handling are decided at execution
        except SqlError as problem:
            # Errors that depend on a parameter's type are checked again at execution.
            # So are tables and columns at a time that is not known yet.
            if problem.errno in (1267, 1210, 1582) or context.times.moments and problem.errno in (1146, 1054):
                return template
            raise
        template.requirements, template.opens_tables = plan.requirements, not isinstance(plan, QueryPlan) or bool(plan.tables)
        if isinstance(plan, QueryPlan):
            template.columns = None if plan.into else plan.columns
        elif isinstance(plan, InsertPlan):
            template.columns = plan.returning
        if not (context.volatile or context.times.moments) and len(key[0]) <= LONG_CHARACTERS and session.scope.key == key[1]:
            session.instance.plans.templates.put(key, template)
        return template

    def anonymous(self, text: str) -> PreparedStatement:
        """Return a statement of the embedded API, cached by its text."""
        session = self._session
        key = (text, (session.current_scope() if session.scope_is_old else session.scope).flags)
        statement = self._anonymous.get(key)
        if statement is None:
            statement = self._new_anonymous(*key)
            self._keep_anonymous(key, statement)
        return statement

    def _new_anonymous(self, text: str, flags: int) -> PreparedStatement:
        """Return a statement that shares its plans with all sessions, since a web application connects for each request."""
        shared = self._session.instance.plans.anonymous
        template = shared.get((text, flags))
        if template is None:
            parsed = parse_full(text, flags)
            if not isinstance(parsed.statement, _PLANNED) or len(text) > LONG_CHARACTERS:
                return PreparedStatement(0, text, parsed.statement, parsed.markers)
            template = shared.put((text, flags), _unplanned(parsed))
        return PreparedStatement(0, text, template.statement, template.param_count, template)

    def _keep_anonymous(self, key: tuple[str, int], statement: PreparedStatement) -> None:
        kept = self._anonymous
        self._anonymous_characters += len(statement.text)
        while kept and (len(kept) >= ANONYMOUS_MAX or self._anonymous_characters > ANONYMOUS_CHARACTERS_MAX):
            _, oldest = kept.popitem(last=False)
            self._anonymous_characters -= len(oldest.text)
        kept[key] = statement

    def inner(self, statement: ast.Statement) -> PreparedStatement:
        """Return a nested statement, cached by the identity of its syntax tree."""
        found = self._inner.get(id(statement))
        if found is None or found.statement is not statement:
            found = PreparedStatement(0, "", statement, 0)
            self._inner.put(id(statement), found)
        return found

    @contextmanager
    def at_home(self, home: Home) -> Iterator[None]:
        """Switch temporarily to the database and literal collation under which a statement was prepared."""
        session = self._session
        database = session.database
        session.database, session.variables.literal_collation = home
        session.scope_changed()
        session.current_scope()
        try:
            yield
        finally:
            session.variables.literal_collation = None
            session.database = database if session.has_database(database) else None
            session.scope_changed()

    def once(self, text: str) -> PreparedStatement:
        """Prepare a statement for EXECUTE IMMEDIATE."""
        parsed = scanned(self._session, parse_full, text, self._session.current_scope().flags)
        _must_be_preparable(parsed)
        return PreparedStatement(0, text, parsed.statement, parsed.markers)

    def must_get(self, statement_id: int, command: str) -> PreparedStatement:
        statement = self._by_id.get(statement_id)
        if statement is None:
            raise error("UNKNOWN_STMT_HANDLER", statement_id, command)
        return statement

    def close(self, statement_id: int) -> None:
        if self._by_id.pop(statement_id, None) is not None or statement_id in self._elsewhere:
            self._elsewhere.discard(statement_id)
            self._session.instance.sessions.prepared_count.fewer(1)

    def clear(self) -> None:
        self._session.instance.sessions.prepared_count.fewer(len(self._elsewhere.union(self._by_id)) + len(self.by_name))
        self._elsewhere.clear()
        self._by_id.clear()
        self.by_name.clear()

    # ── PREPARE name FROM … ──

    def name(self, name: str, text: str) -> PreparedStatement:
        if name.lower() in self.by_name:
            self.drop(name)
        statement = self.by_name[name.lower()] = self._counted(text, 0)
        return statement

    def must_named(self, name: str, command: str) -> PreparedStatement:
        statement = self.by_name.get(name.lower())
        if statement is None:
            raise error("UNKNOWN_STMT_HANDLER", name, command)
        return statement

    def drop(self, name: str) -> None:
        self.must_named(name, "DEALLOCATE PREPARE")
        del self.by_name[name.lower()]
        self._session.instance.sessions.prepared_count.fewer(1)
