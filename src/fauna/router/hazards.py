"""The expressions with which a short statement can crash or stall a data node.  Pure.

An ordinary account's statement is planned if it, together with the views that it reads, has such expressions.
"""

from __future__ import annotations

from enum import Flag, auto
from typing import Final

from fauna.parser import ast
from fauna.sql.functions.registry import FUNCTIONS


class Hazard(Flag):
    """NESTING   an XML or spatial function, whose deeply nested argument overflows MariaDB's stack
    LENGTH    a function that builds a long string from short arguments
    SEARCH    a function whose time grows faster than its arguments; MariaDB checks for KILL only after the call
    """

    NONE = 0
    NESTING = auto()
    LENGTH = auto()
    SEARCH = auto()

    @property
    def endangers_server(self) -> bool:
        return Hazard.NESTING in self or (Hazard.LENGTH | Hazard.SEARCH) in self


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
    if isinstance(node, ast.Cast) and node.to.length is not None and ("BINARY" in node.to.name or node.to.charset == "binary"):
        return Hazard.LENGTH  # it pads its operand
    if not isinstance(node, ast.Call) or node.schema is not None:
        return Hazard.NONE
    function = FUNCTIONS.get(node.name)
    if function is not None and function.of_shapes and function.name not in _OF_POINTS:
        return Hazard.NESTING
    return _OF_FUNCTIONS.get(node.name, Hazard.NONE)
