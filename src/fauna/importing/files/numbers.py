"""Parsing of numbers in the formats that people, programs and spreadsheets use."""

from __future__ import annotations

import math
import re
from decimal import Decimal, InvalidOperation
from typing import Final

PLAIN: Final = re.compile(r"-?(?:0|[1-9][0-9]*)(\.[0-9]+)?")
_EXPONENT: Final = r"[Ee][+-]?[0-9]{1,3}"
# Number formats.  1,234 and 1.234 are ambiguous; only the column's other values can resolve them.
FORMS: Final = re.compile(
    rf"""-?(?:
      (?P<whole>0|[1-9][0-9]*)
    | (?P<either_comma>[1-9][0-9]{{0,2}},[0-9]{{3}})
    | (?P<either_point>[1-9][0-9]{{0,2}}\.[0-9]{{3}})
    | (?P<point>(?:0|[1-9][0-9]*)?\.[0-9]+(?:{_EXPONENT})? | [1-9][0-9]{{0,2}}(?:,[0-9]{{3}})+\.[0-9]+
               | [1-9][0-9]{{0,2}}(?:,[0-9]{{3}}){{2,}} | [1-9][0-9]{{0,2}}(?:[ \xa0\u202f'’][0-9]{{3}})+\.[0-9]+)
    | (?P<comma>(?:0|[1-9][0-9]*),[0-9]+(?:{_EXPONENT})? | [1-9][0-9]{{0,2}}(?:\.[0-9]{{3}})+,[0-9]+
               | [1-9][0-9]{{0,2}}(?:\.[0-9]{{3}}){{2,}} | [1-9][0-9]{{0,2}}(?:[ \xa0\u202f][0-9]{{3}})+,[0-9]+)
    | (?P<spaced>[1-9][0-9]{{0,2}}(?:[ \xa0\u202f'’][0-9]{{3}})+)
    | (?P<exponent>(?:0|[1-9][0-9]*){_EXPONENT})
    )""",
    re.VERBOSE,
)
MARKS: Final = {"comma": ",", "point": "."}
"""The decimal mark that a form shows."""
DOUBLE_DIGITS: Final = 15
"""A DOUBLE keeps every number of up to this many significant digits."""
_CURRENCY: Final = r"(?:[$€£¥₹₽₩₺]|R\$|US\$|zł|Kč)"
CURRENCY: Final = re.compile(_CURRENCY)
ACCOUNTING_ZERO: Final = re.compile(rf"({_CURRENCY})\s*-|-\s+({_CURRENCY})")
_UNIT: Final = re.compile(
    rf"(?P<plus>\+)?(?P<sign>{_CURRENCY})?\s?(?P<number>[(\-]?[0-9][0-9.,'’\xa0\u202f ]*(?:[Ee][+-][0-9]+)?[)\-]?)"
    rf"(?P<unit>\s?%|\s?{_CURRENCY}|\s(?P<word>[A-Za-zµ°²³/]{{1,7}}))?"
)
# Any other word after a number makes the value a text, such as "12 Main".
_UNIT_WORDS: Final = frozenset(
    """µg mg g kg t oz lb lbs nm µm mm cm dm m km in ft yd mi ha ml cl dl l hl gal ns µs ms s sec min h hr hrs d day days
    year years ° °c °f k pa hpa kpa mpa bar mbar psi mv v kv ma a mah ah w kw mw gw wh kwh mwh gwh j kj cal kcal n hz khz mhz
    ghz rpm db b kb mb gb tb kib mib gib tib bytes mbps gbps mph kph px pt pc pcs stk ppm mol mmol usd eur gbp jpy cny rmb chf
    cad aud nzd sek nok dkk pln czk huf inr brl mxn rub krw try zar hkd sgd kr""".split()
)
_GROUPS: Final = str.maketrans("", "", " \xa0\u202f'’")
_NARROW: Final = {code: code - 0xFEE0 for code in range(0xFF01, 0xFF5F)} | str.maketrans("\u2212\uffe5\u2009", "-¥\u202f")


def stripped(value: str) -> tuple[str, str]:
    """Return a number without its decoration, and its unit; ("", "") if `value` is not a number.

    Examples: `(12.50)`, `12.5-`, `−3`, `+1.5`, `１２`, `$5`, `($8.00)`, `12 kg`
    """
    if zero := ACCOUNTING_ZERO.fullmatch(value):
        return "0", zero[1] or zero[2]
    if not value.isascii():
        value = value.translate(_NARROW)
    match = _UNIT.fullmatch(value)
    minus = ""
    if match is None and value[:1] == "-":  # -$5
        match, minus = _UNIT.fullmatch(value[1:]), "-"
    elif match is None and value[:1] == "(" and value[-1] == ")":  # ($5), (5 %)
        match, minus = _UNIT.fullmatch(value[1:-1]), "-"
    if match is None or match["word"] and not _is_unit(match["word"]):
        return "", ""
    number = match["number"].strip()
    if number[0] == "(" and number[-1] == ")":
        number = f"-{number[1:-1]}"
    elif number[-1] == "-" and number[0] not in "(-":
        number = f"-{number[:-1]}"
    number = minus + number
    if FORMS.fullmatch(number) is None or match["plus"] and number[0] == "-":
        return "", ""
    return number, f"{match['sign'] or ''}{match['unit'] or ''}".strip()


def _is_unit(word: str) -> bool:
    return all(part.rstrip("²³").lower() in _UNIT_WORDS for part in word.split("/"))


def number(value: str, mark: str) -> str:
    """Return it as a decimal literal without an exponent; raise ValueError if it is no number.  mark: its decimal mark."""
    match = PLAIN.fullmatch(value)
    if match is not None and (mark == "." or match[1] is None):
        return value
    if FORMS.fullmatch(value) is None:
        value = stripped(value)[0]
    groups = "," if mark == "." else "."
    text = value.translate(_GROUPS)
    whole, _, fraction = text.partition(mark)
    if (
        not text
        or groups in fraction
        or (groups in whole and not re.fullmatch(rf"-?[1-9][0-9]{{0,2}}(?:\{groups}[0-9]{{3}})+", whole))
    ):
        raise ValueError(value)
    try:
        return f"{Decimal(whole.replace(groups, '') + ('.' + fraction if fraction else '')):f}"
    except InvalidOperation:
        raise ValueError(value) from None


def converts_back(literal: str, stored: float) -> bool:
    """Check that `stored`, printed with as many significant digits as the decimal `literal` has, is that number."""
    digits = len(literal.replace(".", "").strip("-0"))
    if not math.isfinite(stored):
        return False
    exact = Decimal(literal)
    return Decimal(repr(stored)) == exact or Decimal(f"{stored:.{max(digits - 1, 0)}e}") == exact


def fits_double(literal: str) -> bool:
    return len(literal) <= DOUBLE_DIGITS or repr(float(literal)) == literal or converts_back(literal, float(literal))


def double_literal(value: float) -> str:
    """Return a literal with an exponent: one without is a DECIMAL, whose number of digits is limited."""
    text = repr(value)
    return text if "e" in text else f"{text}e0"
