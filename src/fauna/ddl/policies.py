"""CREATE, ALTER and DROP POLICY, and the effects of other DDL on a table's row policies."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

from fauna.catalog.expressions import has_subquery, with_bare_columns, with_json_type
from fauna.catalog.literals import NAME_MAX
from fauna.catalog.policies import Policy, RowSecurity
from fauna.catalog.schema import Catalog, Column, Table, View
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.encrypted_columns import must_decrypt_for_policy
from fauna.ddl.planned import DdlContext
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast, parse
from fauna.parser.ast.accounts import UNSAID, AccountName
from fauna.parser.ast.policies import AlterPolicy, CreatePolicy, DropPolicy, SetGrantees
from fauna.parser.cte_scope import with_database
from fauna.parser.trees import rebuilt, replaced, walk

if TYPE_CHECKING:
    from fauna.ddl.qualified_names import Owners

POLICIES_MAX: Final = 256  # of a table

# ── the statements ───────────────────────────────────────────────────────────────────────────────────────────────


def create_policy(work: DdlWork, statement: CreatePolicy) -> None:
    table = _table(work, statement.table)
    existing = _find(table, statement.name)
    if existing is not None and statement.if_not_exists:
        work.notes.add("DUP_CONSTRAINT_NAME", "POLICY", statement.name)
        return
    if existing is not None and not statement.or_replace:
        raise error("DUP_CONSTRAINT_NAME", "POLICY", statement.name)
    must_decrypt_for_policy(table, (statement.using, statement.check), work.context)
    policy = _defined(table, _placed(work, table, statement), _grantees(work, statement.to), work.context)
    _must_be_usable(work, table, policy)
    (policy,) = _with_qualified_names(work, table, [policy])
    others = tuple([each for each in table.row_security.policies if each is not existing])
    work.put(with_policies(table, (*others, _dumpable(policy))))


def alter_policy(work: DdlWork, statement: AlterPolicy) -> None:
    table = _table(work, statement.table)
    before = _must_find(table, statement.name)
    if statement.new_name is not None:
        _check_name(statement.new_name)
        if _find(table, statement.new_name) not in (None, before):
            raise error("DUP_CONSTRAINT_NAME", "POLICY", statement.new_name)
        changed = replace(before, name=statement.new_name)
    else:
        must_decrypt_for_policy(table, (statement.using, statement.check), work.context)
        statement = _placed(work, table, statement)
        changed = replace(
            before,
            to=before.to if statement.to is None else _grantees(work, statement.to),
            using=_text(table, statement.using, work.context) or before.using,
            check=_text(table, statement.check, work.context) or before.check,
            author=_author_after(before, statement, work.context),
        )
        _must_be_usable(work, table, changed)
        (changed,) = _with_qualified_names(work, table, [changed])
    changed = _dumpable(changed, before)
    work.put(with_policies(table, tuple([changed if each is before else each for each in table.row_security.policies])))


def _author_after(before: Policy, statement: AlterPolicy, context: DdlContext) -> str:
    """Return the account whose DECRYPT serves the policy's subqueries; "" if two accounts have written them."""
    user, given = "@".join(context.user), (statement.using, statement.check)
    kept = [text for text, new in zip((before.using, before.check), given, strict=True) if text and new is None]
    if given == (None, None):
        return before.author
    if before.author == user or not any(has_subquery(context.parse_expression(text)) for text in kept):
        return user
    return "" if any(has_subquery(each) for each in given if each is not None) else before.author


def drop_policy(work: DdlWork, statement: DropPolicy) -> None:
    table = _table(work, statement.table)
    if statement.if_exists and _find(table, statement.name) is None:
        work.notes.add("CANT_DROP", "POLICY", statement.name)
        return
    gone = _find(table, statement.name)
    if gone is None:
        raise error("CANT_DROP", "POLICY", statement.name)
    work.put(with_policies(table, tuple([each for each in table.row_security.policies if each is not gone])))


def set_grantees(work: DdlWork, statement: SetGrantees) -> None:
    for (schema, name, policy), to in statement.grantees.items():
        table = work.catalog.relation(schema, name)
        if isinstance(table, Table):
            changed = [
                _dumpable(replace(each, to=to), each) if each.name == policy else each for each in table.row_security.policies
            ]
            work.put(with_policies(table, tuple(changed)))


def with_policies(table: Table, policies: tuple[Policy, ...]) -> Table:
    return replace(table, row_security=replace(table.row_security, policies=policies))


def _table(work: DdlWork, name: ast.TableName) -> Table:
    table = work.must_get_table(name)
    if table.temporary:
        raise unsupported("a row policy on a temporary table, which only its own session can see")
    return table


def _placed[Defining: (CreatePolicy, AlterPolicy)](work: DdlWork, table: Table, statement: Defining) -> Defining:
    """Qualify the tables that the policy reads if the current database is not the table's."""
    database = work.context.database
    if database is None or database == table.schema:
        return statement
    return replace(statement, using=with_database(statement.using, database), check=with_database(statement.check, database))


def _find(table: Table, name: str) -> Policy | None:
    return next((policy for policy in table.row_security.policies if policy.name.lower() == name.lower()), None)


def _must_find(table: Table, name: str) -> Policy:
    found = _find(table, name)
    if found is None:
        raise error("SP_DOES_NOT_EXIST", "POLICY", name)
    return found


# ── a definition ─────────────────────────────────────────────────────────────────────────────────────────────────


def _of_options(table: Table, options: Iterable[ast.Statement], context: DdlContext) -> tuple[Policy, ...]:
    """Return the policies in table options, as SHOW CREATE TABLE prints them.  Their tables and accounts need not exist yet."""
    found = []
    for each in options:
        assert isinstance(each, CreatePolicy)
        to = tuple([(user, "" if host == UNSAID else host) for user, host in each.to if (user, host) != ("PUBLIC", "")])
        found.append(_defined(table, each, to, context))
    return tuple(found)


def with_options(table: Table, options: ast.TableOptions, context: DdlContext) -> Table:
    """Apply the table options that concern row policies."""
    enabled, forced = options.row_security, options.row_security_forced
    if enabled is None and forced is None and not options.policies:
        return table
    if table.temporary:
        raise unsupported("ROW LEVEL SECURITY of a temporary table, which only its own session can see")
    before = table.row_security
    table = replace(table, row_security=RowSecurity(
        (*before.policies, *_of_options(table, options.policies, context)),
        before.enabled if enabled is None else enabled,
        before.forced if forced is None else forced,
    ))  # fmt: skip
    check_columns(table, context)
    return table


def _defined(table: Table, statement: CreatePolicy, to: tuple[tuple[str, str], ...], context: DdlContext) -> Policy:
    _check_name(statement.name)
    if len(table.row_security.policies) >= POLICIES_MAX:
        raise error("UNKNOWN_ERROR", f"A table can have at most {POLICIES_MAX} row policies")
    if statement.command == "INSERT" and statement.using is not None:
        raise error("WRONG_USAGE", "FOR INSERT", "USING: new rows are checked only by WITH CHECK")
    if statement.command in ("SELECT", "DELETE") and statement.check is not None:
        raise error("WRONG_USAGE", f"FOR {statement.command}", "WITH CHECK: this command writes no new rows")
    using, check = _text(table, statement.using, context), _text(table, statement.check, context)
    policy = Policy(statement.name, statement.command, to, using, check, statement.restrictive, "@".join(context.user))
    return _dumpable(policy)


def _dumpable(policy: Policy, before: Policy | None = None) -> Policy:
    """Return the policy. Raise error 1235 if it gains a name that would end its comment in SHOW CREATE TABLE."""
    from fauna.sql.show.policies import fits_comment

    if not fits_comment(policy) and (before is None or fits_comment(before)):
        raise unsupported("a row policy with comment delimiters in a name; remove /* and */ from the name")
    return policy


def _check_name(name: str) -> None:
    if not name or len(name) > NAME_MAX or name.endswith(" ") or "\0" in name:
        raise error("WRONG_NAME_FOR_POLICY", name)


def _grantees(work: DdlWork, to: Iterable[AccountName]) -> tuple[tuple[str, str], ...]:
    """Resolve the TO list; return () for PUBLIC."""
    found = tuple([work.context.definer_privileges.grantee(name) for name in to])
    return () if ("PUBLIC", "") in found else found


def _text(table: Table, expr: ast.Expr | None, context: DdlContext) -> str:
    """Return a condition's catalog text, in which the table's columns are unqualified except in subqueries."""
    if expr is None:
        return ""

    def bare(node: object) -> object | None:
        if isinstance(node, ast.Query):
            return node
        if not isinstance(node, ast.Name):
            return None
        if node.parts[:-1] not in ((), (table.name,), (table.schema, table.name)):
            raise error("BAD_FIELD", ".".join(node.parts), "POLICY")
        return with_bare_columns(node)

    changed = rebuilt(replaced(expr, bare), with_json_type)
    assert isinstance(changed, ast.Expr)
    return context.deparse(changed)


def _must_be_usable(work: DdlWork, table: Table, policy: Policy) -> None:
    """Check that everything the policy names exists, and that the policy does not read its own table."""
    check_columns(with_policies(table, (policy,)), work.context)
    for text in policy.texts:
        expr = work.context.parse_expression(text)
        if table in _reached(expr, table.schema, work.catalog, work.context, set()):
            raise error("POLICY_RECURSION", f"{table.schema}.{table.name}")
        source = ast.NamedTable(ast.TableName(table.name, table.schema))
        item = ast.SelectItem(ast.Literal(ast.LiteralKind.INTEGER, 1), None, "1")
        work.context.select_columns(ast.Select((item,), source, where=expr))


def _reached(node: object, schema: str, catalog: Catalog, context: DdlContext, seen: set[str]) -> Iterator[object]:
    """Yield the nodes of an expression and the tables that it reads, also through views and other tables' policies."""
    for each in walk(node):
        yield each
        if not isinstance(each, ast.NamedTable):
            continue
        relation = catalog.relation(each.table.schema or schema, each.table.name)
        key = f"{each.table.schema or schema}.{each.table.name}"
        if relation is None or key in seen:
            continue
        seen.add(key)
        if isinstance(relation, View):
            yield from _reached(parse(relation.text), relation.schema, catalog, context, seen)
        elif isinstance(relation, Table):
            yield relation
            yield from _reached(_conditions(relation.row_security.policies, context), relation.schema, catalog, context, seen)


def _conditions(policies: Iterable[Policy], context: DdlContext) -> tuple[ast.Expr, ...]:
    return tuple([context.parse_expression(text) for policy in policies for text in policy.texts])


# ── other changes of the table ───────────────────────────────────────────────────────────────────────────────────


def qualify_names(work: DdlWork, altered: ast.TableName) -> None:
    """Qualify the bare names that older releases and dumps left in the policies that involve a table about to be altered."""
    for table in work.catalog.secured_tables():
        before = table.row_security.policies
        if table.name == altered.name or any(altered.name in text for policy in before for text in policy.texts):
            after = _with_qualified_names(work, table, before)
            if after != before:
                work.put(with_policies(table, after))


def _with_qualified_names(work: DdlWork, table: Table, policies: Iterable[Policy]) -> tuple[Policy, ...]:
    from fauna.ddl.qualified_names import with_qualified_names

    return _rewritten(policies, partial(with_qualified_names, work.catalog, table), work.context)


def check_columns(table: Table, context: DdlContext) -> None:
    """Raise error 1054 if a policy names a column that the table does not have."""
    for policy in table.row_security.policies:
        for text in policy.texts:
            for node in walk(context.parse_expression(text), without=(ast.Query,)):
                if isinstance(node, ast.Name) and table.column(node.parts[-1]) is None:
                    raise error("BAD_FIELD", node.parts[-1], f"POLICY `{policy.name}`")


def check_dropped(table: Table, columns: Iterable[Column], context: DdlContext) -> None:
    """Refuse to drop a column that a policy uses."""
    gone = {column.name.lower() for column in columns}
    for policy in table.row_security.policies if gone else ():
        for text in policy.texts:
            for name in _may_mean(table, context.parse_expression(text)):
                if name.parts[-1].lower() in gone:
                    raise error("POLICY_COLUMN_CANNOT_DROP", name.parts[-1], policy.name)


def _may_mean(table: Table, expr: ast.Expr) -> Iterator[ast.Name]:
    """Yield the names that refer to the table's columns or, in a subquery, may do so."""
    for node in walk(expr):
        if isinstance(node, ast.Name) and (len(node.parts) == 1 or node.parts[-2] == table.name):
            yield node


def with_renamed_columns(table: Table, names: Mapping[str, str], catalog: Catalog, context: DdlContext) -> tuple[Policy, ...]:
    """Rename the table's columns in its policies; `names` is keyed by lower-case old name."""
    return _with_own_names(table, lambda parts: (*parts[:-1], names.get(parts[-1].lower(), parts[-1])), catalog, context)


def with_renamed_table(table: Table, new_name: str, catalog: Catalog, context: DdlContext) -> tuple[Policy, ...]:
    """Update the table's name where its policies use it to qualify a column; refuse a name that a subquery would capture."""
    policies = _with_own_names(table, lambda parts: (new_name, parts[-1]) if len(parts) > 1 else parts, catalog, context)
    _must_keep_owners(table, catalog, with_policies(replace(table, name=new_name), policies), catalog, context)
    return policies


def _with_own_names(
    table: Table, rename: Callable[[tuple[str, ...]], tuple[str, ...]], catalog: Catalog, context: DdlContext
) -> tuple[Policy, ...]:
    """Rewrite the names that refer to the table's columns; refuse if such a name may refer to something else."""

    from fauna.ddl.qualified_names import OWN_TABLE, with_changed_names

    def change(policy: Policy, name: ast.Name, owners: Owners) -> ast.Name:
        if OWN_TABLE not in owners or rename(name.parts) == name.parts:
            return name
        if len(owners) > 1:
            raise _changes_meaning(table, policy, ".".join(name.parts))
        return ast.Name(rename(name.parts))

    found: list[Policy] = []
    for policy in table.row_security.policies:
        (changed,) = _rewritten([policy], partial(with_changed_names, catalog, table, change=partial(change, policy)), context)
        found.append(_dumpable(changed, policy))
    return tuple(found)


def check_meanings(old: Table, new: Table, catalog: Catalog, context: DdlContext) -> None:
    """Refuse an ALTER TABLE after which a name in its own or any enabled policy would refer to another column."""
    before, after = [{column.name.lower(): column.number for column in each.columns} for each in (old, new)]
    if old.temporary or before == after:
        return
    reused = {name for name, number in after.items() if before.get(name, number) != number}
    altered = catalog.with_relation(new)
    for table in [old, *[each for each in catalog.secured_tables() if each.id != old.id]]:
        _must_keep_owners(table, catalog, new if table.id == old.id else table, altered, context)
        for policy in table.row_security.policies if reused else ():
            nodes = list(_reached(_conditions([policy], context), table.schema, catalog, context, set()))
            names = [node.parts[-1] for node in nodes if isinstance(node, ast.Name)]
            names += [name for node in nodes if isinstance(node, ast.Join) for name in node.using]
            if old in nodes and (affected := reused.intersection(map(str.lower, names))):
                raise _changes_meaning(table, policy, min(affected))


def _must_keep_owners(old: Table, old_catalog: Catalog, new: Table, new_catalog: Catalog, context: DdlContext) -> None:
    """Refuse a change that moves a name in the table's policies to another source.

    A name may lose its column, because the policy then fails, and may get it back from a subquery's table."""
    from fauna.ddl.qualified_names import OWN_TABLE, owners_of_names

    for policy, changed in zip(old.row_security.policies, new.row_security.policies, strict=True):
        for then, now in zip(_conditions([policy], context), _conditions([changed], context), strict=True):
            pairs = zip(owners_of_names(old_catalog, old, then), owners_of_names(new_catalog, new, now), strict=True)
            for (name, before), (_, after) in pairs:
                if after and before != after and (before or OWN_TABLE in after):
                    raise _changes_meaning(old, policy, ".".join(name.parts))


def _changes_meaning(table: Table, policy: Policy, name: str) -> SqlError:
    return error("POLICY_CHANGES_MEANING", name, policy.name, table.schema, table.name)


def check_move(table: Table, catalog: Catalog, context: DdlContext) -> None:
    """Require the privilege to manage policies if a move to another database changes the tables or functions that they name."""
    conditions = _conditions(table.row_security.policies, context)
    if table.row_security.enabled and any(_is_in_database(node, table.schema, catalog) for node in walk(conditions)):
        context.definer_privileges.must_govern(table)


def _is_in_database(node: object, schema: str, catalog: Catalog) -> bool:
    if isinstance(node, ast.Call):
        return node.schema is None and catalog.routine("FUNCTION", schema, node.name) is not None
    return isinstance(node, ast.NamedTable) and node.table.schema is None


def _rewritten(policies: Iterable[Policy], change: Callable[[ast.Expr], object], context: DdlContext) -> tuple[Policy, ...]:
    def changed(text: str) -> str:
        if not text:
            return ""
        after = change(context.parse_expression(text))
        assert isinstance(after, ast.Expr)
        return context.deparse(after)

    return tuple([replace(each, using=changed(each.using), check=changed(each.check)) for each in policies])
