"""Security barriers around views that show a part of a table with row policies.

The policies do not hold for such a view's definer, so the view's own conditions hide the other rows.  MariaDB merges a view into
the statement and evaluates conditions in any order.  Unless all of them are leakproof, the view is read through a derived table
with a LIMIT, which is neither merged nor has conditions pushed into it.
"""

from __future__ import annotations

from fauna.catalog.schema import Table, View
from fauna.parser import ast, parse
from fauna.parser.trees import walk
from fauna.router.classify import innermost
from fauna.router.rewrite.leakproof import Kinds, is_leakproof
from fauna.router.rewrite.row_security import SecuredText, locking_of, sources_of
from fauna.session.session import Session


def reads_guarded_view(session: Session, statement: ast.Statement) -> bool:
    """Tell whether a statement of the session may need a barrier."""
    if session.security.granted_privileges is None or not session.catalog.is_secured:
        return False
    return any(_is_guarded(session, each) for each in _relations(session, statement, _schema_of(session, statement)))


def _schema_of(session: Session, statement: ast.Statement) -> str:
    statement = innermost(statement)
    own = statement.procedure.schema if isinstance(statement, ast.CreateProcedure) else None
    return own or session.database or ""


def _relations(session: Session, tree: object, schema: str) -> list[object]:
    names = [each.table for each in walk(tree) if isinstance(each, ast.NamedTable)]
    return [session.catalog.relation(name.schema or schema, name.name) for name in names]


def _is_guarded(session: Session, relation: object) -> bool:
    if not isinstance(relation, View):
        return False
    return any(
        each.row_security.enabled if isinstance(each, Table) else each is not relation and _is_guarded(session, each)
        for each in _relations(session, parse(relation.text), relation.schema)
    )


class BarrierText(SecuredText):
    """The text of a statement, a view or a routine with a barrier around each such view that a SELECT reads."""

    def written(self) -> str:
        session = self._session
        statement = parse(self._text, self._flags)
        if not reads_guarded_view(session, statement):
            return self._text
        self._database = _schema_of(session, statement)
        if is_leakproof(statement, Kinds(_relations(session, statement, self._database), views=True)):
            return self._text
        marked, found = self._marked()
        read = {id(each) for select in walk(marked) if isinstance(select, ast.Select) for each in sources_of(select.source)}
        locking = locking_of(marked)
        for each in found:
            if id(each.node) in read and isinstance(each.relation, View):
                source = ast.NamedTable(ast.TableName(each.relation.name, each.relation.schema))
                query = ast.Select((ast.SelectItem(ast.Star(), None, "*"),), source)
                self._derive(each, query, locking.get(id(each.node)), quiet=False)
        return self._edited()

    def _is_concerned(self, relation: object) -> bool:
        return _is_guarded(self._session, relation)
