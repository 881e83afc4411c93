"""The token stream, and the helpers for names, lists and errors that all grammar modules share."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NoReturn

from fauna.errors import SqlError, error
from fauna.parser import lexer
from fauna.parser.ast import Expr, Query, Statement
from fauna.parser.lexer import DECIMAL, END, INTEGER, STRING, Token
from fauna.parser.long_literals import LongText

NEAR_CHARACTERS_MAX: Final = 80
DEPTH_MAX: Final = 300  # nested parentheses, subqueries and unary operators; each takes a handful of Python frames
CHAIN_MAX: Final = 450  # operators of one left-deep chain other than AND and OR, whose tree is kept shallow
QUERIES_MAX: Final = 2000  # of one chain of UNION, EXCEPT or INTERSECT

# Levels of the operators, loosest first: an operand is parsed from a level upwards.
OR: Final = 1
XOR: Final = 2
AND: Final = 3
NOT: Final = 4
COMPARISON: Final = 5
PREDICATE: Final = 6  # a NOT LIKE b, which binds looser than a LIKE b
BETWEEN: Final = 7
LIKE: Final = 8
BIT_OR: Final = 9
BIT_AND: Final = 10
SHIFT: Final = 11
SUM: Final = 12
PRODUCT: Final = 13
POWER: Final = 14
CONCAT: Final = 15
UNARY: Final = 16
TOP: Final = 99


class Stream:
    """Tokens, a position, and the flags of the statement's sql_mode.

    token is the next token, not yet read.  `query` parses a whole query expression, `statement` a statement; they are handed
    in by the package, so that a grammar does not import the one that it is a part of.  in_body: what is read belongs to a
    routine, whose variables may stand where else only numbers do.  computes_columns: see `Parsed`.
    """

    __slots__ = (
        "closing",
        "computes_columns",
        "text",
        "flags",
        "tokens",
        "position",
        "token",
        "depth",
        "in_body",
        "markers",
        "markers_allowed",
        "used_literals",
        "naming_literals",
        "naming_spans",
        "query",
        "operation",
        "statement",
    )

    def __init__(
        self, text: str, flags: int, query: Callable[[Stream], Query], operation: Callable[[Stream, int], Expr],
        statement: Callable[[Stream], Statement],
    ) -> None:  # fmt: skip
        self.text = text
        self.flags = flags
        self.tokens = lexer.tokenize(text, flags)
        if type(text) is LongText:
            for token in self.tokens:
                if token.literal_index is not None:
                    token.value = text.values.get(token.value, token.value)
        self.position = 0
        self.token = self.tokens[0]
        self.depth = 0
        self.in_body = False
        self.computes_columns = False
        self.markers = 0
        self.markers_allowed = True
        self.closing: dict[int, int] | None = None
        self.used_literals: set[int] = set()
        self.naming_literals: set[int] = set()
        self.naming_spans: list[tuple[int, int]] = []
        self.query = query
        self.operation = operation
        self.statement = statement

    def expression(self) -> Expr:
        """Parse a whole expression."""
        return self.operation(self, OR)

    # ── moving ──

    def advance(self) -> Token:
        """Read the next token."""
        token = self.token
        self.position += 1
        self.token = self.tokens[self.position]
        return token

    def peek(self, ahead: int = 1) -> Token:
        """Return the token after the next one (or further); END past the end."""
        position = self.position + ahead
        return self.tokens[position] if position < len(self.tokens) else self.tokens[-1]

    def mark(self) -> tuple[int, int]:
        return self.position, self.markers

    def back_to(self, mark: tuple[int, int]) -> None:
        """Rewind to `mark`.  Literals after it will be read again."""
        self.position, self.markers = mark
        self.token = self.tokens[self.position]

    def enter(self) -> None:
        """Increase the nesting depth; the caller decreases it again."""
        self.depth += 1
        if self.depth > DEPTH_MAX:
            raise error("STACK_OVERRUN_NEED_MORE", DEPTH_MAX)

    # ── keywords and operators ──

    def at(self, key: str) -> bool:
        return self.token.key == key

    def at_words(self, *words: str) -> bool:
        """Return whether the next tokens are these words."""
        if self.token.key != words[0]:
            return False
        tokens, position = self.tokens, self.position
        return position + len(words) <= len(tokens) and all(
            tokens[position + offset].key == word for offset, word in enumerate(words)
        )

    def accept(self, key: str) -> bool:
        """Read the keyword or operator if it is next."""
        if self.token.key == key:
            self.position += 1
            self.token = self.tokens[self.position]
            return True
        return False

    def accept_words(self, *words: str) -> bool:
        """Read these words if all of them come next."""
        if self.token.key == words[0] and self.at_words(*words):
            self.position += len(words)
            self.token = self.tokens[self.position]
            return True
        return False

    def accept_by(self, word: str) -> bool:
        """Read ORDER BY, GROUP BY or PARTITION BY if its first word is next."""
        if self.accept(word):
            self.expect("BY")
            return True
        return False

    def accept_any(self, *keys: str) -> str:
        """Read one of these and return it; '' when none is next."""
        key = self.token.key
        if key and key in keys:
            self.advance()
            return key
        return ""

    def expect(self, key: str) -> Token:
        if self.token.key != key:
            self.fail()
        return self.advance()

    def expect_words(self, *words: str) -> None:
        for word in words:
            self.expect(word)

    def expect_any(self, *keys: str) -> str:
        return self.accept_any(*keys) or self.fail()

    def fail(self, token: Token | None = None) -> NoReturn:
        """Raise 1064 at the token (the next one, when not said)."""
        raise self.syntax_error(token)

    def syntax_error(self, token: Token | None = None) -> SqlError:
        token = token or self.token
        start = token.end if token.key == "," else token.start  # so does MariaDB
        near = self.text.rstrip("; \t\r\n\v\f\0")[start:][:NEAR_CHARACTERS_MAX]
        return error("PARSE", near, self.text.count("\n", 0, start) + 1)

    # ── lists ──

    def list_of[T](self, item: Callable[[], T]) -> tuple[T, ...]:
        """Parse item {, item}."""
        items = [item()]
        while self.accept(","):
            items.append(item())
        return tuple(items)

    def parenthesised[T](self, item: Callable[[], T]) -> tuple[T, ...]:
        """Parse ( item {, item} )."""
        self.expect("(")
        items = self.list_of(item)
        self.expect(")")
        return items

    # ── small values ──

    def integer(self) -> int:
        """Parse an integer literal that the syntax tree keeps as a number (a length, an option)."""
        if self.token.kind != INTEGER:
            self.fail()
        value = self.advance().value
        assert isinstance(value, int)
        return value

    def whole_seconds(self) -> int:
        """Parse the seconds after WAIT, dropping any fraction."""
        if self.token.kind == DECIMAL:
            return int(self.source(self.advance().start).partition(".")[0][:20] or 0)
        return self.integer()

    def signed_integer(self) -> int:
        negative = self.accept("-")
        if not negative:
            self.accept("+")
        return -self.integer() if negative else self.integer()

    def string(self) -> str:
        """Parse a string literal that the syntax tree keeps as text (a comment, a file name)."""
        if self.token.kind != STRING:
            self.fail()
        value = str(self.advance().value)
        while self.token.kind == STRING:
            value += str(self.advance().value)
        return value

    def source(self, start: int) -> str:
        """Return the text from `start` to the end of the last token read, as written."""
        if not self.position:
            return ""
        return lexer.without_executable_marks(self.text, self.tokens, start, self.tokens[self.position - 1].end)

    def note_column_name(self, first: int) -> None:
        """Record that the text from token `first` to the last token read names a result column."""
        tokens = self.tokens[first : self.position]
        self.naming_literals.update(token.literal_index for token in tokens if token.literal_index is not None)
        self.naming_spans.append((tokens[0].start, tokens[-1].end))

    def at_end(self) -> bool:
        token = self.token
        return token.kind == END or token.key == ";"

    def if_exists(self) -> bool:
        if not self.accept("IF"):
            return False
        self.expect("EXISTS")
        return True

    def if_not_exists(self) -> bool:
        if not self.accept("IF"):
            return False
        self.expect_words("NOT", "EXISTS")
        return True
