"""The expressions with which a short statement can crash or stall a data node.  Pure.

An ordinary account's statement is planned if it, together with the views that it reads, has such expressions.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Flag, auto
from typing import Final

from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.functions.registry import FUNCTIONS


class Hazard(Flag):
    """NESTING   an XML or spatial function or a computed boolean search, whose nested argument overflows MariaDB's stack
    GROUPS    a boolean full-text search for strings of the statement; each execution is checked with `has_too_many_groups`
    LENGTH    a function that builds a long string from short arguments
    SEARCH    a function whose time grows faster than its arguments; MariaDB checks for KILL only after the call
    """

    NONE = 0
    NESTING = auto()
    GROUPS = auto()
    LENGTH = auto()
    SEARCH = auto()

    @property
    def endangers_server(self) -> bool:
        return Hazard.NESTING in self or (Hazard.LENGTH | Hazard.SEARCH) in self


GROUPS_MAX: Final = 500
"""InnoDB recurses once for each parenthesized group of a boolean search; with its default stack, 3,000 groups crash it."""
_ADD_NO_GROUPS: Final = frozenset({"CONCAT", "LOWER", "UPPER", "TRIM"})
_OF_POINTS: Final = frozenset({"POINT", "ST_X", "ST_Y", "ST_DISTANCE_SPHERE"})
_OF_FUNCTIONS: Final = {
    name: hazard
    for hazard, names in (
        (Hazard.NESTING, "EXTRACTVALUE UPDATEXML"),
        (Hazard.LENGTH | Hazard.SEARCH, "SFORMAT"),  # MariaDB pads to any width, whatever max_allowed_packet is
        (Hazard.LENGTH, "REPEAT SPACE LPAD RPAD UNCOMPRESS WEIGHT_STRING"),
        (Hazard.SEARCH, "LOCATE INSTR POSITION REPLACE SUBSTRING_INDEX FIND_IN_SET REGEXP_INSTR REGEXP_SUBSTR"),
        (Hazard.SEARCH, "JSON_CONTAINS JSON_OVERLAPS JSON_SEARCH JSON_MERGE JSON_MERGE_PRESERVE JSON_MERGE_PATCH JSON_KEYS"),
    )
    for name in names.split()
}


def hazard_of(node: object) -> Hazard:
    """Return the hazard of one node of a syntax tree, without its operands."""
    if isinstance(node, ast.Like) or isinstance(node, ast.Binary) and node.op == "REGEXP":
        return Hazard.SEARCH
    if isinstance(node, ast.Match) and "BOOLEAN" in node.mode:
        return Hazard.GROUPS if all(map(_adds_no_groups, walk(node.against))) else Hazard.GROUPS | Hazard.NESTING
    if isinstance(node, ast.Cast) and node.to.length is not None and ("BINARY" in node.to.name or node.to.charset == "binary"):
        return Hazard.LENGTH  # it pads its operand
    if not isinstance(node, ast.Call) or node.schema is not None:
        return Hazard.NONE
    function = FUNCTIONS.get(node.name)
    if function is not None and function.of_shapes and function.name not in _OF_POINTS:
        return Hazard.NESTING
    return _OF_FUNCTIONS.get(node.name, Hazard.NONE)


def _adds_no_groups(node: object) -> bool:
    """Tell whether each parenthesis in the node's value also stands in the statement's text or arguments."""
    if isinstance(node, ast.Literal):
        return node.kind is ast.LiteralKind.STRING
    if isinstance(node, ast.Call):
        return node.schema is None and node.name in _ADD_NO_GROUPS
    if not isinstance(node, ast.Expr):  # `walk` also yields the plain fields of each expression
        return True
    return isinstance(node, (ast.Marker, ast.Collate))


def has_too_many_groups(hazards: Hazard, text: str, arguments: Iterable[bytes] = ()) -> bool:
    """Tell whether a statement with these hazards and argument packets may have a search with more than GROUPS_MAX groups."""
    return Hazard.GROUPS in hazards and text.count("(") + sum(each.count(b"(") for each in arguments) > GROUPS_MAX
