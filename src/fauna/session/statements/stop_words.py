"""Tokenizer rules for a new FULLTEXT index, from the session's variables and the stop word table that they name.

The table is read when the index is created.  The index stores the words, so that all its rows are tokenized alike.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from fauna.catalog.schema import Table
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.plan.query import QueryPlan
from fauna.session import reading
from fauna.session.binding import bind_context, planned
from fauna.session.privileges.check import must_hold_all
from fauna.sql.bind.context import SlotTypes
from fauna.sql.fulltext.words import Rules
from fauna.sqltypes import Kind

if TYPE_CHECKING:
    from fauna.session.state import State

_OF_SESSION: Final = "innodb_ft_user_stopword_table"
_OF_SERVER: Final = "innodb_ft_server_stopword_table"
TABLE_VARIABLES: Final = (_OF_SESSION, _OF_SERVER)
STOP_WORDS_MAX: Final = 10_000


def check_table(session: State, variable: str, value: object) -> None:
    """Raise error 1231 unless the value is NULL or the 'database/table' of a stop word table.  The session must be able to
    read it.
    """
    if value is None:
        return
    table = _table(session, value)
    if table is None:
        raise error("WRONG_VALUE_FOR_VAR", variable, value)
    must_hold_all(session, _plan(session, table).requirements)


def rules_of_new_keys(session: State) -> Rules:
    """Return the tokenizer rules for new indexes.  As in InnoDB, a missing stop word table is ignored."""
    get = session.variables.get
    rules = Rules(
        "", int(get("ngram_token_size")), int(get("innodb_ft_min_token_size")), int(get("innodb_ft_max_token_size")),
        bool(get("innodb_ft_enable_stopword")),
    )  # fmt: skip
    for variable in TABLE_VARIABLES if rules.stops else ():
        table = _table(session, get(variable))
        if table is not None:
            plan = _plan(session, table)
            if get(variable) != session.instance.variables.get(variable):  # the global setting needs no privilege
                must_hold_all(session, plan.requirements)
            return rules.stopping(_words(session, plan))
    return rules


def _table(session: State, value: object) -> Table | None:
    schema, _, name = str(value or "").partition("/")
    table = session.storage.catalog.relation(schema, name)
    if not isinstance(table, Table):
        return None
    first = table.columns[0]
    return table if first.name == "value" and first.sql_type.kind is Kind.VARCHAR and not first.secret else None


def _plan(session: State, table: Table) -> QueryPlan:
    item = ast.SelectItem(ast.Name(("value",)), None, "value")
    limit = ast.Limit(ast.Literal(ast.LiteralKind.INTEGER, STOP_WORDS_MAX + 1))
    query = ast.Select((item,), ast.NamedTable(ast.TableName(table.name, table.schema)), limit=limit)
    plan = planned(session, bind_context(session, SlotTypes()), ast.QueryStatement(query), lambda session, requirements: None)
    assert isinstance(plan, QueryPlan)
    return plan


def _words(session: State, plan: QueryPlan) -> list[str]:
    transaction = session.transactions.for_reading()
    rows = list(reading.read(session, transaction, plan.statement, plan.distribution, ()))
    if len(rows) > STOP_WORDS_MAX:
        raise unsupported(f"more than {STOP_WORDS_MAX} stop words")
    return [str(word) for (word,) in rows if word]
