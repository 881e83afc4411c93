"""Notes on what a definition keeps in its text, but may not keep in its effect."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from fauna.foreign.context import Context, Server
from fauna.foreign.expressions import operator_after, untyped_extractions
from fauna.foreign.tree import PROGRAMS, Node, Phrase, Tree
from fauna.parser.lexer import QUOTED, STRING, WORD
from fauna.sqltypes import DECIMAL_DIGITS_MAX

_NAMES_MAX: Final = 20
_OPERATORS: Final = frozenset({"=", "<", ">", "<=", ">=", "<>", "<=>", "LIKE", "BETWEEN", "IN"})
_COMPARING: Final = ("STRCMP", "INSTR", "FIELD", "NULLIF", "REGEXP_", "LOCATE", "FIND_IN_SET", "LEAST", "GREATEST")
_BUILDING_JSON: Final = ("JSON_OBJECT", "JSON_ARRAY", "JSON_SET", "JSON_INSERT", "JSON_REPLACE")


def notes_on(tree: Tree, context: Context) -> Iterator[str]:
    """Yield the notes on an adapted table, view or stored program."""
    if context.source.is_mysql_8 and context.target.is_mariadb and tree.kind in (*PROGRAMS, "TABLE", "VIEW"):
        yield from _default_collations(tree)
        yield from differences(tree)
    if context.source.is_mysql:
        yield from dropped_defaults(tree)
    if context.source.is_other:
        yield from _full_text(tree)
        yield from _time_zones(tree)
        yield from _shadowed_tables(tree, context)


def _default_collations(tree: Tree) -> Iterator[str]:
    for phrase in tree.elements if tree.kind == "TABLE" else [tree.top]:
        texts = [token for token in phrase.tokens() if token.key == "_UTF8MB4" and token.next.kind == STRING]
        decided = {_compared_with_column(text) for text in texts}
        converts = any(
            each.key == "UTF8MB4" and each.prev.key in ("CHARSET", "USING") and not each.next for each in phrase.tokens()
        )
        if (converts or not all(decided)) and any(_compares(token) and token not in decided for token in phrase.tokens()):
            yield (
                f"{str(phrase)[:80]}: may give different results, because strings that do not come from a column compare in "
                "the target's default collation of utf8mb4 instead of utf8mb4_0900_ai_ci; add COLLATE to the expression"
            )


def _compares(token: Node) -> bool:
    is_keyword = token.key in ("DISTINCT", "UNION", "BY") or token.key == "CASE" and token.next.key != "WHEN"
    return is_keyword or token.key in _OPERATORS and bool(token.gap) or token.is_call and token.key.startswith(_COMPARING)


def _compared_with_column(literal: Node) -> Node | None:
    """Return the operator or function in which a column's collation applies to a literal, or which takes a JSON path."""
    before, group = literal.prev, literal.up
    while before.key in (",", "AND", "_UTF8MB4") or before.kind == STRING:
        before = before.prev
    if before.kind == QUOTED and not before.prev and group.prev.key.startswith(("JSON_", *_COMPARING[:5])):
        return group.prev
    operator = before or group.prev
    operand = operator.prev.prev if operator.prev.key == "NOT" else operator.prev
    column = operand.inner[-1] if operand.inner else operand
    return operator if operator.key in _OPERATORS and column.kind == QUOTED else None


def differences(tree: Tree) -> Iterator[str]:
    """Report the expressions that are known to give other results than in MySQL."""
    top, effects = tree.top, []
    if top.calls("REGEXP_SUBSTR"):
        effects.append("REGEXP_SUBSTR returns '' instead of NULL if nothing matches")
    if any(_after(call) in ("&", "|", "^", "<<", ">>") for call in top.calls("INET6_ATON", "UNHEX", "UUID_TO_BIN")):
        effects.append("bit operators convert binary strings to numbers")
    if top.find("WITH", "LOCAL", "CHECK"):
        effects.append("LOCAL CHECK OPTION does not apply the check options of inner views")
    beside = {key for call in untyped_extractions(top) for key in (call[0].prev.key, operator_after(call))}
    if beside & _OPERATORS - {"LIKE", "BETWEEN"}:
        effects.append(
            'a comparison with JSON_EXTRACT ignores the JSON type, so that "9" equals 9, '
            "and IN treats the quotes as part of a string"
        )
    declares_json = any(token.key == "JSON" and token.prev.key not in ("RETURNS", "AS") for token in tree.tokens)
    if tree.kind in PROGRAMS and declares_json and any(token.key.startswith(_BUILDING_JSON) for token in tree.tokens):
        effects.append("a JSON parameter or variable is embedded in a document as a string; wrap it in JSON_EXTRACT(…, '$')")
    yield from [f"may give different results than in MySQL: here {effect}" for effect in effects]


def _after(phrase: Phrase) -> str:
    """Return the key that follows a phrase and any closing parentheses."""
    node = phrase[-1]
    while node and not node.next:
        node = node.up
    return node.next.key


def dropped_defaults(tree: Tree) -> Iterator[str]:
    """Report the columns without a default that get an implicit one.  MySQL prints DEFAULT NULL except for TEXT and BLOB."""
    for column in tree.columns if tree.verb == "CREATE" else ():
        if column.is_shown and not column.has("DEFAULT", "AUTO_INCREMENT", "AS"):
            is_required = column.find("NOT", "NULL")
            if column.find("ON", "UPDATE") if is_required else not column.type.key.endswith(("TEXT", "BLOB")):
                default = "the zero date" if is_required else "DEFAULT NULL"
                yield f"the column {column.name.text} has no default in the source, but {default} here, so an INSERT may omit it"


def _full_text(tree: Tree) -> Iterator[str]:
    if tree.of_kind("FULLTEXT"):
        yield "its FULLTEXT index is built with the target's stopwords, word lengths and ranking, so searches may find other rows"


def _computed(tree: Tree) -> list[Phrase]:
    """Return the expressions of a table's generated columns, checks and functional keys."""
    found = [phrase for each in tree.elements for phrase in (each.expression, each.check) if phrase]
    return found + [each for each in tree.elements if each.is_functional_key]


def _time_zones(tree: Tree) -> Iterator[str]:
    used = {token.value.lower() for phrase in _computed(tree) for token in phrase.tokens() if token.kind in (QUOTED, WORD)}
    columns = [each for each in tree.columns if each.type.key == "TIMESTAMP"]
    if names := listed(each.name.text for each in columns if each.expression or each.name.value.lower() in used):
        yield (
            f"its generated columns, checks and indexes convert the TIMESTAMP {names} in UTC, and a single FaunaDB server does "
            "so for later rows too; there, ALTER TABLE … TIME_ZONE = 'Europe/Berlin' computes them again in another zone"
        )


def _shadowed_tables(tree: Tree, context: Context) -> Iterator[str]:
    """Report a WITH query that has a table's name.  MySQL and MariaDB print references to both in the same way."""
    for name in tree.tokens if tree.kind == "VIEW" else ():
        after = name.next.next if name.next.key == "(" else name.next
        is_query = name.prev.key in ("WITH", "RECURSIVE", ",") and (after.key, after.next.key) == ("AS", "(")
        if is_query and name.value in context.relations:
            yield (
                f"references to the table {name.value} may now read its WITH query of that name, "
                "because the source omits the database's name"
            )


def wide_doubles(tree: Tree) -> list[str]:
    """Report the DOUBLE(M,D) columns whose values a server prints with more digits than an SQL literal keeps."""
    return [
        f"a number of over {DECIMAL_DIGITS_MAX} digits in the default or the dumped rows of {column.name.text} "
        "may be cut to 1e65 by a cluster, MariaDB or MySQL; an import from the running server copies the rows exactly"
        for column in tree.columns
        if column.type.key == "DOUBLE" and column.parts and int(str(column.parts[0])) > DECIMAL_DIGITS_MAX
    ]


def legacy_text(program: str, charset: str) -> list[str]:
    """Report a program whose definition the source prints partly in UTF-8 and partly in its creator's character set."""
    note = f"it was created in {charset}, so non-ASCII characters in its name and comment may be garbled; check them"
    return [] if program.isascii() or charset.startswith("utf8") else [note]


def has_expressions(tree: Tree) -> bool:
    """Tell whether a table has a generated column, a computed default, a functional key, or a check besides JSON_VALID."""
    defaults = [column.find("DEFAULT").next for column in tree.columns]
    is_computed = any(each.key == "(" or each.is_call and each.key != "CURRENT_TIMESTAMP" for each in defaults)
    return is_computed or any([node.key for node in phrase] != ["JSON_VALID", "("] for phrase in _computed(tree))


def is_other_dialect(version: str) -> bool:
    """Tell whether a server of this version evaluates some expressions differently from MariaDB 10."""
    return not Server(version).is_mariadb or Server(version).release[:1] != (10,)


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
