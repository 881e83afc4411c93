"""The SET expressions of LOAD DATA, for a field that is not valid in the file's character set.  Pure.

Text cannot hold invalid bytes, so the field's variable has question marks for them. A second argument has the bytes of such a
field, and is NULL for a valid one. An expression uses it wherever only bytes matter.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Final, cast

from fauna.parser import ast
from fauna.parser.trees import replaced, walk

_OF_BYTES: Final = frozenset({
    "HEX", "TO_BASE64", "MD5", "SHA", "SHA1", "SHA2", "CRC32", "CRC32C", "LENGTH", "OCTET_LENGTH", "BIT_LENGTH", "COMPRESS",
    "UNCOMPRESS", "AES_ENCRYPT", "AES_DECRYPT",
})  # fmt: skip


class ExactBytes:
    """The rewriter of one assignment.

    variables  the markers of the fields that go to user variables
    bytes_of   returns the marker of the second argument of such a field
    as_text    the fields that the rewritten expression still reads as text
    """

    def __init__(self, variables: Collection[int], bytes_of: Callable[[int], ast.Marker]) -> None:
        self.as_text: set[int] = set()
        self._variables = variables
        self._bytes_of = bytes_of

    def rewritten(self, value: ast.Expr, *, is_stored_as_bytes: bool) -> ast.Expr:
        return self._exact(value) if is_stored_as_bytes else cast(ast.Expr, replaced(value, self._replacement))

    def _replacement(self, node: object) -> ast.Expr | None:
        match node:
            case ast.Call(name, args, None) if name in _OF_BYTES:
                return replace(node, args=tuple(map(self._exact, args)))
            case ast.Unary("BINARY") | ast.Cast(to=ast.TypeName("BINARY")) | ast.ConvertUsing(charset="binary"):
                return replace(node, operand=self._exact(node.operand))
            case ast.Marker(index) if index in self._variables:
                self.as_text.add(index)
        return None

    def _exact(self, value: ast.Expr) -> ast.Expr:
        """Return an expression that is `value` for valid fields, and otherwise computes it from their bytes."""
        fields = sorted({node.index for node in walk(value) if isinstance(node, ast.Marker) and node.index in self._variables})
        raw = {field: self._bytes_of(field) for field in fields}
        if not raw:
            return value

        def as_bytes(node: object) -> ast.Expr | None:
            return ast.Call("IFNULL", (raw[node.index], node)) if isinstance(node, ast.Marker) and node.index in raw else None

        are_valid = ast.Call("ISNULL", (ast.Call("COALESCE", tuple(raw.values())),))
        return ast.Call("IF", (are_valid, value, cast(ast.Expr, replaced(value, as_bytes))))
