"""The SQL parser: MariaDB 10.11's grammar by recursive descent.

`parse(text)` returns one statement as `parser.ast` nodes, or raises the error that MariaDB would: 1064 with the same "near"
text, 1065 for an empty statement, or 1235 for grammar that is recognized but not supported.  The parser does not resolve
names or types, or check that anything exists.

Invariants
- Recursion is bounded: parentheses, subqueries and prefix operators nest at most `core.DEPTH_MAX` deep, operator chains are
  read in loops, and long AND/OR chains become shallow trees.  Nothing is parsed twice.
- A Literal's `index` is its number from the lexer, so the literals extracted by `parser.normalize` match the tree.
- Every number and string that is *not* an indexed Literal in the tree (a type's length, adjacent strings, DATE '…') is listed
  in `Parsed.structural`.  Texts may share a plan only if they agree on those.

Reading order: statements → query → expressions → functions.  `core` is the token stream under all of them, and `names`
decides what may be a name.

Known limits
- The parser is more lenient than MariaDB.  It accepts MySQL 8's `a -> '$.x'`, `DELETE FROM t alias`, `INSERT … AS new` and
  `FOR SHARE`, as well as `COUNT (*)` with a space, options of SHOW PROFILE and FLUSH in any order, and LAG with three
  arguments.
- SELECT … INTO OUTFILE, SELECT … PROCEDURE, and WEIGHT_STRING with levels or flags are error 1235.
- A tree does not keep how a float or a hex literal was written: `deparse` writes 1.0e3 as 1e3 and x'41' as 0x41.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import IntFlag
from functools import partial
from typing import Final

from fauna.errors import error
from fauna.nodes import immutable
from fauna.parser import lexer
from fauna.parser.ast import Expr, RowType, Statement, TypeName
from fauna.parser.core import OR, Stream
from fauna.parser.expressions import operation
from fauna.parser.query import nested_query
from fauna.parser.statements import statement
from fauna.parser.types import type_name


class ParseMode(IntFlag):
    """The flags of sql_mode that change how text is read."""

    NONE = 0
    ANSI_QUOTES = lexer.ANSI_QUOTES
    PIPES_AS_CONCAT = lexer.PIPES_AS_CONCAT
    NO_BACKSLASH_ESCAPES = lexer.NO_BACKSLASH_ESCAPES
    HIGH_NOT_PRECEDENCE = lexer.HIGH_NOT_PRECEDENCE
    IGNORE_SPACE = lexer.IGNORE_SPACE
    REAL_AS_FLOAT = lexer.REAL_AS_FLOAT


_FLAGS: Final = {
    "ANSI_QUOTES": ParseMode.ANSI_QUOTES,
    "PIPES_AS_CONCAT": ParseMode.PIPES_AS_CONCAT,
    "NO_BACKSLASH_ESCAPES": ParseMode.NO_BACKSLASH_ESCAPES,
    "HIGH_NOT_PRECEDENCE": ParseMode.HIGH_NOT_PRECEDENCE,
    "IGNORE_SPACE": ParseMode.IGNORE_SPACE,
    "REAL_AS_FLOAT": ParseMode.REAL_AS_FLOAT,
}


def parse_flags_of(sql_mode: str) -> int:
    """Return the parser's flags under that sql_mode."""
    flags = 0
    for mode in sql_mode.split(","):
        flags |= _FLAGS.get(mode, 0)
    return flags


@immutable
class Parsed:
    """A parsed statement, with the facts that the plan cache needs.

    statement     the syntax tree
    literals      the number of extractable literals in the text
    markers       the number of `?` markers
    structural    the indexes of the literals that determine the tree's structure and have no slot in it
    naming        the indexes of the literals that are part of a column's name, as in SELECT a + 1; a plan with named result
                  columns may be shared only between texts that also agree on those
    naming_spans  the sorted offsets of the select items that are named by their text
    computes_columns  a select list has a literal, or there is a VALUES query
    """

    statement: Statement
    literals: int
    markers: int
    structural: tuple[int, ...]
    naming: tuple[int, ...]
    naming_spans: tuple[tuple[int, int], ...]
    computes_columns: bool


def parse(text: str, mode: int = 0, *, markers: bool = True) -> Statement:
    """Parse exactly one statement, optionally ended by a semicolon.  `markers` says whether `?` is allowed."""
    return parse_full(text, mode, markers=markers).statement


def parse_full(text: str, mode: int = 0, *, markers: bool = True) -> Parsed:
    """Parse a statement, and also return the facts about its literals.  `markers` says whether `?` is allowed."""
    p = Stream(text, int(mode), nested_query, operation, statement)
    p.markers_allowed = markers
    found = _read(p, statement)
    while p.accept(";"):
        pass
    if p.token.kind != lexer.END:
        p.fail()
    literals = len([token for token in p.tokens if token.literal_index is not None])
    structural = tuple([index for index in range(literals) if index not in p.used_literals])
    naming = tuple(sorted(p.naming_literals)), tuple(sorted(p.naming_spans))
    return Parsed(found, literals, p.markers, structural, *naming, p.computes_columns)


def _read[T](p: Stream, rule: Callable[[Stream], T]) -> T:
    """Apply a grammar rule.  A program that embeds the database may have less stack than `core.DEPTH_MAX` needs."""
    try:
        return rule(p)
    except RecursionError:
        raise error("STACK_OVERRUN_NEED_MORE", p.depth) from None


def parse_body(text: str, mode: int = 0) -> Statement:
    """Parse the body of a routine, a trigger or an event from its text in the catalog."""
    from fauna.parser import routine_bodies

    p = Stream(text, int(mode), nested_query, operation, statement)
    p.markers_allowed = False
    found = _read(p, routine_bodies.body)
    if p.token.kind != lexer.END:
        p.fail()
    return found


def parse_type(text: str) -> TypeName:
    """Parse the type of a column or a variable."""
    p = Stream(text, 0, nested_query, operation, statement)
    found = _read(p, type_name)
    if p.token.kind != lexer.END:
        p.fail()
    return found


def parse_row_type(text: str, mode: int) -> RowType:
    """Parse the ROW type of a parameter from its text in the catalog."""
    from fauna.parser import routine_bodies

    return _read(Stream(text, int(mode), nested_query, operation, statement), routine_bodies.row_type)


def parse_expression(text: str, mode: int = 0) -> Expr:
    """Parse a standalone expression: a CHECK, a default or a generated column from the catalog."""
    p = Stream(text, int(mode), nested_query, operation, statement)
    found = _read(p, partial(operation, floor=OR))
    if p.token.kind != lexer.END:
        p.fail()
    return found
