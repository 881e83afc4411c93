"""Extraction and translation of the expressions in SQLite's definitions, with reports of those that differ in MySQL."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

from fauna.link.sql_text import group_end, masked

DIALECT: Final = "ANSI_QUOTES,PIPES_AS_CONCAT,NO_BACKSLASH_ESCAPES"
"""The sql_mode in which the respelled text is run."""
_QUOTED: Final = re.compile(r"""'(?:[^']|'')*'|"(?:[^"]|"")*"|`[^`]*`|\[[^\]]*\]|--[^\n]*|/\*.*?\*/""", re.DOTALL)
_TOKEN: Final = re.compile(rf"{_QUOTED.pattern}|\w+(?:\.[0-9]+)?|\|\||==|<<|>>|\S", re.DOTALL)
_DIFFERENT: Final = {
    "/": "/ does not truncate when it divides integers",
    "%": "% does not truncate its operands to integers",
    **dict.fromkeys(("~", "&", "|", "<<", ">>"), "bit operators have unsigned results"),
    "like": "LIKE is case-sensitive unless the column is NOCASE",
}
_TERMS: Final = re.compile(r"\b(?:AND|OR|WHEN|THEN|ELSE)\b", re.IGNORECASE)
_LENGTH: Final = re.compile(r"\blength\s*\([^()]*\)", re.IGNORECASE)
_COMPARING: Final = re.compile(r"[(),<>=!]+|[0-9.]+|'.*'|and|or|not|in|is|null|between|length", re.DOTALL)
_SCALAR: Final = {"max": "greatest", "min": "least"}
# Functions that both have, with different results for some arguments.
_DIFFERENT_FUNCTIONS: Final = frozenset(
    "avg cast char concat date format greatest hex least log lower ltrim quote round rtrim "
    "substr substring time trim upper".split()
)


def _tokens(sql: str) -> Iterator[tuple[re.Match[str], bool]]:
    """Yield each token, and whether a parenthesis follows it."""
    return ((token, sql[token.end() : token.end() + 20].lstrip()[:1] == "(") for token in _TOKEN.finditer(sql))


def respelled(sql: str) -> str:
    """Return the text for `DIALECT`."""
    parts, at = [], 0
    mask = masked(sql, _QUOTED)
    for token, called in _tokens(sql):
        text = token[0]
        if text[0] == "[":
            text = '"' + text[1:-1].replace('"', '""') + '"'
        elif text[:2] in ("--", "/*"):
            text = " "
        elif called and text.lower() == "length":
            text = "char_length"
        elif called and text.lower() in _SCALAR and _has_several_arguments(mask, mask.index("(", token.end())):
            text = _SCALAR[text.lower()]
        parts += [sql[at : token.start()], "=" if text == "==" else text]
        at = token.end()
    return "".join(parts)


def _has_several_arguments(mask: str, start: int) -> bool:
    depth = 0
    for char in mask[start : group_end(mask, start)]:
        depth += {"(": 1, ")": -1}.get(char, 0)
        if char == "," and depth == 1:
            return True
    return False


def conflict_clauses(sql: str) -> list[str]:
    """Return the ON CONFLICT clauses of a table's definition, except ABORT, which is also MySQL's behaviour."""
    words = [token[0].upper() for token, _ in _tokens(sql) if token[0][:2] not in ("--", "/*")]
    triples = zip(words, words[1:], words[2:], strict=False)
    return sorted({" ".join(each) for each in triples if each[:2] == ("ON", "CONFLICT") and each[2] != "ABORT"})


def computes(sql: str) -> bool:
    """Check whether a query has operators or functions, which convert between types by other rules in MySQL."""
    words = [token[0].lower() for token, _ in _tokens(sql)]
    return any(
        word in ("||", "==", "<<", ">>", "+", "-", "=", "<", ">", "(", "between", "case", "union")
        or (word == "*" and before not in ("select", "distinct", "all", ".", ","))
        for before, word in zip(words, words[1:], strict=False)
    )


def differences(sql: str, families: Mapping[str, str] | None = None) -> str:
    """Name the operators and functions in it whose results may differ from SQLite's; "" if there are none.

    families  of the columns of its one table: see `means_the_same`"""
    words = [(token[0].lower(), called) for token, called in _tokens(respelled(sql))]
    found = [_DIFFERENT[word] for word, _ in words if word in _DIFFERENT]
    found += [f"{word}() follows MySQL's rules" for word, called in words if called and word in _DIFFERENT_FUNCTIONS]
    if families is not None and any({"text", "number"} <= _operand_families(term, families) for term in _TERMS.split(sql)):
        found.append("a string beside a number is converted to a number")
    if families is not None and any(word in ("+", "-", "*") for word, _ in words):
        found += ["arithmetic reads the date 2024-01-31 as 20240131"] * bool({"date", "time"} & _operand_families(sql, families))
    return "; ".join(dict.fromkeys(found))


def check_differences(condition: str, families: Mapping[str, str], definition: str) -> str:
    """Say why a CHECK may decide differently; "" only if it merely compares numbers, or strings without a collation."""
    plain = {"number"} if "collate" in masked(definition, _QUOTED).lower() else {"number", "text"}
    words = [token[0].strip('"`[]').lower() for token, _ in _tokens(condition)]
    is_plain = all(families[word] in plain if word in families else _COMPARING.fullmatch(word) for word in words)
    general = "" if is_plain else "dates, collations, functions and arithmetic follow MySQL's rules"
    return differences(condition, families) or general


def _operand_families(term: str, families: Mapping[str, str]) -> set[str]:
    words = [token[0].strip('"`[]').lower() for token, _ in _tokens(_LENGTH.sub("0", term))]
    return {"text" if word[:1] == "'" else "number" if word[:1].isdigit() else families.get(word, "") for word in words}


def checks(definition: str) -> Iterator[str]:
    """Yield the conditions of a table's CHECK constraints, in their parentheses."""
    mask = masked(definition, _QUOTED)
    for found in re.finditer(r"\bCHECK\s*(?=\()", mask, re.IGNORECASE):
        yield definition[found.end() : group_end(mask, found.end())]


def generation(definition: str, place: int) -> str | None:
    """Return the expression of the table's column at this place, counted from 0, in its parentheses."""
    mask = masked(definition, _QUOTED)
    depth = column = 0
    for found in re.finditer(r"[(),]|\bAS\s*(?=\()", mask, re.IGNORECASE):
        depth += {"(": 1, ")": -1}.get(found[0], 0)
        if depth == 1 and found[0] == ",":
            column += 1
        elif depth == 1 and column == place and found[0] not in "()":
            return definition[found.end() : group_end(mask, found.end())]
    return None


def means_the_same(expression: str, families: Mapping[str, str], family: str) -> bool:
    """Check that an expression only adds, subtracts and multiplies numbers, or only joins texts.

    families  of the table's columns, by their names in lower case, as `literals.family` has them
    family    of the result"""
    allowed = {"number": r"[-+*()]|[0-9]+(?:\.[0-9]+)?", "text": r"[()]|\|\||'.*'"}.get(family)
    return allowed is not None and all(
        re.fullmatch(allowed, token[0], re.DOTALL) or not called and families.get(token[0].strip('"`[]').lower()) == family
        for token, called in _tokens(expression)
    )
