"""Row security rewriting: a statement on tables with row policies is forwarded with their conditions.

    FROM t                     FROM (SELECT * FROM d.t WHERE condition) AS t
    UPDATE t SET a = 1         … WHERE condition AND the statement's own; a new row that is not allowed raises an error
    INSERT INTO t              INSERT INTO a view WITH CHECK OPTION, see `row_views`

MariaDB evaluates the terms of a condition in any order, and some can leak a value through an error, a warning or a variable.
Such terms are evaluated on allowed rows only, without an index.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import pairwise
from typing import Any, Final, NamedTuple

from fauna.catalog.schema import Table, View
from fauna.errors import CONDITIONS, unsupported
from fauna.parser import ast, parse
from fauna.parser.deparse import deparse, deparse_query, quote_name, quote_string
from fauna.parser.lexer import END, HIGH_NOT_PRECEDENCE, NO_BACKSLASH_ESCAPES, QUOTED, WORD, Token, tokenize
from fauna.parser.trees import rebuilt, walk
from fauna.router.rewrite.dialect import Edit, column_names
from fauna.router.rewrite.hashed_columns import Matches
from fauna.router.rewrite.leakproof import Kinds, is_leakproof
from fauna.router.rewrite.row_conditions import RowConditions, exposed_names, must_be_unambiguous
from fauna.router.rewrite.row_views import FORBIDDEN, RowView
from fauna.session.session import Session
from fauna.sql.bind.row_policies import Command
from fauna.sql.bind.target_rows import reads_rows

OF_ROWS: Final = (
    ast.QueryStatement, ast.Do, ast.Insert, ast.Update, ast.Delete, ast.LoadData, ast.CreateTable, ast.SetStatement,
    ast.CallProcedure, ast.Explain, ast.SetForStatement,
)  # fmt: skip
_AFTER_WHERE: Final = frozenset({"ORDER", "LIMIT", "RETURNING", ";"})
_ALL_ROWS: Final = " LIMIT 18446744073709551615"  # with which conditions around it are asked later
_MARK: Final = "\ue000table"


class _Found(NamedTuple):
    """A table of the statement that has policies, and where it is named.  node: in the tree of the marked text."""

    node: Any
    relation: object
    start: int
    end: int


class SecuredText:
    """A statement rewritten for row policies.

    views    the views that the text needs
    checked  the tables that it updates, with the columns that decide whether a new row is allowed
    """

    def __init__(self, session: Session, text: str, matches: Matches | None) -> None:
        self.views: list[RowView] = []
        self.checked: list[tuple[Table, set[str]]] = []
        self._session = session
        self._flags = session.scope.flags
        self._text = text
        self._database = session.database or ""
        self._tokens = tokenize(text, self._flags)
        self._edits: list[Edit] = []
        self._appends_check = False
        self._rows = RowConditions(session, matches=matches)

    def written(self) -> str:
        marked, found = self._marked()
        if not isinstance(marked, OF_ROWS):
            return self._text
        statement = marked.statement if isinstance(marked, (ast.Explain, ast.SetForStatement)) else marked
        targets = set(map(id, _targets_of(statement)))
        others = [self._relation(each) for each in walk(statement) if isinstance(each, ast.TableName) and id(each) not in targets]
        if any(map(self._rows.hold_on, others)):
            raise unsupported("this way of naming a table with row policies or HASHED columns, on a cluster")
        if not found:
            return self._text
        if isinstance(statement, (ast.Explain, ast.SetForStatement)):
            raise unsupported("nested SET STATEMENT and EXPLAIN on a table with row policies, on a cluster")
        _must_not_search(statement, found)
        locking = locking_of(statement)
        relations = [each.relation for each in found] + [each for each in others if each is not None]
        merges_views = any(locking.values()) and all(map(self._has_stored_columns, relations))  # else all rows are locked
        quiet = is_leakproof(statement, Kinds(relations, views=merges_views))
        written = self._write(statement, {id(each.node): each for each in found}, quiet=quiet)
        for each in found:
            if isinstance(each.node, ast.NamedTable) and id(each.node) not in written:
                self._read(each, locking.get(id(each.node)), quiet=quiet)
        text = self._edited()
        if self._appends_check:
            self._must_update_alone(parse(text, self._flags), self.checked[0][0])
        return text

    def _has_stored_columns(self, relation: object) -> bool:
        """Tell whether reading a column of the relation evaluates no expression."""
        if not isinstance(relation, View):
            return isinstance(relation, Table)
        query = getattr(parse(relation.text), "query", None)
        if not isinstance(query, ast.Select) or query.with_ is not None or not isinstance(query.source, ast.NamedTable):
            return False
        name = query.source.table
        return all(isinstance(item.expr, (ast.Name, ast.Star)) for item in query.items) and self._has_stored_columns(
            self._session.catalog.relation(name.schema or relation.schema, name.name)
        )

    def _edited(self) -> str:
        if self._session.variables.values["character_set_client"] != "utf8mb4" and not all(
            edit.text.isascii() for edit in self._edits
        ):
            raise unsupported("row policies with non-ASCII names on a cluster, unless the client uses utf8mb4")
        self._keep_column_names()
        text, end = "", 0
        for edit in sorted(self._edits, key=lambda each: each[:2]):  # those at one place in the order in which they were made
            text += self._text[end : edit.start] + edit.text
            end = edit.end
        text += self._text[end:]
        if self._flags & NO_BACKSLASH_ESCAPES and text.count("\\") > self._text.count("\\"):
            raise unsupported("NO_BACKSLASH_ESCAPES with row policies that need backslash escapes, on a cluster")
        if self._flags & HIGH_NOT_PRECEDENCE and any("NOT " in edit.text for edit in self._edits):
            raise unsupported("HIGH_NOT_PRECEDENCE with row policies that have NOT, on a cluster")
        return text

    def _keep_column_names(self) -> None:
        """Preserve the client's text as the name of a result column that has a subquery."""
        opening = (self._tokens[place - 1].key == "(" for place, token in enumerate(self._tokens) if token.key == "SELECT")
        statement = self._with_marks(()) if any(opening) else None
        if isinstance(statement, ast.QueryStatement):
            self._edits += column_names(self._tokens, statement.query, self._edits)

    # --- which tables, and where they are named ------------------------------------------------------------------------------

    def _marked(self) -> tuple[ast.Statement, list[_Found]]:
        """Parse the text with a marker in place of each name of a table with policies."""
        relations = self._candidates()
        places = self._naming_tables(relations) if relations else []
        statement = self._with_marks(places)
        nodes: dict[str, object] = {each.name: each for each in walk(statement) if isinstance(each, ast.TableName)}
        nodes |= {each.table.name: each for each in walk(statement) if isinstance(each, ast.NamedTable)}
        common = {each.name.lower() for each in walk(statement) if isinstance(each, ast.Cte)}
        found = []
        for place, relation in relations.items():
            token, schema = self._tokens[place], self._schema_before(place)
            if place in places:
                if schema is None and str(token.value).lower() in common:
                    raise unsupported("a WITH query with the name of a table with row policies, on a cluster")
                first = token if schema is None else self._tokens[place - 2]
                found.append(_Found(nodes[f"{_MARK}{place}"], relation, first.start, token.end))
            elif schema is not None and self._tokens[place + 1].key == "." and places:  # d.t.a
                must_be_unambiguous(self._with_marks(()), schema, str(token.value), self._database)
                self._edits.append(Edit(self._tokens[place - 2].start, token.start, ""))
        return statement, found

    def _candidates(self) -> dict[int, object]:
        """Find the tokens that are spelt like such a table, by their places."""
        catalog = self._session.catalog
        named = {
            place: catalog.relation(self._schema_before(place) or self._database, str(token.value))
            for place, token in enumerate(self._tokens) if token.kind in (WORD, QUOTED)
        }  # fmt: skip
        return {place: relation for place, relation in named.items() if relation is not None and self._is_concerned(relation)}

    def _naming_tables(self, places: Iterable[int]) -> list[int]:
        """Leave out columns, aliases and the targets of a DELETE, which refer to its FROM."""
        statement = self._with_marks(places)
        names = {each.name for each in walk(statement) if isinstance(each, ast.TableName)}
        names -= {each.name for each in _targets_of(statement)}
        return [place for place in places if f"{_MARK}{place}" in names]

    def _with_marks(self, places: Iterable[int]) -> ast.Statement:
        text = self._text
        for place in sorted(places, reverse=True):
            token = self._tokens[place]
            text = f"{text[: token.start]}`{_MARK}{place}`{text[token.end :]}"
        return parse(text, self._flags)

    def _is_concerned(self, relation: object) -> bool:
        return self._rows.hold_on(relation)

    def _relation(self, name: ast.TableName) -> object:
        return self._session.catalog.relation(name.schema or self._database, name.name)

    def _schema_before(self, place: int) -> str | None:
        if place >= 2 and self._tokens[place - 1].key == "." and self._tokens[place - 2].kind in (WORD, QUOTED):
            return str(self._tokens[place - 2].value)
        return None

    # --- reading -------------------------------------------------------------------------------------------------------------

    def _read(self, found: _Found, locking: ast.Locking | None, *, quiet: bool) -> None:
        node = found.node
        if node.index_hints or node.partitions:
            raise unsupported("index hints and PARTITION on a table with row policies, on a cluster")
        commands: tuple[Command, ...] = ("SELECT", "UPDATE") if locking is not None else ("SELECT",)
        query = self._rows.derived(found.relation, commands, node.alias or self._name_at(found.end), locking)
        self._derive(found, query, locking, quiet=quiet)

    def _derive(self, found: _Found, query: ast.Query, locking: ast.Locking | None, *, quiet: bool) -> None:
        """Replace a table name with a derived table."""
        is_merged = quiet and not getattr(query, "order_by", ())  # without a LIMIT, MariaDB ignores the order
        text = deparse_query(query) + ("" if is_merged or getattr(query, "limit", None) is not None else _ALL_ROWS)
        if locking is not None:
            wait = f" WAIT {locking.wait}" if locking.wait.isdigit() else f" {locking.wait}"
            text += " FOR UPDATE" if locking.mode == "UPDATE" else " LOCK IN SHARE MODE"
            text = _with_wait(text, wait.rstrip())
        alias = "" if found.node.alias is not None else f" AS {quote_name(self._name_at(found.end))}"
        self._edits.append(Edit(found.start, found.end, f"({text}){alias}"))

    def _name_at(self, end: int) -> str:
        return next(str(token.value) for token in self._tokens if token.end == end)

    # --- writing -------------------------------------------------------------------------------------------------------------

    def _write(self, statement: ast.Statement, found: dict[int, _Found], *, quiet: bool) -> set[int]:
        """Rewrite the write targets, and return them: they do not become derived tables."""
        if isinstance(statement, (ast.Insert, ast.LoadData)):
            target = found.get(id(statement.table))
            if target is not None:
                self._insert(statement, target)
            return {id(statement.table)}
        if not isinstance(statement, (ast.Update, ast.Delete)):
            return set()
        sources = [found[id(each)] for each in sources_of(statement.source) if id(each) in found]
        if isinstance(statement.source, ast.NamedTable):
            for each in sources:
                self._change(statement, each, quiet=quiet)
        else:
            sources = self._change_joined(statement, sources, quiet=quiet)
        return {id(each.node) for each in sources}

    def _insert(self, statement: ast.Insert | ast.LoadData, target: _Found) -> None:
        table = target.relation
        if not isinstance(table, Table):
            raise unsupported("INSERT into a view of a table with row policies, on a cluster")
        seen = isinstance(statement, ast.Insert) and bool(statement.returning)
        condition = self._rows.on_new_rows(table, "INSERT", seen=seen)
        if condition is None:
            return
        replaces = statement.replace if isinstance(statement, ast.Insert) else statement.duplicates == "REPLACE"
        if replaces or isinstance(statement, ast.Insert) and statement.on_duplicate:
            raise unsupported("REPLACE and ON DUPLICATE KEY UPDATE on a table with row policies, on a cluster")
        if isinstance(statement, ast.Insert) and statement.partitions:
            raise unsupported("INSERT … PARTITION on a table with row policies, on a cluster")
        numbered = {column.name.lower() for column in table.columns if column.auto_increment}
        if not numbered.isdisjoint(_columns_in(condition)):
            raise unsupported("a row policy on AUTO_INCREMENT values of new rows, on a cluster")
        if any(isinstance(each, ast.UserVariable) for each in walk(condition)):  # a view cannot have one
            raise unsupported("INSERT under a row policy that reads a user variable, on a cluster")
        view = RowView(table, deparse(condition))
        self.views.append(view)
        self._edits.append(Edit(target.start, target.end, view.name))

    def _change(self, statement: ast.Update | ast.Delete, target: _Found, *, quiet: bool) -> None:
        table = target.relation
        if not isinstance(table, Table):
            raise unsupported("UPDATE and DELETE through a view of a table with row policies, on a cluster")
        alias = target.node.alias
        place, where = self._place_of_where()
        if isinstance(statement, ast.Update):
            self._check(statement, table, alias, place)
        command: Command = "UPDATE" if isinstance(statement, ast.Update) else "DELETE"
        seen = reads_rows(statement)
        condition = self._rows.on_rows(table, (command, "SELECT") if seen else (command,))
        if condition is not None:
            self._ask(deparse(_named(condition, table, alias, qualified=False)), place, where, quiet=quiet)

    def _ask(self, condition: str, place: int, where: Token | None, *, quiet: bool) -> None:
        """Add the condition before those of WHERE.  `place` is the token at which they end."""
        end = self._tokens[place].start
        if where is None:
            self._edits.append(Edit(end, end, f" WHERE {condition} "))
        elif quiet:
            self._edits += [Edit(where.end, where.end, f" ({condition}) AND ("), Edit(end, end, ") ")]
        else:
            self._edits += [Edit(where.end, where.end, f" CASE WHEN ({condition}) THEN ("), Edit(end, end, ") END ")]

    def _check(self, statement: ast.Update, table: Table, alias: str | None, place: int) -> None:
        """Append an assignment that raises an error for a forbidden new row; being last, it sees the final values."""
        condition = self._rows.on_new_rows(table, "UPDATE", seen=reads_rows(statement))
        if condition is not None:
            self.checked.append((table, _columns_in(condition)))
        if condition is None or not self._may_differ(statement, table, condition):
            return
        last = statement.assignments[-1].column.parts[-1]
        own = quote_name(last) if alias is None else f"{quote_name(alias)}.{quote_name(last)}"
        asked = _columns_in(condition)
        if any(column.generated and column.name.lower() in asked for column in table.columns):
            raise unsupported("UPDATE under a row policy on a generated column, on a cluster")
        if asked & _set_implicitly(table):
            raise unsupported("UPDATE under a row policy on a column with ON UPDATE CURRENT_TIMESTAMP, on a cluster")
        self._appends_check = True
        told = quote_string(CONDITIONS["POLICY_REFUSES_ROW"][2].format(table.schema, table.name))
        check = deparse(_named(condition, table, alias, qualified=False))
        _, where = self._place_of_where()
        end = where.start if where is not None else self._tokens[place].start
        self._edits.append(Edit(end, end, f", {own} = IF(IF({check}, TRUE, {FORBIDDEN}({told})), {own}, {own}) "))

    def _must_update_alone(self, statement: ast.Statement, table: Table) -> None:
        """Refuse an UPDATE that also reads its table: MariaDB runs it as a multi-table UPDATE, whose assignments see the old
        row.
        """
        if sum(each is table for each in self._relations_under(statement, self._database)) > 1:
            raise unsupported(
                "this UPDATE on a cluster (a row policy must check the new rows, so the statement cannot also "
                "read the updated table)"
            )

    def _relations_under(self, tree: object, schema: str) -> Iterator[object]:
        for name in walk(tree):
            if isinstance(name, ast.TableName):
                relation = self._session.catalog.relation(name.schema or schema, name.name)
                yield relation
                if isinstance(relation, View):
                    yield from self._relations_under(parse(relation.text), relation.schema)

    def _may_differ(self, statement: ast.Update, table: Table, condition: ast.Expr) -> bool:
        """Return whether the assignments may turn an allowed row into a forbidden one."""
        set_ = {assignment.column.parts[-1].lower() for assignment in statement.assignments}
        generated = {column.name.lower() for column in table.columns if column.generated}
        if not _columns_in(condition).isdisjoint(set_ | generated | _set_implicitly(table)):
            return True
        return self._rows.on_rows(table, ("UPDATE",)) != self._rows.on_new_rows(table, "UPDATE", seen=False)

    def _change_joined(self, statement: ast.Update | ast.Delete, sources: list[_Found], *, quiet: bool) -> list[_Found]:
        """Rewrite a multi-table UPDATE or DELETE, and return its targets; the other tables are read as usual."""
        targets = [each for each in sources if self._is_written(statement, each)]
        if targets and (not quiet or any(isinstance(each, ast.Join) and each.kind != "INNER" for each in walk(statement.source))):
            raise unsupported("this UPDATE or DELETE of several tables with row policies, on a cluster")
        conditions = []
        for each in targets:
            table = each.relation
            if not isinstance(table, Table):
                raise unsupported("UPDATE and DELETE through a view of a table with row policies, on a cluster")
            if isinstance(statement, ast.Update):
                asked = self._rows.on_new_rows(table, "UPDATE", seen=True)
                if asked is not None:
                    self.checked.append((table, _columns_in(asked)))
                if asked is not None and self._may_differ(statement, table, asked):
                    raise unsupported("a multi-table UPDATE that sets a column used by a row policy, on a cluster")
            command: Command = "UPDATE" if isinstance(statement, ast.Update) else "DELETE"
            condition = self._rows.on_rows(table, (command, "SELECT"))
            if condition is not None:
                alias = each.node.alias or self._name_at(each.end)
                conditions.append(f"({deparse(_named(condition, table, alias, qualified=True))})")
        if conditions:
            self._ask(" AND ".join(conditions), *self._place_of_where(), quiet=True)
        return targets

    def _is_written(self, statement: ast.Update | ast.Delete, found: _Found) -> bool:
        alias = found.node.alias or self._name_at(found.end)
        if isinstance(statement, ast.Delete):
            targets = statement.targets
            return alias in [each.name for each in targets] or found.relation in [self._relation(each) for each in targets]
        columns = {column.name.lower() for column in getattr(found.relation, "columns", ())}
        return any(
            each.column.parts[-2] in (alias, self._name_at(found.end)) if len(each.column.parts) > 1
            else each.column.parts[0].lower() in columns
            for each in statement.assignments
        )  # fmt: skip

    def _place_of_where(self) -> tuple[int, Token | None]:
        """Return the position where the conditions of an UPDATE or DELETE end, and its WHERE token."""
        depth, where = 0, None
        for place, token in enumerate(self._tokens):
            depth += (token.key == "(") - (token.key == ")")
            if depth == 0 and token.key == "WHERE":
                where = token
            elif token.kind == END or depth == 0 and token.key in _AFTER_WHERE:
                return place, where
        raise AssertionError("the statement has no end token")


def _with_wait(query: str, wait: str) -> str:
    """Add NOWAIT, SKIP LOCKED or WAIT to each locking clause of a deparsed query."""
    for first, second in reversed(list(pairwise(tokenize(query)))):
        if (first.key, second.key) in (("FOR", "UPDATE"), ("SHARE", "MODE")):
            query = query[: second.end] + wait + query[second.end :]
    return query


def _must_not_search(statement: ast.Statement, found: list[_Found]) -> None:
    """Refuse MATCH on a table that becomes a derived table, which has no full-text index."""
    columns = {each.name.lower() for table in found for each in getattr(table.relation, "columns", ())}
    for select in walk(statement):
        if isinstance(select, ast.Select) and any(each.table.name.startswith(_MARK) for each in sources_of(select.source)):
            for match in walk(select):
                if isinstance(match, ast.Match) and any(name.parts[-1].lower() in columns for name in match.columns):
                    raise unsupported("MATCH … AGAINST on a table with row policies, on a cluster")


def sources_of(source: object) -> Iterator[ast.NamedTable]:
    """Return the tables in FROM itself, excluding subqueries."""
    return (each for each in walk(source, without=(ast.Query,)) if isinstance(each, ast.NamedTable))


def locking_of(statement: ast.Statement) -> dict[int, ast.Locking | None]:
    """Return the locking clause for each table that a SELECT reads, by the id of its node."""
    selects = [each for each in walk(statement) if isinstance(each, ast.Select)]
    return {id(table): select.locking for select in selects for table in sources_of(select.source)}


def _targets_of(statement: ast.Statement) -> list[ast.TableName]:
    return [name for each in walk(statement) if isinstance(each, ast.Delete) for name in each.targets]


def _set_implicitly(table: Table) -> set[str]:
    return {column.name.lower() for column in table.columns if column.on_update_now}


def _columns_in(condition: ast.Expr) -> set[str]:
    return {each.parts[-1].lower() for each in walk(condition) if isinstance(each, ast.Name)}


def _named(condition: ast.Expr, table: Table, alias: str | None, *, qualified: bool) -> ast.Expr:
    """Return the condition for the table under this alias.  `qualified` means that other tables may have the same column
    names.
    """
    if alias is None:
        return condition
    if alias != table.name and {alias.lower(), table.name.lower()} & {*exposed_names(condition)}:
        raise unsupported(f"the alias {alias} for a table whose row policy reads a table of that name, on a cluster")

    def change(node: object) -> object:
        if isinstance(node, ast.Name) and len(node.parts) > 1 and node.parts[-2] == table.name:
            return replace(node, parts=(alias, node.parts[-1]))
        return node

    def own(node: object) -> object:
        return replace(node, parts=(alias, *node.parts)) if isinstance(node, ast.Name) and len(node.parts) == 1 else node

    found = rebuilt(condition, change)
    if qualified:
        found = rebuilt(found, own, without=(ast.Query,))
    assert isinstance(found, ast.Expr)
    return found
