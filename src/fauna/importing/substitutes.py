"""Substitutes for unsupported features of MySQL 9 and MariaDB 11, so that a table's rows can still be imported.

The patterns match the output of SHOW CREATE, which has one column or index on each line, after `sql_text.masked`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection
from typing import Final

from fauna.catalog.charsets import find_charset
from fauna.catalog.literals import quote_name
from fauna.importing.mysql_expressions import generated_columns
from fauna.link.exceptions import Error
from fauna.link.sql_text import group_end, masked, masked_program, replaced

CHARSET_REPLACED: Final = "the character set gb18030: utf8mb4 has the same characters, with other bytes and in another order"
_FLOAT_BYTES: Final = 4
_SEQUENCE_MAX: Final = 2**63 - 2
_ITEM_END: Final = r"(?=,?\s*\n)"
_VECTOR_KEY: Final = re.compile(rf",\s*\n\s*VECTOR (?:KEY|INDEX) [^\n]*?{_ITEM_END}")
_VECTOR: Final = re.compile(r"(`_*`) vector\((\d+)\)")
_NEWER_UUID: Final = re.compile(r"\n\s*(`_*`)[^\n]*?\b(uuid_v[47])\(\)")
_GB18030: Final = re.compile(r"\bgb18030(\w*)")
_HEX_DEFAULT: Final = re.compile(r"\n\s*(`_*`) (?:varchar|char|enum|set)\([^\n]*? DEFAULT (0x(?:[0-9A-F]{2})+)\b")
_PERIOD: Final = re.compile(r"PERIOD FOR (`_*`) \((`_*`), (`_*`)\)")
_KEY_WITHOUT_OVERLAPS: Final = re.compile(rf",\s*\n\s*(?:PRIMARY|UNIQUE) KEY [^\n]* WITHOUT OVERLAPS[^\n]*?{_ITEM_END}")
_UNVERSIONED: Final = re.compile(r"\n\s*(`_*`)[^\n]*( WITHOUT SYSTEM VERSIONING)")
_ROW_TIME: Final = re.compile(r"(`_*`) (?:timestamp\(6\)|(bigint)\(20\) unsigned) GENERATED ALWAYS AS ROW (START|END)")
_ROW_TIME_TYPES: Final = {
    "START": "timestamp(6) NOT NULL DEFAULT current_timestamp(6) ON UPDATE current_timestamp(6)",
    "END": "datetime(6) NOT NULL DEFAULT '9999-12-31 23:59:59.999999'",  # MariaDB 11 ends current rows in 2106
    "bigint": "bigint(20) unsigned NOT NULL DEFAULT 0",  # transaction ids
}
_SYSTEM_PERIOD: Final = re.compile(r",\s*\n\s*PERIOD FOR SYSTEM_TIME \(`_*`, (`_*`)\)")
_LAST_KEY_PART: Final = re.compile(r"(?m)(^\s*(?:PRIMARY|UNIQUE) KEY [^\n]*),(`_*`)\)")
_PRIMARY_KEY: Final = re.compile(r"\n\s*(PRIMARY) KEY ")
_SEQUENCE_TYPE: Final = re.compile(r"CREATE SEQUENCE (`_*`)( as \w+(?: unsigned)?) start with .*? maxvalue (-?\d+)")
_SEQUENCE_CALL: Final = re.compile(r"\b((?:next|last|set)val\()`_*`\.(`_*`)")
_CHECK: Final = re.compile(rf",\s*\n\s*CONSTRAINT (`_*`) CHECK [^\n]*?{_ITEM_END}")
_REFUSED_CHECK: Final = re.compile(
    r"'`(\w+)`\(\)' cannot be used in the CHECK clause|FUNCTION (?:\S+\.)?(\w+) does not exist|'(REGEXP_LIKE)\(\) in a generated"
)
_SPATIAL_KEY: Final = re.compile(rf",\s*\n\s*SPATIAL KEY `_*` \((`_*`)\)[^\n]*?{_ITEM_END}")
_JSON_CAST: Final = re.compile(r"\bcast\((?=json_extract\()")
_REGEXP_ARGUMENTS: Final = re.compile(r"(`_*`|\w+\([^()]*\)),(\w*'_*')")
_OFFSET: Final = re.compile(r"(?is)(\bLIMIT\s+[\w`]+\s+OFFSET\b)|(?<![\w$@.])offset(?![\w$])")
_MIXED_COLLATION: Final = re.compile(r"\((\w+),IMPLICIT\)")
_DEFAULT_CAST: Final = re.compile(r"charset (\w+) collate (\w+_(?:0900|uca1400)_ai_ci)(?=\))")
_EVENT_END: Final = re.compile(r" ENDS ('_*')")
_ENCRYPTED: Final = re.compile(r"""\n\) [^\n]*?(?:`ENCRYPTED`='?YES\b|ENCRYPTION='Y')""", re.IGNORECASE)

Substituted = tuple[str, str]
"""The new definition, and what the report says about the change."""


def substituted(definition: str, problem: Error) -> Substituted | None:
    """Replace the feature that `problem` complains of; return None if it has no substitute."""
    for complaint, substitute in _SUBSTITUTES.items():
        if re.search(complaint, problem.message) and (changed := substitute(definition)):
            return changed
    if mixed := _MIXED_COLLATION.findall(problem.message):
        return _with_column_collation(definition, set(mixed))
    refused = _REFUSED_CHECK.search(problem.message)
    return _without_check(definition, refused[1] or refused[2] or refused[3]) if refused else None


def with_local_sequences(definition: str, sequences: Collection[str]) -> str:
    """Remove the source database's name before these sequences, because the copy may have another name."""
    local = {quote_name(name) for name in sequences}

    def call(found: re.Match[str]) -> str:
        name = _part(definition, found, 2)
        return found[1] + name if name in local else _part(definition, found)

    return replaced(definition, _SEQUENCE_CALL, call) if local else definition


def lost_encryption(definition: str) -> list[str]:
    """Report a table option that FaunaDB accepts without effect."""
    if not _ENCRYPTED.search(definition):
        return []
    return ["the table's own encryption: FaunaDB encrypts whole data directories (`faunadb encrypt`)"]


def _part(definition: str, found: re.Match[str], group: int = 0) -> str:
    return definition[found.start(group) : found.end(group)]


def _spliced(definition: str, found: re.Match[str], text: str, group: int = 0) -> str:
    return definition[: found.start(group)] + text + definition[found.end(group) :]


def _vector(definition: str) -> Substituted | None:
    mask = masked(definition)
    if found := _VECTOR_KEY.search(mask):
        return _spliced(definition, found, ""), _part(definition, found).strip(", \n")
    if found := _VECTOR.search(mask):
        name, binary = _part(definition, found, 1), f"varbinary({int(found[2]) * _FLOAT_BYTES})"
        description = (
            f"the type vector({found[2]}) of the column {name}: it is {binary} with the same bytes, without vector functions"
        )
        return _spliced(definition, found, f"{name} {binary}"), description
    return None


def _without_check(definition: str, function: str) -> Substituted | None:
    for found in _CHECK.finditer(masked(definition)):
        if re.search(rf"(?i)\b{function}\s*\(", found[0]):
            name = _part(definition, found, 1)
            return _spliced(definition, found, ""), f"the check {name}, because the target lacks the function {function}()"
    return None


def _with_column_collation(definition: str, mixed: set[str]) -> Substituted | None:
    """Give a cast the collation that conflicts with its default one, because in MariaDB 11 a column outranks a cast."""
    for found in _DEFAULT_CAST.finditer(masked(definition)):
        others = [name for name in mixed - {found[2]} if name.startswith(f"{found[1]}_")]
        if found[2] in mixed and len(others) == 1:
            description = f"the collation {found[2]} of a cast, which conflicts with a column's: the cast uses {others[0]}"
            return _spliced(definition, found, others[0], 2), description
    return None


def _json_cast(definition: str) -> Substituted | None:
    mask = masked(definition)
    for found in _JSON_CAST.finditer(mask):
        end = group_end(mask, found.end())
        if mask.startswith(" as json)", end):
            value = definition[found.end() : end]
            description = f'the JSON type of {value[:80]}: values such as true and "7" convert and compare differently'
            return definition[: found.start()] + value + definition[group_end(mask, found.start()) :], description
    return None


def _offset_name(definition: str) -> Substituted | None:
    """Quote the name `offset`, which MySQL does not reserve.  The keyword occurs only in LIMIT … OFFSET."""

    def quoted(found: re.Match[str]) -> str:
        return re.sub(r"(?i)(?<=\s)offset(?=\s)" if found[1] else r".+", r"`\g<0>`", _part(definition, found))

    if masked(definition) != masked_program(definition, backslash_escapes=False):  # its strings depend on the sql_mode
        return None
    return replaced(definition, _OFFSET, quoted), "the unquoted spelling of the name offset, which is a reserved word here"


def _regexp_operator(definition: str) -> Substituted | None:
    """Restore REGEXP with a literal pattern, which MySQL prints as a function that MariaDB lacks."""
    mask = masked(definition)
    for call in re.finditer(r"\bregexp_like\(", mask):
        end = group_end(mask, call.start())
        if found := _REGEXP_ARGUMENTS.fullmatch(mask, call.end(), end - 1):
            test = f"({_part(definition, found, 1)} regexp {_part(definition, found, 2)})"
            return definition[: call.start()] + test + definition[end:], f"regexp_like(): it is written as {test[:80]}"
    return None


def _late_event_end(definition: str) -> Substituted | None:
    found = _EVENT_END.search(masked(definition))
    if found is None or (end := _part(definition, found, 1)) < "'2038-01-18":
        return None
    return _spliced(definition, found, ""), f"ENDS {end}, which is after January 2038: the event has no end"


def _newer_uuid(definition: str) -> Substituted | None:
    found = _NEWER_UUID.search(masked(definition))
    if found is None:
        return None
    description = (
        f"{found[2]}() in the default of the column {_part(definition, found, 1)}: new rows get uuid(), which is predictable"
    )
    return _spliced(definition, found, "uuid", 2), description


def _period(definition: str) -> Substituted | None:
    mask = masked(definition)
    if found := _KEY_WITHOUT_OVERLAPS.search(mask):
        key = _part(definition, found).strip(", \n")
        return _spliced(definition, found, ""), f"{key}: overlaps are no longer refused"
    if found := _PERIOD.search(mask):
        name, start, end = (_part(definition, found, group) for group in (1, 2, 3))
        check = f"CONSTRAINT {name} CHECK ({start} < {end})"
        return _spliced(definition, found, check), f"PERIOD FOR {name}: only its check {start} < {end} is kept"
    return None


def _unversioned(definition: str) -> Substituted | None:
    found = _UNVERSIONED.search(masked(definition))
    if found is None:
        return None
    description = f"WITHOUT SYSTEM VERSIONING of the column {_part(definition, found, 1)}: every column has a history here"
    return _spliced(definition, found, "", 2), description


def _row_times(definition: str) -> Substituted | None:
    """Make ordinary columns of ROW START and ROW END, and take ROW END out of the unique keys, where MariaDB adds it."""
    period = _SYSTEM_PERIOD.search(masked(definition))
    if period is None or not _ROW_TIME.search(masked(definition)):
        return None
    end, bare = _part(definition, period, 1), _spliced(definition, period, "")
    keyed = replaced(
        bare, _LAST_KEY_PART, lambda key: f"{_part(bare, key, 1)})" if _part(bare, key, 2) == end else _part(bare, key)
    )
    plain = replaced(keyed, _ROW_TIME, lambda column: f"{_part(keyed, column, 1)} {_ROW_TIME_TYPES[column[2] or column[3]]}")
    return plain, _part(definition, period).lstrip(", \n") + ": these are ordinary columns here"


def _sequence_type(definition: str) -> Substituted | None:
    found = _SEQUENCE_TYPE.search(masked(definition))
    if found is None:
        return None
    maximum = min(int(found[3]), _SEQUENCE_MAX)
    bounded = _spliced(definition, found, str(maximum), 3)
    description = f"{found[2].strip().upper()} of the sequence {_part(definition, found, 1)}: it is a BIGINT up to {maximum}"
    return _spliced(bounded, found, "", 2), description


def _generated_primary_key(definition: str) -> Substituted | None:
    found = _PRIMARY_KEY.search(masked(definition))
    if found is None:
        return None
    return _spliced(definition, found, "UNIQUE", 1), "the primary key on a generated column: it is a unique key"


def _generated_spatial_key(definition: str) -> Substituted | None:
    generated = generated_columns(definition)
    for found in _SPATIAL_KEY.finditer(masked(definition)):
        if _part(definition, found, 1)[1:-1] in generated:
            return _spliced(definition, found, ""), _part(definition, found).strip(", \n") + ", because its column is generated"
    return None


def _gb18030(definition: str) -> Substituted | None:
    if not re.search(r"\b(?:CREATE|ALTER) (?:TABLE|DATABASE)\b", masked(definition)):  # SET NAMES describes the dump's bytes
        return None

    def unicode_name(found: re.Match[str]) -> str:
        return "utf8mb4" + found[1].replace("_chinese_ci", "_general_ci")

    for found, charset in reversed(_hex_defaults(definition)):
        if charset == "gb18030":
            text = bytes.fromhex(found[2][2:]).decode("gb18030", "replace")
            definition = _spliced(definition, found, f"0x{text.encode().hex()}", 2)
    return replaced(definition, _GB18030, unicode_name), CHARSET_REPLACED


def _hex_defaults(definition: str) -> list[tuple[re.Match[str], str]]:
    """Find the text defaults that MySQL prints as bytes because utf8mb3 lacks a character, each with its character set."""
    mask = masked(definition)
    return [
        (found, charset[1])
        for found in _HEX_DEFAULT.finditer(mask)
        if (charset := re.search(r"CHARACTER SET (\w+)", found[0]) or re.search(r"CHARSET=(\w+)", mask))
    ]


def _unassigned_default(definition: str) -> Substituted | None:
    for found, name in _hex_defaults(definition):
        charset = find_charset(name)
        if charset is None or name.startswith("utf"):
            continue
        text = bytes.fromhex(found[2][2:]).decode(charset.codec, "replace")
        if "\ufffd" in text:
            description = (
                f"in the default {found[2]} of the column {_part(definition, found, 1)}, unassigned {name} codes: they are ?"
            )
            return _spliced(definition, found, f"0x{text.encode(charset.codec, 'replace').hex()}", 2), description
    return None


# By a pattern in the target's error message.
_SUBSTITUTES: Final[dict[str, Callable[[str], Substituted | None]]] = {
    r"data type: '(?:vector|KEY|INDEX)'": _vector,
    r"(?:character set|collation): 'gb18030": _gb18030,
    r"Invalid default value": _unassigned_default,
    r"near 'json\)|data type: 'json'": _json_cast,
    r"(?i)near 'offset\b": _offset_name,
    r"regexp_like": _regexp_operator,
    r"ENDS is either invalid": _late_event_end,
    r"uuid_v[47]": _newer_uuid,
    r"'PERIOD FOR'|'WITHOUT OVERLAPS": _period,
    r"'WITHOUT SYSTEM VERSIONING'": _unversioned,
    r"'GENERATED ALWAYS AS ROW": _row_times,
    r"near 'as \w*int\b": _sequence_type,
    r"SPATIAL index must be NOT NULL": _generated_spatial_key,
    r"Primary key cannot be defined upon a generated": _generated_primary_key,
}
