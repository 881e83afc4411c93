"""What an engine is asked to compute: the operations of a typed expression.

An operation says what is meant, and with which constants; its operands are handed over apart from it, in order.  How an engine
writes it in its own SQL is a line of that engine's table: see `engines/sqlite/compile`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar, Final, Literal

from fauna.sqltypes import Stored


@dataclass(frozen=True, slots=True)
class Operation:
    """Any of those below.  converts: it may have something to say of a value, which matters only where a row gets it."""

    converts: ClassVar[bool] = False


@dataclass(frozen=True, slots=True)
class Same(Operation):
    """The operand as it is: what is different is its type."""


SAME: Final = Same()


@dataclass(frozen=True, slots=True)
class Named(Operation):
    """A column that a query around gives, by its name there; it has no operands."""

    column: str


@dataclass(frozen=True, slots=True)
class Native(Operation):
    """A function of MySQL's that the engine computes itself, exactly as MySQL does.  of_time: over a TIME."""

    name: str
    of_time: bool = False


@dataclass(frozen=True, slots=True)
class Ours(Operation):
    """A function that every connection of an engine is given, for what no engine has: see `sql/functions`
    and `sql/runtime/operator_callbacks`.

    first, last   constants before and behind the operands
    """

    name: str
    last: tuple[str | int, ...] = ()
    first: tuple[str | int, ...] = ()


@dataclass(frozen=True, slots=True)
class Case(Operation):
    """Conditions, then a value for each, then that of ELSE, if there is one."""


@dataclass(frozen=True, slots=True)
class Position(Operation):
    """INTERVAL(): how many of the tests behind the first operand fail before one holds; -1 where that operand is NULL."""


@dataclass(frozen=True, slots=True)
class Outermost(Operation):
    """GREATEST and LEAST: of operands that are equal, the first.  dates: they are DATEs, of which constants may have a time."""

    greatest: bool
    collation: str = ""
    dates: bool = False


# ── arithmetic ───────────────────────────────────────────────────────────────────────────────────────────────────

Numbers = Literal["FITTING", "INTEGER", "SIGNED", "UNSIGNED", "BITS", "NARROW", "WIDE", "WIDE UNSIGNED", "REAL"]
"""How numbers are held, and what is done about a result that is out of their range.

    FITTING     64 bits, and so has every result
    INTEGER     64 bits with a sign; error 1690 for a result that does not fit
    SIGNED      one of them has no sign, the result has one; 1690
    UNSIGNED    at least one of them has no sign; 1690
    BITS        64 bits that are no number
    NARROW      DECIMALs in 64 bits; the statement is computed again with wide ones when a result does not fit
    WIDE        DECIMALs in 28 bytes; 1690
    WIDE UNSIGNED  the same, of which one has no sign; the result has none
    REAL        binary64; 1690
"""


@dataclass(frozen=True, slots=True)
class Arithmetic(Operation):
    """operator  + - * / DIV %, and NEG and ABS of one operand; for BITS | & ^ << >> ~
    shown     the expression in error 1690's words"""

    operator: str
    numbers: Numbers
    shown: str = ""

    @property
    def names_itself(self) -> bool:
        """Whether there may be an error 1690 that has still to be told which expression it is about."""
        if self.shown or self.numbers in _NEVER_REFUSED or self.operator == "%":
            return False
        return self.operator != "ABS" or self.numbers != "WIDE"


_NEVER_REFUSED: Final = frozenset({"FITTING", "NARROW", "BITS"})


@dataclass(frozen=True, slots=True)
class Quotient(Operation):
    """An exact division.

    dividend, divisor, scale   digits behind the point: of the operands, and of what comes out
    """

    dividend: int
    divisor: int
    scale: int
    wide: bool


@dataclass(frozen=True, slots=True)
class WideProduct(Operation):
    """A product that has more digits behind the point than a DECIMAL, of which it keeps `scale`."""

    digits: int
    scale: int


@dataclass(frozen=True, slots=True)
class Rounded(Operation):
    """A DECIMAL with so many digits behind the point, ROUND or TRUNCATEd to `digits` of them; None: the second operand says."""

    at: int
    scale: int
    digits: int | None
    cut: bool
    wide: bool


@dataclass(frozen=True, slots=True)
class NumberAfter(Operation):
    """A BIGINT UNSIGNED, and so many steps up or down from there; the second operand says how many."""

    step: int
    up: bool


@dataclass(frozen=True, slots=True)
class RowsOfAll(Operation):
    """LIMIT and OFFSET together: how many rows come into question; all, when that is more than 64 bits hold."""


# ── conversions ──────────────────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True, slots=True)
class Converted(Operation):
    """By MySQL's rules; rule: see `sql.convert.specs`."""

    converts: ClassVar[bool] = True
    rule: str


@dataclass(frozen=True, slots=True)
class Cast(Operation):
    """To another class of values, which the engine does exactly as MySQL."""

    to: Literal["REAL", "TEXT", "BLOB"]


@dataclass(frozen=True, slots=True)
class Rescaled(Operation):
    """An exact number with `scale` digits behind the point in place of `at`.  numbers: FITTING, NARROW or WIDE."""

    at: int
    scale: int
    numbers: Numbers


@dataclass(frozen=True, slots=True)
class RescaledUnsigned(Operation):
    """The same, wide, of a BIGINT UNSIGNED; rule: what makes that a DECIMAL."""

    converts: ClassVar[bool] = True
    at: int
    scale: int
    rule: str


@dataclass(frozen=True, slots=True)
class Real(Operation):
    """A narrow DECIMAL with so many digits behind the point, in binary64."""

    scale: int


@dataclass(frozen=True, slots=True)
class Followed(Operation):
    """A text, and then this."""

    text: str


@dataclass(frozen=True, slots=True)
class Joined(Operation):
    """Texts one after another; in_bytes: of bytes."""

    in_bytes: bool = False


@dataclass(frozen=True, slots=True)
class Collated(Operation):
    collation: str


@dataclass(frozen=True, slots=True)
class NeverNull(Operation):
    """The operand, if there is one, and in place of NULL what the column has instead, with a warning; or error 1048."""

    converts: ClassVar[bool] = True
    column: str
    instead: Stored


@dataclass(frozen=True, slots=True)
class TimeOf(Operation):
    """Microseconds since 1970 as the TIMESTAMP(6) that MariaDB shows: beyond the last one there is, as that."""


@dataclass(frozen=True, slots=True)
class Generated(Operation):
    """What a generated column makes of its expression.  rule: as of `Converted`; "": it fits as it is."""

    rule: str = ""


# ── tests ────────────────────────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True, slots=True)
class Comparison(Operation):
    """operator   = <=> <> < <= > >=
    collation  of texts; "": the values as they are stored, or the one that a column has"""

    operator: str
    collation: str = ""


PLAIN: Final = {operator: Comparison(operator) for operator in ("=", "<=>", "<>", "<", "<=", ">", ">=")}
EQUAL: Final = PLAIN["="]


@dataclass(frozen=True, slots=True)
class Between(Operation):
    collation: str = ""
    negated: bool = False


@dataclass(frozen=True, slots=True)
class Among(Operation):
    """IN.  collations: one for each of the first operands, which are looked for among the others."""

    collations: tuple[str, ...] = ("",)
    negated: bool = False


AMONG: Final = Among()


@dataclass(frozen=True, slots=True)
class Like(Operation):
    """The third operand is the escape character, if there is one.  escaped: whether there is any; else not even the backslash."""

    collation: str
    escaped: bool = True
    negated: bool = False


@dataclass(frozen=True, slots=True)
class Logic(Operation):
    """AND and OR of any number of operands, XOR, NOT."""

    operator: str


AND: Final = Logic("AND")
OR: Final = Logic("OR")
NOT: Final = Logic("NOT")


@dataclass(frozen=True, slots=True)
class InTurn(Operation):
    """AND or OR whose operands are computed from the left, and only until one decides."""

    operator: str


@dataclass(frozen=True, slots=True)
class Is(Operation):
    """what: NULL, TRUE, FALSE."""

    what: str
    negated: bool = False


@dataclass(frozen=True, slots=True)
class NotZero(Operation):
    """A number's truth.  wide: of a DECIMAL in 28 bytes."""

    wide: bool = False


@dataclass(frozen=True, slots=True)
class Tied(Operation):
    """WITH TIES: whether a row stays.  Operands: LIMIT, OFFSET, the row's rank and its number."""


@dataclass(frozen=True, slots=True)
class Free(Operation):
    """SKIP LOCKED: whether the row of `table` with this number may be taken."""

    table: str


# ── subqueries ───────────────────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True, slots=True)
class OneValue(Operation):
    """A subquery's only value, of one that gives no second row."""


@dataclass(frozen=True, slots=True)
class OnlyValue(Operation):
    """The same, or error 1242 when there is a second row; column: its name in the subquery."""

    column: str


@dataclass(frozen=True, slots=True)
class Exists(Operation):
    """Whether a subquery gives any row."""


@dataclass(frozen=True, slots=True)
class AmongRows(Operation):
    """IN (subquery).

    among   as for a list
    alias   of the subquery, whose columns the operands behind the first ones are made of; "": they are compared as they are
    """

    among: Among
    alias: str = ""


@dataclass(frozen=True, slots=True)
class AnyRow(Operation):
    """= ANY and its like: whether the test that is the operand holds for a row of the subquery, which is called `alias`."""

    alias: str


# ── window functions ─────────────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True, slots=True)
class Window(Operation):
    """A function that exists only with OVER, by MySQL's name."""

    name: str


# ── aggregates ───────────────────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True, slots=True)
class Count(Operation):
    """COUNT: of all rows, of one operand, or of the different values of any number; collations: of those that are texts."""

    distinct: bool = False
    collations: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class SumOfCounts(Operation):
    """What several COUNTs come to, also when there are none."""


@dataclass(frozen=True, slots=True)
class Sum(Operation):
    numbers: Numbers
    distinct: bool = False


@dataclass(frozen=True, slots=True)
class Average(Operation):
    """numbers: of the sum.  quotient: how that is divided by the count; None for REAL.  of_parts: the operands are sums and
    counts.  Otherwise the first operand is summed and the last one counted."""

    numbers: Numbers
    quotient: Quotient | None = None
    distinct: bool = False
    of_parts: bool = False


@dataclass(frozen=True, slots=True)
class Extreme(Operation):
    """MIN and MAX."""

    greatest: bool
    collation: str = ""


@dataclass(frozen=True, slots=True)
class LibraryAggregate(Operation):
    """An aggregate of ours, by its name, with constants behind its operands."""

    name: str
    constants: tuple[str | int, ...] = ()
    distinct: bool = False


@dataclass(frozen=True, slots=True)
class GroupConcat(Operation):
    """GROUP_CONCAT of the operands one after another.

    collation    by which DISTINCT tells texts apart; None: it tells bytes apart
    limited      the last two operands say how many rows are joined, and from which on
    instants     so many operands before those are not joined: DISTINCT compares them too
    """

    separator: str
    distinct: bool = False
    collation: str | None = None
    limited: bool = False
    instants: int = 0


@dataclass(frozen=True, slots=True)
class Near(Operation):
    """Whether the rectangles around a shape and around a row's meet, by an index.  Operands: the shape, the row's number."""

    index: str


@dataclass(frozen=True, slots=True)
class Searched(Operation):
    """A row's relevance for a full-text search.  Operands: what is looked for, the row's number, and its texts.

    index   the engine's name of the index; "": there is none where the row is
    words   how it cuts texts, see `sql.fulltext.words.Rules`
    mode    NATURAL or BOOLEAN
    alone   nothing is known of other rows: how rare a word is does not count
    tests   whether there is any, instead
    """

    index: str
    words: str
    mode: str
    alone: bool = False
    tests: bool = False
