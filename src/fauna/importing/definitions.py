"""Definitions from other servers: each feature that the target lacks is replaced or removed, and reported."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Container, Iterable, Iterator, Mapping
from typing import Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.catalog.mariadb import SUBSTITUTE_COLLATIONS
from fauna.catalog.number_table import numbers_of
from fauna.exporting.portable import INVISIBLE_INDEX
from fauna.exporting.snapshot import NOT_SUPPORTED
from fauna.importing.substitutes import substituted
from fauna.importing.target import as_text
from fauna.link.exceptions import Error
from fauna.link.interface import Answer, Link
from fauna.link.server_kind import is_cluster, is_faunadb
from fauna.link.sql_text import masked, replaced
from fauna.sqltypes import DECIMAL_DIGITS_MAX

TABLE_EXISTS: Final = 1050
DUPLICATE_ENTRY: Final = 1062
CHECK_FAILED: Final = 4025
FAILED_CHECK_ADVICE: Final = (
    "a row fails a CHECK, or a JSON column holds invalid JSON such as ''; correct the row in the source, "
    "or rewrite the check if the source evaluates it differently"
)
EXPRESSION_ADVICE: Final = (
    "a generated column, check or functional index may be evaluated differently here; change or drop it in the source"
)
EXPRESSION_ERRORS: Final = frozenset({1139, 1292, 1365})  # an invalid pattern, a truncated value, a division by zero
SYNTAX_ERROR: Final = 1064
UNKNOWN_COLLATION: Final = 1273
INVISIBLE_WITHOUT_DEFAULT: Final = 4108
# The notes on an event whose time has passed, with the advice to append.
_INEFFECTIVE: Final = {1544: "; its definition is kept", 1588: ""}
# A call was resolved as a stored function: no database, no such function, wrong argument count, or no privilege.
_STORED_CALL: Final = frozenset({1046, 1305, 1318, 1370})
_TOO_MANY_ARGUMENTS: Final = ", ".join(["NULL"] * 500)
FLAT_GEOMETRY: Final = (
    "the stored bytes are the same, but the target computes on a plane: distances are in degrees instead of metres, and "
    "texts such as POINT(x y) have the longitude first"
)
# Clauses that a table works without, by the word in the server's refusal.
_OPTIONAL: Final = {
    "AUTO_INCREMENT": re.compile(r" AUTO_INCREMENT=\d{19,}"),
    "SPATIAL": re.compile(r",\s*\n\s*SPATIAL\s+(?:KEY|INDEX)\b[^\n]*?(?=,?\s*\n)", re.IGNORECASE),
    "PARTITION": re.compile(r"\s*(?:/\*!\d+\s*)?PARTITION\s+BY\s(?!\s*KEY\b)[\s\S]*\Z", re.IGNORECASE),
}
_UNENFORCED_CHECK: Final = re.compile(r",\s*\n\s*CONSTRAINT\b[^\n]*\bNOT ENFORCED *(?=,?\s*\n)")
_FUNCTIONAL_INDEX: Final = re.compile(r",\s*\n\s*((?:UNIQUE )?KEY `_*` \((?:[^\n]*,)?\([^\n]*?)(?=,?\s*\n)")
_TABLE_NAME: Final = re.compile(r"CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?((?:`_*`\.)?`_*`)", re.IGNORECASE)
# MariaDB and FaunaDB skip comments with the versions 5.7.0 to 9.99.99.
_MYSQL_ONLY: Final = re.compile(
    rf"{re.escape(INVISIBLE_INDEX)}|/\*!(?:50[7-9]\d\d|[6-9]\d{{4}})\s(?P<clause>.*?)\*/|(?<=` )geomcollection\b", re.DOTALL
)
_UNICODE_COLLATION: Final = re.compile(
    r"(?P<charset>[a-z0-9]+)_(?:\w+_)?(?P<family>0900|uca1400)_(?:\w+?_)??(?P<pad>nopad_)?(?P<level>a[is]_c[is]|bin)(?:_ks)?"
)
_BEFORE_QUOTED_COLLATION: Final = re.compile(r"""\b(?:COLLATE|collation_\w+)[\s:=]*['"`]\Z""", re.IGNORECASE)
_UTF8MB4_TEXT: Final = re.compile(r"\b_utf8mb4 ?'|\b(?:charset|using) utf8mb4\)", re.IGNORECASE)
_LITERALS: Final = r"_utf8mb4'_*'(?:(?:,| and )_utf8mb4'_*')*"
# The column's collation decides these comparisons, and JSON paths have none.
_DECIDED: Final = re.compile(
    rf"`(?:\)? (?:[<=>]+|(?:not )?(?:like|between|in)) \(?{_LITERALS})"
    rf"|\b(?:json_\w+|regexp_\w+|strcmp|instr|field|nullif)\(`_*`,{_LITERALS}",
    re.IGNORECASE,
)
_COMPARISON: Final = re.compile(
    r" (?:[<=>]+|like|between|in) |\b(?:strcmp|locate|instr|field|find_in_set|nullif|least|greatest|regexp_\w+)\("
    r"|\bcase (?!when)|\b(?:distinct|union|group by|order by)\b",
    re.IGNORECASE,
)
_NULLABLE_COUNTER: Final = re.compile(r"""(?m)^  (`_*`|"_*"|\w+) [a-z](?:(?!NOT NULL).)*? AUTO_INCREMENT\b(?!=)""")
# MySQL prints DEFAULT NULL for every other nullable column, except those of the TEXT and BLOB types.
_WITHOUT_DEFAULT: Final = re.compile(
    r"(?mi)^  (`_*`) (?!\w*(?:text|blob)\b|.*\b(?:NOT NULL|DEFAULT|AUTO_INCREMENT|AS)\b)(?=.*\n)"
)
_SIZED_DOUBLE: Final = re.compile(r"(`_*`) double\((\d{1,3}),")
_ONLY_ON_UPDATE: Final = re.compile(r"(?m)^  (`_*`) \S+ NOT NULL ON UPDATE ")
_COMMON_TABLE: Final = re.compile(r"(?:\bwith (?:recursive )?|\), ?)(`_*`|[\w$]+) ?(?:\([`_, ]*\))? as \(")
Run = Callable[[str], object]


def from_mysql(definition: str) -> tuple[str, list[str]]:
    """Respell MySQL 8's versioned comments for MariaDB and FaunaDB; return the statement and the clauses that are lost."""
    lost: list[str] = []

    def respelled(found: re.Match[str]) -> str:
        if found["clause"] is None:
            return "geometrycollection" if found[0] == "geomcollection" else "IGNORED"
        clause = definition[found.start("clause") : found.end("clause")].strip()
        line = definition[definition.rfind("\n", 0, found.start()) + 1 : found.start()].strip()
        if clause == "INVISIBLE":
            return "IGNORED" if re.match(r"(?:\w+ )?KEY ", line) else clause
        if clause == "NOT ENFORCED":
            return clause
        if not clause.endswith("ENCRYPTION='N'"):
            column = re.match(r"`(?:[^`]|``)*`", line)
            effect = f": {FLAT_GEOMETRY}" if re.fullmatch(r"SRID [1-9]\d*", clause) else ""
            lost.append(f"{clause[:80]}{f' of the column {column[0]}' if column else ''}{effect}")
        return ""

    return replaced(definition, _MYSQL_ONLY, respelled), lost


def default_collation_notes(definition: str) -> list[str]:
    """Report the lines of a MySQL 8 definition that may compare texts in utf8mb4's default collation, which differs here."""
    return [
        f"{line.strip(' ,')[:80]}: may give different results, because strings that do not come from a column "
        "compare in the target's default collation of utf8mb4 instead of utf8mb4_0900_ai_ci; add COLLATE to the expression"
        for line, mask in zip(definition.split("\n"), _masked_lines(definition), strict=True)
        if _UTF8MB4_TEXT.search(rest := _DECIDED.sub("", mask)) and _COMPARISON.search(rest)
    ]


def nullable_counter(definition: str) -> str | None:
    """Return the AUTO_INCREMENT column that allows NULL, as the output of SHOW CREATE TABLE spells it."""
    found = _NULLABLE_COUNTER.search(masked(definition))
    return definition[slice(*found.span(1))] if found else None


def with_explicit_null(definition: str) -> str:
    """Add the NULL that SHOW CREATE TABLE omits after AUTO_INCREMENT, which otherwise implies NOT NULL."""
    return replaced(definition, _NULLABLE_COUNTER, lambda found: definition[slice(*found.span())] + " NULL")


def dropped_default_notes(definition: str) -> list[str]:
    """Report the columns in MySQL's SHOW CREATE TABLE that have no default there, but get an implicit one."""
    return [
        f"the column {definition[slice(*found.span(1))]} has no default in the source, but {default} here, "
        "so an INSERT may omit it"
        for pattern, default in ((_WITHOUT_DEFAULT, "DEFAULT NULL"), (_ONLY_ON_UPDATE, "the zero date"))
        for found in pattern.finditer(masked(definition))
    ]


def creation_failure(table: str, problem: Error) -> str:
    """Explain why the target refuses a table."""
    is_reserved = problem.errno == TABLE_EXISTS and numbers_of("", table)
    hint = " (the name is that of a built-in number table; rename it in the source)" if is_reserved else ""
    return f"the table {table} cannot be created: {problem.message}{hint}"


def duplicate_cause(problem: Error, table: str, left_out: Iterable[str]) -> str:
    """Explain a duplicate key by a collation that the report lists as replaced in this table; otherwise return ''."""
    pattern = re.compile(rf"(?:line \d+: )?{re.escape(table)}: (\w+ is replaced by \w+)")
    found = [match[1] for each in left_out if (match := pattern.fullmatch(each))] if problem.errno == DUPLICATE_ENTRY else []
    advice = ", which may find distinct values equal; give the column another collation in the source"
    return " and ".join(found) + advice if found else ""


def shadowed_table_notes(view: str, tables: Container[str]) -> list[str]:
    """Report a WITH query that has a table's name.  MySQL and MariaDB print references to both in the same way."""
    names = [view[slice(*found.span(1))].strip("`") for found in _COMMON_TABLE.finditer(masked(view))]
    return [
        f"references to the table {name} may now read its WITH query of that name, because the source omits the database's name"
        for name in names
        if name in tables
    ]


def full_text_notes(definition: str) -> list[str]:
    """Report a FULLTEXT index, whose results depend on server settings that no definition shows."""
    note = "its FULLTEXT index is built with the target's stopwords, word lengths and ranking, so searches may find other rows"
    return [note] if "FULLTEXT KEY" in masked(definition) else []


def wide_double_notes(definition: str) -> list[str]:
    """Report the DOUBLE(M,D) columns whose values a server prints with more digits than an SQL literal keeps."""
    return [
        f"a number of over {DECIMAL_DIGITS_MAX} digits in the default or the dumped rows of {definition[slice(*found.span(1))]} "
        "may be cut to 1e65 by a cluster, MariaDB or MySQL; an import from the running server copies the rows exactly"
        for found in _SIZED_DOUBLE.finditer(masked(definition))
        if int(found[2]) > DECIMAL_DIGITS_MAX
    ]


def legacy_text_notes(program: str, charset: str) -> list[str]:
    """Report a program whose definition the source prints partly in UTF-8 and partly in its creator's character set."""
    note = f"it was created in {charset}, so non-ASCII characters in its name and comment may be garbled; check them"
    return [] if program.isascii() or charset.startswith("utf8") else [note]


def collation_notes(link: Link, databases: Collection[str], version: str) -> Iterator[str]:
    """Report the 0900 collations of columns that keep their names but not the weights of a source with this version."""
    on_cluster = is_cluster(link)
    if not (on_cluster or is_faunadb(link) and "MariaDB" in version and "FaunaDB" not in version):
        return
    schemas = ", ".join(map(quote_for_any_mode, databases))
    for name, substitute in SUBSTITUTE_COLLATIONS.items():
        used = f"SELECT 1 FROM information_schema.columns WHERE table_schema IN ({schemas}) AND collation_name = '{name}' LIMIT 1"
        if not name.endswith("_bin") and list(link.run(used).rows):
            server, weights = ("a cluster", substitute) if on_cluster else ("FaunaDB", "MySQL's weights instead of MariaDB's")
            yield f"{server} compares {name} columns by {weights}, so some characters sort and match differently"


def scheduler_notes(link: Link, databases: Collection[str]) -> list[str]:
    """Report enabled events that will not run.  MySQL's scheduler is on by default, but FaunaDB's and MariaDB's are off."""
    query = (
        f"SELECT 1 FROM information_schema.events WHERE event_schema IN ({', '.join(map(quote_for_any_mode, databases))}) "
        "AND status = 'ENABLED' AND @@global.event_scheduler <> 'ON' LIMIT 1"
    )
    return ["the events do not run until the target's event_scheduler is ON"] if list(link.run(query).rows) else []


def hidden_function_notes(link: Link, databases: Collection[str]) -> Iterator[str]:
    """Report the stored functions that have a built-in's name.  The server warns of only some, so each gets a call that fails."""
    schemas = ", ".join(map(quote_for_any_mode, databases))
    query = (
        f"SELECT routine_name FROM information_schema.routines WHERE routine_schema IN ({schemas}) AND routine_type = 'FUNCTION'"
    )
    for name in sorted({as_text(row[0]) for row in link.run(query).rows}):
        if re.fullmatch(r"[A-Za-z][A-Za-z0-9_]*", name) and not _calls_stored_function(link, name):
            yield f"the function {name} has a reserved name; calls reach the built-in function unless they name the database"


def _calls_stored_function(link: Link, name: str) -> bool:
    try:
        link.run(f"SELECT {name}({_TOO_MANY_ARGUMENTS}) LIMIT 0")
    except Error as problem:
        return problem.errno in _STORED_CALL
    return False


def _schema_rows(link: Link, tables: Collection[tuple[str, str]], view: str, columns: str, where: str) -> Iterator[list[str]]:
    """Yield the database, table and `columns` of the distinct rows that a view of information_schema has for these tables."""
    for database in sorted({database for database, _ in tables}):
        query = (
            f"SELECT table_name, {columns} FROM information_schema.{view} "
            f"WHERE table_schema = {quote_for_any_mode(database)} AND {where}"
        )
        yield from [[database, *row] for row in dict.fromkeys(map(tuple, link.run(query).rows)) if (database, row[0]) in tables]


def missing_parent_notes(link: Link, tables: Collection[tuple[str, str]]) -> Iterator[str]:
    """Report the foreign keys of these tables, given by database and name, whose parent table the target lacks."""
    columns = "referenced_table_schema, referenced_table_name"
    for _, table, *parent in _schema_rows(link, tables, "key_column_usage", columns, "referenced_table_name IS NOT NULL"):
        if tuple(parent) not in tables:
            try:
                link.run(f"SELECT 1 FROM {quote_name(*parent)} LIMIT 0")
            except Error as problem:
                yield f"{table}: its foreign key to {'.'.join(parent)} may refuse new rows: {problem.message}"


def unreadable_column_notes(link: Link, tables: Collection[tuple[str, str]]) -> Iterator[str]:
    """Report the virtual columns of these tables whose expressions fail on a row, which an INSERT does not detect."""
    for database, table, column in _schema_rows(link, tables, "columns", "column_name", "extra LIKE 'VIRTUAL%'"):
        try:
            link.run(f"SELECT COUNT({quote_name(column)}) FROM {quote_name(database, table)}")
        except Error as problem:
            yield f"{table}.{column}: this generated column cannot be read: {problem.message}; change its type or expression"


def _masked_lines(definition: str) -> Iterator[str]:
    mask, at = masked(definition), 0
    for line in definition.split("\n"):
        yield mask[at : at + len(line)]
        at += len(line) + 1


def make(run: Run, definition: str) -> list[str]:
    """Run a CREATE or ALTER, if necessary without the features that the server lacks; return what was removed or changed."""
    messages: list[str] = []
    tried = {definition}
    while True:
        try:
            run(definition)
            return messages
        except Error as problem:
            changed = _with_known_collation(definition, problem) or _without_option(definition, problem)
            changed = changed or substituted(definition, problem)
            if changed is None or changed[0] in tried:
                return messages + _with_indexes_added_later(run, definition, problem)
            definition, what = changed
            tried.add(definition)
            messages.append(what)


def _with_known_collation(definition: str, problem: Error) -> tuple[str, str] | None:
    found = re.search(r"'(\w+)'", problem.message) if problem.errno == UNKNOWN_COLLATION else None
    known = _nearest_collation(found[1]) if found else None
    if found is None or known is None:
        return None
    mask = masked(definition)

    def respelled(name: re.Match[str]) -> str:
        is_text = mask[name.start()] == "_" and not _BEFORE_QUOTED_COLLATION.search(mask, 0, name.start())
        return name[0] if is_text else known

    return re.sub(rf"\b{found[1]}\b", respelled, definition), f"{found[1]} is replaced by {known}"


def _nearest_collation(name: str) -> str | None:
    """Replace a language's collation by the general one, and a general one by the other server family's."""
    if name.endswith("_general1400_as_ci"):
        return name.replace("general", "uca")
    if name.endswith("_general_mysql500_ci"):
        return name.replace("_mysql500", "")
    if name == "utf8mb3_tolower_ci":
        return "utf8mb3_uca1400_as_ci"
    found = _UNICODE_COLLATION.fullmatch(name)
    if found is None:
        return "utf8mb4_0900_bin" if name == "utf8mb4_nopad_bin" else None
    charset, level = found["charset"], found["level"]
    if found["family"] == "0900":
        if not level.endswith("_ci"):
            return "utf8mb4_nopad_bin"
        general, other = f"utf8mb4_0900_{level}", f"utf8mb4_uca1400_nopad_{level}"
    else:
        general = f"{charset}_uca1400_{found['pad'] or ''}{level}"
        other = f"utf8mb4_0900_{level.replace('ai_cs', 'as_cs')}"
        if charset != "utf8mb4":
            other = f"{charset}_unicode_520_ci" if level == "ai_ci" else f"{charset}_bin"
    return other if name == general else general


def _without_option(definition: str, problem: Error) -> tuple[str, str] | None:
    if problem.errno == INVISIBLE_WITHOUT_DEFAULT:
        return _with_visible_column(definition, problem)
    found = None
    if problem.errno == SYNTAX_ERROR and re.search(r"near '(?:NOT )?ENFORCED", problem.message):
        found = _UNENFORCED_CHECK.search(definition)
    elif problem.errno == NOT_SUPPORTED:
        found = next((clause.search(definition) for word, clause in _OPTIONAL.items() if word in problem.message.upper()), None)
    if found is None:
        return None
    return definition[: found.start()] + definition[found.end() :], " ".join(found[0].strip(", \n").split())[:80]


def _with_visible_column(definition: str, problem: Error) -> tuple[str, str] | None:
    for found in re.finditer(r"\n\s*(`_*`)[^\n]*( INVISIBLE)\b", masked(definition)):
        name = definition[found.start(1) : found.end(1)]
        if name in problem.message.replace("'", "`"):
            return definition[: found.start(2)] + definition[found.end(2) :], f"INVISIBLE of the column {name}: it has no default"
    return None


def _with_indexes_added_later(run: Run, definition: str, problem: Error) -> list[str]:
    """Create the table without its functional indexes, then add each one that the server accepts.

    Raises `problem` if the table has no such index."""
    mask = masked(definition)
    indexes = [definition[found.start(1) : found.end(1)] for found in _FUNCTIONAL_INDEX.finditer(mask)]
    table = _TABLE_NAME.search(mask)
    if table is None or not indexes:
        raise problem
    messages = make(run, replaced(definition, _FUNCTIONAL_INDEX, lambda found: ""))
    for index in indexes:
        try:
            messages += make(run, f"ALTER TABLE {definition[table.start(1) : table.end(1)]} ADD {index}")
        except Error as refusal:
            why = "multi-valued indexes are not supported" if " array)" in masked(index).lower() else refusal.message
            effect = "; uniqueness is no longer enforced" if index.startswith("UNIQUE") else ""
            messages.append(f"{index[:120]}: {why}{effect}")
    return messages


def ineffective_program(link: Link, answer: Answer) -> list[str]:
    """Return the server's note if a statement has created an event that will not run."""
    warnings = link.run("SHOW WARNINGS").rows if answer.warnings else ()
    return [f"{message}{_INEFFECTIVE[int(number)]}" for _, number, message in warnings if int(number) in _INEFFECTIVE]


def run_in_dependency_order(statements: Mapping[str, str], run: Callable[[str], str]) -> dict[str, str]:
    """Run statements that may depend on each other, such as CREATE VIEW; return the errors of those that fail in every
    order.

    `run` returns an error message, or '' on success.
    """
    waiting = dict(statements)
    while waiting:
        problems = {name: run(sql) for name, sql in waiting.items()}
        failed = {name: sql for name, sql in waiting.items() if problems[name]}
        if len(failed) == len(waiting):
            return {name: problems[name] for name in failed}
        waiting = failed
    return {}
