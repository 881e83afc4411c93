"""Expressions in the definitions of MySQL 8 or a later MariaDB that may mean something else in MariaDB 10.11's dialect."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final

from fauna.link.sql_text import group_end, masked, replaced

_EXTRACT: Final = re.compile(r"(?<!json_unquote\()(?<![\w$.])json_extract\(")
_COMPARED_AFTER: Final = re.compile(r" (?:[<=>]+|(?:not )?in) ")
_GENERATED: Final = re.compile(r"^\s*(`_*`)[^\n]* GENERATED ALWAYS AS \(", re.MULTILINE)
_CONVERTING: Final = re.compile(
    r"^\s*`_*` (?:\w*int|decimal|float|double|date|time|year)[^\n]* GENERATED ALWAYS AS \([^\n]*", re.MULTILINE
)
_TIME_COLUMN: Final = re.compile(
    r"^\s*(`_*`) (datetime|timestamp|time)(?:\((\d)\))?(?= |,|$)( GENERATED ALWAYS AS \()?", re.MULTILINE
)
_QUOTED_NAME: Final = re.compile(r"`_*`")
_CALL: Final = re.compile(r"\w\(|[.']|microsecond")  # whatever may bring a fraction that the columns lack
_DIGITS_MAX: Final = 6
_EXPRESSION: Final = re.compile(
    r"\b(?:ALWAYS AS|CHECK|DEFAULT) \((?!json_valid\(`_*`\)\))|\bDEFAULT (?!current_timestamp)\w+\(|\bKEY [^\n]*[(,]\(",
    re.IGNORECASE,
)
_TIMESTAMP_COLUMN: Final = re.compile(r"^\s*(`_*`) timestamp\b", re.MULTILINE)
_COMPUTED_LINE: Final = re.compile(r"^.*(?:\b(?:ALWAYS AS|CHECK) \(|\bKEY .*[(,]\().*", re.MULTILINE)
_MARIADB_COMMENT: Final = re.compile(r"/\*M!")
_BARE_FUNCTION: Final = re.compile(r"(?i)(?<![\w$@.])current_role(?![\w$]|\s*\()")
_PROGRAM: Final = re.compile(r"\b(?:function|procedure|trigger|event)\b")
_JSON_VARIABLE: Final = re.compile(r"(?<!returns)(?<! as)\sjson\b")
_BUILDS_JSON: Final = re.compile(r"\bjson_(?:object|array|set|insert|replace)")
_NAMES_MAX: Final = 20
_DIFFERENT: Final = {
    r"\bregexp_substr\s*\(": "REGEXP_SUBSTR returns '' instead of NULL if nothing matches",
    r"\b(?:inet6_aton|unhex|uuid_to_bin)\((?:[^()]|\([^()]*\))*\)+\s*(?:[&|^](?![&|])|<<|>>)": (
        "bit operators convert binary strings to numbers"
    ),
    r"\bwith\s+local\s+check\s+option\b": "LOCAL CHECK OPTION does not apply the check options of inner views",
}


def with_json_types(view: str) -> str:
    """Make JSON_EXTRACT, which is how MySQL prints `->`, compare and sort by JSON type in FaunaDB."""
    return _cast_to_json(view, _extractions(masked(view)))


def _cast_to_json(sql: str, spans: Iterable[tuple[int, int]]) -> str:
    insertions = [each for start, end in spans for each in ((start, "cast("), (end, " as json)"))]
    for at, text in sorted(insertions, reverse=True):
        sql = sql[:at] + text + sql[at:]
    return sql


def with_mysql_tokens(program: str) -> str:
    """Respell what only MariaDB and FaunaDB evaluate: `/*M! … */` is a comment in MySQL, and a bare `current_role` a name."""
    program = replaced(program, _BARE_FUNCTION, lambda found: f"`{found[0]}`")
    return replaced(program, _MARIADB_COMMENT, lambda found: "/* M!")


def with_json_columns(table: str) -> str:
    """Make IN, and numeric and temporal generated columns, read JSON_EXTRACT as MySQL does: true is 1, and "7" is 7."""
    typed = replaced(table, _CONVERTING, lambda found: with_json_types(table[slice(*found.span())]))
    mask = masked(typed)
    return _cast_to_json(typed, [(start, end) for start, end in _extractions(mask) if mask.startswith((" in ", " not in "), end)])


def with_rounded_times(table: str) -> str:
    """Make generated columns round the fraction of a second that their type lacks, as MySQL does; FaunaDB would cut it.

    MariaDB cannot index the result, so it is not for a cluster."""
    mask = masked(table)
    scales = {table[slice(*found.span(1))]: int(found[3] or 0) for found in _TIME_COLUMN.finditer(mask)}
    for found in reversed(list(_TIME_COLUMN.finditer(mask))):
        if not found[4]:
            continue
        start, end, scale = found.end(), group_end(mask, found.end() - 1) - 1, int(found[3] or 0)
        names = [table[slice(*each.span())] for each in _QUOTED_NAME.finditer(mask, start, end)]
        keeps_scale = all(scales.get(name, _DIGITS_MAX) <= scale for name in names) and not _CALL.search(mask, start, end)
        if scale < _DIGITS_MAX and not keeps_scale:
            kind = "time" if found[2] == "time" else "datetime"
            table = f"{table[:start]}round(cast({table[start:end]} as {kind}({_DIGITS_MAX})),{scale}){table[end:]}"
    return table


def difference_notes(definition: str) -> list[str]:
    """Report the expressions that are known to give other results than in MySQL."""
    mask = masked(definition).lower()
    found = [effect for pattern, effect in _DIFFERENT.items() if re.search(pattern, mask)]
    if any(_COMPARED_AFTER.match(mask, end) or mask.endswith(("= ", "< ", "> "), 0, start) for start, end in _extractions(mask)):
        found.append(
            'a comparison with JSON_EXTRACT ignores the JSON type, so that "9" equals 9, '
            "and IN treats the quotes as part of a string"
        )
    if _PROGRAM.search(mask) and _JSON_VARIABLE.search(mask) and _BUILDS_JSON.search(mask):
        found.append("a JSON parameter or variable is embedded in a document as a string; wrap it in JSON_EXTRACT(…, '$')")
    return [f"may give different results than in MySQL: here {effect}" for effect in found]


def time_zone_notes(table: str) -> list[str]:
    """Report the TIMESTAMP columns in generated columns, checks and indexes, which the source converts in each session's zone."""
    mask = masked(table)
    computed = "".join(table[slice(*found.span())] for found in _COMPUTED_LINE.finditer(mask)).lower()
    columns = [table[slice(*found.span(1))] for found in _TIMESTAMP_COLUMN.finditer(mask)]
    names = listed(name for name in columns if name.lower() in computed)
    note = (
        f"its generated columns, checks and indexes convert the TIMESTAMP {names} in UTC, and a single FaunaDB server does so "
        "for later rows too; there, ALTER TABLE … TIME_ZONE = 'Europe/Berlin' computes them again in another zone"
    )
    return [note] if names else []


def is_other_dialect(version: str) -> bool:
    """Tell whether a server of this version evaluates some expressions differently from MariaDB 10."""
    return "MariaDB" not in version or not version.removeprefix("5.5.5-").startswith("10.")


def generated_columns(table: str) -> list[str]:
    return [table[found.start(1) + 1 : found.end(1) - 1] for found in _GENERATED.finditer(masked(table))]


def has_expressions(table: str) -> bool:
    """Tell whether a table's definition has a generated column, a check, a computed default or a functional index."""
    return _EXPRESSION.search(masked(table)) is not None


def dialect_notes(version: str, names: Iterable[str]) -> list[str]:
    """Report the objects whose expressions were written for another server."""
    objects = listed(names)
    if not objects or not is_other_dialect(version):
        return []
    return [
        f"the expressions in {objects} were written for version {version} and now follow the rules of MariaDB 10.11; "
        "rounding, default collations, time ranges and some functions differ or are missing, so test their results"
    ]


def listed(names: Iterable[str]) -> str:
    distinct = list(dict.fromkeys(names))
    return ", ".join(distinct[:_NAMES_MAX]) + (f" and {len(distinct) - _NAMES_MAX} more" if len(distinct) > _NAMES_MAX else "")


def _extractions(mask: str) -> Iterator[tuple[int, int]]:
    for found in _EXTRACT.finditer(mask):
        end = group_end(mask, found.start())
        if not mask.startswith(" as json)", end):
            yield found.start(), end
