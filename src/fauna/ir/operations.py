"""The operations of typed expressions: what an engine is asked to compute.

An operation holds the meaning and its constants; the operands are passed separately, in order.  Each engine's `Dialect`
translates operations into its own SQL.
"""

from __future__ import annotations

from typing import ClassVar, Final, Literal

from fauna.nodes import immutable
from fauna.sqltypes import Stored


@immutable
class Operation:
    """The base class of operations.  converts: it may raise a warning or error, which matters only if a row gets the value."""

    converts: ClassVar[bool] = False


@immutable
class Same(Operation):
    """The identity operation: only the type changes."""


SAME: Final = Same()


@immutable
class Named(Operation):
    """A column of an enclosing query, by its name there; it has no operands."""

    column: str


@immutable
class Native(Operation):
    """A MySQL function that the engine computes natively with identical results. `of_time` means that its argument is a TIME."""

    name: str
    of_time: bool = False


@immutable
class CallbackFunction(Operation):
    """A function that FaunaDB registers on every connection: see `sql/functions` and `sql/runtime/operator_callbacks`.

    first, last   constant arguments before and after the operands
    """

    name: str
    last: tuple[str | int, ...] = ()
    first: tuple[str | int, ...] = ()


@immutable
class Case(Operation):
    """CASE.  Operands: the conditions, a value for each, and the ELSE value if there is one.

    is_barrier  the engine must test the condition on each row, whatever the other terms of WHERE imply about it
    """

    is_barrier: bool = False


@immutable
class Position(Operation):
    """INTERVAL(): the number of tests after the first operand that fail before one holds, or -1 if that operand is NULL."""


@immutable
class GreatestOrLeast(Operation):
    """GREATEST and LEAST; the first of equal operands wins.  dates: they are DATEs, but constants may have a time."""

    greatest: bool
    collation: str = ""
    dates: bool = False


# ── arithmetic ───────────────────────────────────────────────────────────────────────────────────────────────────

Numbers = Literal["FITTING", "INTEGER", "SIGNED", "UNSIGNED", "BITS", "NARROW", "WIDE", "WIDE UNSIGNED", "REAL"]
"""The representation of numbers, and the handling of overflow.

    FITTING        64 bits, and every result fits
    INTEGER        signed 64 bits; error 1690 on overflow
    SIGNED         one operand is unsigned, the result is signed; 1690
    UNSIGNED       at least one operand is unsigned; 1690
    BITS           a 64-bit pattern
    NARROW         DECIMALs in 64 bits; on overflow the statement is rerun with wide ones
    WIDE           DECIMALs in 28 bytes; 1690
    WIDE UNSIGNED  like WIDE, with an unsigned operand and result
    REAL           binary64; 1690
"""


@immutable
class Arithmetic(Operation):
    """An arithmetic or bit operation.

    operator  + - * / DIV %, and NEG and ABS of one operand; for BITS | & ^ << >> ~
    shown     the expression's text in error 1690
    """

    operator: str
    numbers: Numbers
    shown: str = ""

    @property
    def names_itself(self) -> bool:
        """Return whether it may raise error 1690 and still lacks the expression text for it."""
        if self.shown or self.numbers in _NEVER_REFUSED or self.operator == "%":
            return False
        return self.operator != "ABS" or self.numbers != "WIDE"


_NEVER_REFUSED: Final = frozenset({"FITTING", "NARROW", "BITS"})


@immutable
class Quotient(Operation):
    """An exact division.

    dividend, divisor, scale   the scales of the operands and of the result
    """

    dividend: int
    divisor: int
    scale: int
    wide: bool


@immutable
class WideProduct(Operation):
    """A product whose scale exceeds DECIMAL's maximum and is reduced to `scale`."""

    digits: int
    scale: int


@immutable
class Rounded(Operation):
    """ROUND or TRUNCATE of a DECIMAL to `digits` decimals; if None, the second operand gives them."""

    at: int
    scale: int
    digits: int | None
    cut: bool
    wide: bool


@immutable
class NumberAfter(Operation):
    """A BIGINT UNSIGNED moved up or down by the number of steps in the second operand."""

    step: int
    up: bool


@immutable
class LimitPlusOffset(Operation):
    """The sum of LIMIT and OFFSET; unlimited if it exceeds 64 bits."""


# ── conversions ──────────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class Converted(Operation):
    """A conversion by MySQL's rules.  rule: see `sql.convert.specs`."""

    converts: ClassVar[bool] = True
    rule: str


@immutable
class Cast(Operation):
    """A cast to another storage class, which the engine performs exactly as MySQL does."""

    to: Literal["REAL", "TEXT", "BLOB"]


@immutable
class Rescaled(Operation):
    """A change of an exact number's scale from `at` to `scale`.  numbers: FITTING, NARROW or WIDE."""

    at: int
    scale: int
    numbers: Numbers


@immutable
class RescaledUnsigned(Operation):
    """A wide `Rescaled` of a BIGINT UNSIGNED.  rule: its conversion to DECIMAL."""

    converts: ClassVar[bool] = True
    at: int
    scale: int
    rule: str


@immutable
class Real(Operation):
    """The conversion of a narrow DECIMAL of this scale to binary64.  is_long: it may have more digits than a double holds."""

    scale: int
    is_long: bool = False


@immutable
class Followed(Operation):
    """A text with a constant suffix appended."""

    text: str


@immutable
class Joined(Operation):
    """String concatenation.  in_bytes: the operands are byte strings."""

    in_bytes: bool = False


@immutable
class Collated(Operation):
    collation: str


@immutable
class NeverNull(Operation):
    """A NOT NULL check: NULL, or a missing operand, becomes `instead` with a warning, or raises error 1048."""

    converts: ClassVar[bool] = True
    column: str
    instead: Stored


@immutable
class TimeOf(Operation):
    """Microseconds since 1970 as the TIMESTAMP(6) that MariaDB shows, capped at the largest TIMESTAMP."""


@immutable
class Generated(Operation):
    """The conversion of a generated column's expression.  rule: as in `Converted`; "" if none is needed."""

    rule: str = ""


# ── tests ────────────────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class Comparison(Operation):
    """A comparison.

    operator   = <=> <> < <= > >=
    collation  for texts; "" compares stored values, or uses a column's own collation
    """

    operator: str
    collation: str = ""


PLAIN: Final = {operator: Comparison(operator) for operator in ("=", "<=>", "<>", "<", "<=", ">", ">=")}
EQUAL: Final = PLAIN["="]


@immutable
class Between(Operation):
    collation: str = ""
    negated: bool = False


@immutable
class Among(Operation):
    """IN with a list.  collations: one for each leading operand, which is looked up among the others."""

    collations: tuple[str, ...] = ("",)
    negated: bool = False


AMONG: Final = Among()


@immutable
class Like(Operation):
    """LIKE; an optional third operand is the escape character.  escaped: if false, not even the backslash escapes."""

    collation: str
    escaped: bool = True
    negated: bool = False


@immutable
class Logic(Operation):
    """AND and OR of any number of operands, XOR, NOT."""

    operator: str


AND: Final = Logic("AND")
OR: Final = Logic("OR")
NOT: Final = Logic("NOT")


@immutable
class ShortCircuit(Operation):
    """AND or OR with short-circuit evaluation from the left."""

    operator: str


@immutable
class Is(Operation):
    """An IS test.  what: NULL, TRUE or FALSE."""

    what: str
    negated: bool = False


@immutable
class NotZero(Operation):
    """The truth value of a number.  wide: the operand is a 28-byte DECIMAL."""

    wide: bool = False


@immutable
class WithTiesTest(Operation):
    """WITH TIES: whether a row stays.  Operands: LIMIT, OFFSET, the row's rank and its number."""


@immutable
class Free(Operation):
    """The SKIP LOCKED test, which is true if the row of `table` with this rowid can be locked."""

    table: str


# ── subqueries ───────────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class OneValue(Operation):
    """The value of a subquery that cannot return a second row."""


@immutable
class OnlyValue(Operation):
    """The value of a subquery, or error 1242 if it returns a second row.  column: its name in the subquery."""

    column: str


@immutable
class Exists(Operation):
    """EXISTS (subquery)."""


@immutable
class InSubquery(Operation):
    """IN (subquery).

    among   as for a list
    alias   the subquery's alias, if the trailing operands are computed from its columns; "" compares the columns directly
    """

    among: Among
    alias: str = ""


@immutable
class AnyRow(Operation):
    """A quantified comparison such as = ANY: true if the operand holds for some row of the subquery named `alias`."""

    alias: str


# ── window functions ─────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class Window(Operation):
    """A function that exists only with OVER, by MySQL's name."""

    name: str


# ── aggregates ───────────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class Count(Operation):
    """COUNT of all rows, of one operand, or of distinct operand tuples. `collations` are those of the text operands."""

    distinct: bool = False
    collations: tuple[str, ...] = ()


@immutable
class SumOfCounts(Operation):
    """The sum of partial COUNTs, which is 0 if there are none."""


@immutable
class Sum(Operation):
    numbers: Numbers
    distinct: bool = False


@immutable
class Average(Operation):
    """AVG.  numbers: the representation of the sum.  quotient: the division by the count; None for REAL.  of_parts: the
    operands are partial sums and counts; otherwise the first operand is summed and the last one counted.
    """

    numbers: Numbers
    quotient: Quotient | None = None
    distinct: bool = False
    of_parts: bool = False


@immutable
class Extreme(Operation):
    """MIN and MAX."""

    greatest: bool
    collation: str = ""


@immutable
class LibraryAggregate(Operation):
    """A FaunaDB aggregate function, by name, with constant arguments after its operands."""

    name: str
    constants: tuple[str | int, ...] = ()
    distinct: bool = False


@immutable
class GroupConcat(Operation):
    """GROUP_CONCAT of the operands one after another.

    collation    by which DISTINCT tells texts apart; None: it tells bytes apart
    limited      the last two operands say how many rows are joined, and from which on
    instants     so many operands before those are not joined: DISTINCT compares them too
    """

    separator: str | bytes
    distinct: bool = False
    collation: str | None = None
    limited: bool = False
    instants: int = 0


@immutable
class Near(Operation):
    """A spatial index test: whether the bounding boxes of a geometry and a row intersect.  Operands: the geometry, the rowid."""

    index: str


@immutable
class FullTextRelevance(Operation):
    """A row's full-text relevance.  Operands: the search string, the rowid, the table's word counts, and the row's texts.

    Without word counts, those of the index apply.  Without either, word rarity does not count.

    index   the engine's name of the index; "" if there is none where the row is
    words   the tokenizer rules, see `sql.fulltext.words.Rules`
    mode    NATURAL or BOOLEAN
    tests   return only whether the row matches.  That needs no word counts, so their operand is kept in `unused_counts`
    counts  return word counts: those of the whole index, or without one those of the row
    """

    index: str
    words: str
    mode: str
    tests: bool = False
    counts: bool = False
    unused_counts: object = None


MAY_MEET: Final = "may_meet"
MAY_HAVE_WORDS: Final = "may_have_words"
"""The functions of `sql.bind.queries.candidates`.  Operands: a column, and what is searched for."""
SUM_OF_WORD_COUNTS: Final = LibraryAggregate("FT_COUNTS")
"""The aggregate over the `FullTextRelevance.counts` of disjoint rows."""
WORD_COUNTS: Final = "WORD COUNTS"
"""The name of the aggregate that gives a table's word counts."""
