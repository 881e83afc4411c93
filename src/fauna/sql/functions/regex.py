"""Regular expressions: REGEXP, REGEXP_REPLACE, REGEXP_INSTR, REGEXP_SUBSTR.

The patterns are PCRE2's, as in MariaDB.  Case follows the collation: _ci ignores it.  A match that exceeds PCRE2's limit of
steps, or our limit of memory, counts as no match, with warning 1139.

A match is first tried here, limited to a few milliseconds' worth of steps; an expensive one runs in a helper process.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any, Final

from fauna import deferred
from fauna.errors import error
from fauna.nodes import immutable
from fauna.plan.context import current
from fauna.plan.hidden_values import IN_POLICY
from fauna.sql.convert.modes import report
from fauna.sql.functions.collate import is_case_insensitive
from fauna.sql.functions.limits import Deferred, fits, size_of
from fauna.sql.functions.regex_helpers import outcome_in_helper
from fauna.sql.functions.regex_matching import MATCH_LIMIT, Outcome, compiled, outcome
from fauna.sql.functions.registry import Arg, ArgInfo, Function, register
from fauna.sql.functions.results import BLOB_WIDTH, collation_of, fixed, int_type, same_width, string_type
from fauna.sqltypes import Kind, SqlType

Text = str | bytes
# Subject lengths, and the steps that a match in this process may take: PCRE2 counts them again at each starting position.
# The last tier is for patterns without quantifiers.
_TIERS: Final = ((1024, 500), (4096, 64), (65536, 64))
_LENGTHS: Final = tuple([length for length, _ in _TIERS])
PATTERN_MAX: Final = 32_764  # characters; where MariaDB says that the expression is too large
# The values of default_regex_flags, in the order of their bits, with PCRE2's letter for each.
_FLAGS: Final = {
    "DOTALL": "s", "DUPNAMES": "J", "EXTENDED": "x", "EXTENDED_MORE": "xx", "EXTRA": "", "MULTILINE": "m", "UNGREEDY": "U",
}  # fmt: skip
_MATCH_TYPES: Final = {"i": "(?i)", "c": "(?-i)", "m": "(?m)", "n": "(?s)"}
# Errors whose offset MariaDB's PCRE2 gives at the character, and the binding's behind it: a quantifier, a closing parenthesis.
_REPORTED_BEHIND: Final = frozenset({109, 122})
_HEAP_LIMIT: Final = "(*LIMIT_HEAP=65536)"  # KiB
_OUT_OF_HEAP: Final = -63  # PCRE2_ERROR_HEAPLIMIT
_LEADING_OPTIONS: Final = deferred.pattern(
    r"(?:\(\*(?:U[A-Z]+|NO[A-Z_]+|LIMIT_[A-Z]+=\d+|CR|LF|CRLF|ANY|ANYCRLF|NUL|BSR_[A-Z]+)\))*"
)
# The binding reads \x as JavaScript does, so PCRE2's own forms of it are rewritten in octal.
_CASE_PROPERTY: Final = deferred.pattern(r"\\(?:Q.*?(?:\\E|\Z)|([pP]\{\^?)L([ul])\}|.)", re.DOTALL)
_ESCAPE: Final = deferred.pattern(r"\\(?:Q.*?(?:\\E|\Z)|x\{([0-9A-Fa-f]{1,8})\}|x([0-9A-Fa-f])(?![0-9A-Fa-f])|.)", re.DOTALL)
# A pattern that asks nothing about what follows a match: it has no $, assertion, verb, atomic group or possessive quantifier.
_FORWARD_BLIND: Final = deferred.pattern(r"(?:(?!:[<>]:)[^\\$(*+?}]|\\[dDsSwWnrt\W]|\((?![?*])|\(\?:|[*+?}](?!\+))*+", re.ASCII)


def regex_flags(variable: str, value: object) -> str:
    """Check a value of default_regex_flags, a list of names or their bits, and return the list."""
    if isinstance(value, int) and 0 <= value < 1 << len(_FLAGS):
        return ",".join(name for bit, name in enumerate(_FLAGS) if value >> bit & 1)
    if not isinstance(value, str):
        raise error("WRONG_VALUE_FOR_VAR", variable, "NULL" if value is None else value)
    given = [part for part in value.split(",") if part]
    for part in given:
        if part.upper() not in _FLAGS:
            raise error("WRONG_VALUE_FOR_VAR", variable, part)
    return ",".join(name for name in _FLAGS if name in map(str.upper, given))


def _in_octal(escape: re.Match[str]) -> str:
    digits = escape[1] or escape[2]
    return f"\\o{{{int(digits, 16):o}}}" if digits else escape[0]


def _keeping_case(escape: re.Match[str]) -> str:
    """Name the letters of one case by a property that `(?i)` does not extend to the other case, as it does Lu and Ll."""
    return f"\\{escape[1]}{'Upper' if escape[2] == 'u' else 'Lower'}}}" if escape[1] else escape[0]


@immutable
class Pattern:
    """A valid pattern.

    source   for PCRE2, with our options
    limited  the same with each limit of `_TIERS`
    first    the first of these, compiled
    repeats  it has a quantifier, so one step may scan the whole subject
    is_blind it matches every subject whose start it matches
    """

    source: Text
    limited: tuple[Text, ...]
    first: Any
    groups: int
    repeats: bool
    is_blind: bool


@lru_cache(maxsize=512)
def compile_pattern(pattern: Text, collation: str, match_type: str = "", flags: str = "", *, not_empty: bool = False) -> Pattern:
    """Compile a pattern; error 1139 when it is none.  match_type: MySQL's letters.  flags: default_regex_flags."""
    import pcre2  # on first use, which keeps it out of an idle server's memory

    text = _latin(pattern)
    if len(text) > PATTERN_MAX:
        raise error("REGEXP", f"regular expression is too large at offset {len(text)}")
    options = "(?i)" if is_case_insensitive(collation) and isinstance(pattern, str) else ""
    options += "".join(f"(?{_FLAGS[name]})" for name in flags.split(",") if name)
    options += "".join(_MATCH_TYPES.get(letter, "") for letter in _last_of_each(match_type))
    ours = _HEAP_LIMIT + ("(*NOTEMPTY)" if not_empty else "") + options
    leading = _LEADING_OPTIONS.match(text)
    start = leading.end() if leading else 0
    rest = ours + _ESCAPE.sub(_in_octal, text[start:])
    if "(?i" in rest:
        rest = _CASE_PROPERTY.sub(_keeping_case, rest)
    texts = [text[:start] + limit + rest for limit in ("", *[f"(*LIMIT_MATCH={steps})" for _, steps in _TIERS])]
    source, *limited = texts if isinstance(pattern, str) else [each.encode("latin-1") for each in texts]
    try:
        groups = compiled(source).groups
        is_blind = "EXTENDED" not in flags and _FORWARD_BLIND.fullmatch(text) is not None
        return Pattern(source, tuple(limited), compiled(limited[0]), groups, any(char in text for char in "*+{"), is_blind)
    except pcre2.PatternError as failure:
        offset = min(max(failure.pos - len(ours) - (failure.code in _REPORTED_BEHIND), 0), len(text))
        raise error("REGEXP", f"{failure.msg.partition('; ')[2]} at offset {offset}") from None
    except UnicodeEncodeError:
        raise error("REGEXP", "UTF-8 error at offset 0") from None


def _last_of_each(letters: str) -> list[str]:
    return sorted(_MATCH_TYPES.keys() & set(letters), key=letters.rindex)


def _match[Result](pattern: Pattern, operation: str, arguments: tuple[Any, ...], finish: Callable[[Any], Result]) -> Result:
    """Run an operation of `regex_matching` on the subject `arguments[0]`; `finish` gets its result; None is no match."""
    tier = bisect_left(_LENGTHS, len(arguments[0]))
    if tier < len(_TIERS) - pattern.repeats:
        found = outcome(pattern.limited[tier], operation, arguments)
        if found[1] != MATCH_LIMIT:
            return finish(_reported(found) if found[1] else found[0])
    request = (pattern.source, operation, arguments)
    raise Deferred(lambda watch: finish(_reported(outcome_in_helper(request, watch))))


def _reported(found: Outcome) -> Any:
    result, code, message = found
    if code == _OUT_OF_HEAP:  # MariaDB has no such limit and may find a match, so "no match" would be a wrong answer
        raise error("REGEXP", f"{message}; repeat a character class instead of a group, or use a possessive quantifier")
    # "No match" would let a negated pattern admit the row.
    if code and (IN_POLICY in current().scratch or current().session.in_policy_call()):
        raise error("REGEXP", f"{message} in a row policy")
    if code:
        report("REGEXP", message)
    return result


def _pair(text: Text, pattern: Text) -> tuple[Text, Text]:
    if isinstance(text, bytes) == isinstance(pattern, bytes):
        return text, pattern
    return (text if isinstance(text, bytes) else text.encode()), (pattern if isinstance(pattern, bytes) else pattern.encode())


def regexp_like(text: Text, pattern: Text, *rest: str, regex_flags: str = "") -> int:
    """Compute `text REGEXP pattern`. The last argument is the collation."""
    text, pattern = _pair(text, pattern)
    found = compile_pattern(pattern, rest[-1], rest[0] if len(rest) > 1 else "", regex_flags)
    is_short = len(text) <= _LENGTHS[0]
    if is_short or (found.is_blind and len(text) > _LENGTHS[-1 - found.repeats]):  # spare `_match`, or its helper process
        try:
            if found.first.search(text[: _LENGTHS[0]]) is not None:
                return 1
            if is_short:
                return 0
        except Exception:  # noqa: BLE001, S110 (`_match` meets the same failure, and deals with it)
            pass
    return _match(found, "search", (text,), bool)


_PIECE: Final = deferred.pattern(r"\\(.?)|\$([0-9])|[^\\$]+|\$", re.DOTALL)


def _template(replacement: str, groups: int, is_mysql: bool) -> list[str | int]:
    """Split a replacement into texts and the numbers of groups.

    MariaDB refers to a group as \\1 and MySQL as $1.  The latter is a reference only where MariaDB's text is hardly meant: the
    pattern has that group, and the replacement has no reference of MariaDB's.
    """
    pieces = list(_PIECE.finditer(replacement))
    dollars = (groups > 0 or is_mysql) and not any(piece[1] and piece[1] in "0123456789" for piece in pieces)
    parts: list[str | int] = []
    for piece in pieces:
        if piece[1] and piece[1] in "0123456789":
            parts.append(int(piece[1]) if int(piece[1]) <= groups else "")
        elif piece[2] and dollars and int(piece[2]) <= groups:
            parts.append(int(piece[2]))
        else:
            parts.append(piece[0] if piece[1] is None else piece[1])
    return parts


def _replace(text: Text, pattern: Text, replacement: Text, *rest: Any, regex_flags: str = "") -> Text | None:
    """Empty matches are left alone, as in MariaDB."""
    *options, collation = rest
    if isinstance(text, str):
        pattern, replacement = _decoded(pattern), _decoded(replacement)
    text, pattern = _pair(text, pattern)
    start = max(options[0] - 1, 0) if options else 0
    occurrence = min(options[1], len(text) + 1) if len(options) > 1 else 0
    found = compile_pattern(pattern, collation, options[2] if len(options) > 2 else "", regex_flags, not_empty=True)
    template = _template(_latin(_pair(text, replacement)[1]), found.groups, bool(options))
    size = size_of(text)

    def finish(result: Any) -> Text | None:
        if isinstance(result, int):
            fits(size + result, "regexp_replace")
            return None
        return text if result is None else text[:start] + result

    return _match(found, "replace", (text[start:], template, occurrence, current().limits.max_allowed_packet - size), finish)


def _decoded(text: Text) -> str:
    """Read a byte string that is used with a text: as UTF-8 if it is valid, and otherwise as Latin-1."""
    try:
        return text if isinstance(text, str) else text.decode()
    except UnicodeDecodeError:
        return _latin(text)


def _latin(text: Text) -> str:
    return text if isinstance(text, str) else text.decode("latin-1")


def _nth[Result](
    text: Text, pattern: Text, options: Sequence[Any], collation: str, type_at: int, flags: str,
    finish: Callable[[tuple[int, int] | None], Result],
) -> Result:  # fmt: skip
    found = compile_pattern(pattern, collation, options[type_at] if len(options) > type_at else "", flags)
    start = min(options[0] - 1, len(text)) if options else 0
    occurrence = min(max(options[1] if len(options) > 1 else 1, 1), len(text) + 2)
    return _match(found, "span", (text, max(start, 0), occurrence), finish)


def _instr(text: Text, pattern: Text, *rest: Any, regex_flags: str = "") -> int:
    *options, collation = rest
    edge = int(len(options) > 2 and bool(options[2]))
    return _nth(*_pair(text, pattern), options, collation, 3, regex_flags, lambda span: span[edge] + 1 if span else 0)


def _substr(text: Text, pattern: Text, *rest: Any, regex_flags: str = "") -> Text | None:
    *options, collation = rest
    subject, pattern = _pair(text, pattern)
    missing = None if options else text[:0]  # only MySQL has the options, and it returns NULL
    return _nth(subject, pattern, options, collation, 2, regex_flags, lambda span: subject[slice(*span)] if span else missing)


def _replace_rule(args: Sequence[ArgInfo]) -> SqlType:
    return string_type(BLOB_WIDTH, collation_of(args[:1]))


_S: Final = Arg.STRING
_I: Final = Arg.INTEGER
_FLAG: Final = fixed(SqlType(Kind.INT, 1))
_COMMON: Final[dict[str, Any]] = {"bytes_too": True, "collate_args": True, "setting": "regex_flags", "cost": 16}
register(Function("REGEXP_LIKE", (_S,), 2, 3, _FLAG, regexp_like, **_COMMON))
register(Function("REGEXP_REPLACE", (_S, _S, _S, _I, _I, _S), 3, 6, _replace_rule, _replace, **_COMMON))
register(Function("REGEXP_INSTR", (_S, _S, _I, _I, _I, _S), 2, 6, int_type(11), _instr, nullable=False, **_COMMON))
register(Function("REGEXP_SUBSTR", (_S, _S, _I, _I, _S), 2, 5, same_width(strings=2), _substr, **_COMMON))
