"""The execution context of a body: switching to its database, settings and privileges, and back to the caller's."""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fauna.session.as_of import DEFAULT
from fauna.session.privileges.definers import act_as, must_exist
from fauna.session.privileges.security_context import Principal

if TYPE_CHECKING:
    from fauna.access.privileges import GrantedPrivileges
    from fauna.session.plan_scope import PlanScope
    from fauna.session.routines.linked import RoutineEnvironment
    from fauna.session.state import State


# Variables that are local to a routine, as in MySQL: the caller's values are restored afterwards.
OWN: Final = ("sql_mode", "character_set_client", "character_set_connection", "collation_connection", "sql_select_limit")
_own_values: Final = itemgetter(*OWN)
_AS_OF: Final = "system_versioning_asof"
_ALL_ROWS: Final = (1 << 64) - 1  # a client's sql_select_limit does not apply in a body


class ExecutionContext(NamedTuple):
    """An execution context: the database, the values of OWN, and the principal.

    as_of              the value of `system_versioning_asof`; None leaves it as it is
    literal_collation  that of a running prepared statement; it does not apply in a body with its own settings
    """

    database: str | None
    settings: tuple[Any, ...]
    principal: Principal
    as_of: str | None = None
    literal_collation: str | None = None


def inside(session: State, surroundings: RoutineEnvironment, invoker: str = "") -> ExecutionContext:
    """Return the execution context of a body that starts now.

    A caller cannot make a trigger or another account's routine read the past: their checks would see outdated rows."""
    values, security = session.variables.values, session.security
    settings = surroundings.settings or tuple([values[name] for name in OWN[:-1]])
    principal = security.principal_of(surroundings.definer or invoker)
    reads_present = values[_AS_OF] != DEFAULT and (surroundings.of_write or security.is_other_account(principal.definer))
    as_of = DEFAULT if reads_present else None
    literal_collation = None if surroundings.settings else session.variables.literal_collation
    return ExecutionContext(surroundings.database, (*settings, _ALL_ROWS), principal, as_of, literal_collation)


def after_block(session: State, outside: ExecutionContext, used: str | None) -> ExecutionContext:
    """Return the caller's context after an anonymous block, whose USE and character sets remain in effect."""
    sql_mode, *_, limit = outside.settings
    charsets = [session.variables.values[name] for name in OWN[1:-1]]
    return outside._replace(database=used or outside.database, settings=(sql_mode, *charsets, limit))


class ScopeSwitch(NamedTuple):
    """A cached switch between scopes, valid while the origin scope and the ACL snapshot are unchanged."""

    origin: PlanScope
    acl: object
    scope: PlanScope
    granted_privileges: GrantedPrivileges | None
    audited: bool


def _apply(session: State, context: ExecutionContext) -> None:
    session.database = context.database
    session.variables.values.update(zip(OWN, context.settings, strict=True))
    session.variables.literal_collation = context.literal_collation
    if context.as_of is not None:
        session.variables.values[_AS_OF] = context.as_of


def exchange(session: State, other: ExecutionContext) -> ExecutionContext:
    """Switch the session to `other` and return its previous context."""
    values, security = session.variables.values, session.security
    as_of = None if other.as_of is None else values[_AS_OF]
    present = ExecutionContext(
        session.database, _own_values(values), security.principal, as_of, session.variables.literal_collation
    )
    switches = other.principal.definer != security.definer
    if not switches and other.principal.role != security.role:  # SET ROLE outlasts a body that runs as its caller
        other = other._replace(principal=present.principal)
    if present == other:
        return present
    origin, hops, acl = session.scope, session.bodies.hops, session.instance.accounts.acl
    is_current = not session.scope_is_old and origin.catalog is session.storage.catalog
    known = hops.get(other) if is_current else None
    if isinstance(known, ScopeSwitch) and known.origin is origin and known.acl is acl:
        _apply(session, other)
        security.switch(other.principal, known.granted_privileges, acl)
        security.audited = known.audited
        session.scope, session.diagnostics.reusable = known.scope, None
        return present
    if switches and other.principal.definer:
        must_exist(acl, other.principal.definer)
    _apply(session, other)
    granted_privileges, audited = security.granted_privileges, security.audited
    act_as(session, other.principal)
    session.scope_changed()
    if is_current:
        scope = session.current_scope()
        hops.put(other, ScopeSwitch(origin, acl, scope, security.granted_privileges, security.audited))
        hops.put(present, ScopeSwitch(scope, acl, origin, granted_privileges, audited))
    return present
