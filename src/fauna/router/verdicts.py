"""The verdicts on recent statements (`sql.pass_through`).  A statement is bound once for each digest and scope."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from hashlib import sha256
from typing import Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.catalog.values import text_of
from fauna.errors import SqlError
from fauna.parser import ast, parse_full
from fauna.parser.normalize import Normalized, normalize
from fauna.router.binding import binding_only, traced
from fauna.router.classify import Route
from fauna.session.charset import UTF8MB4
from fauna.session.long_planning import LONG_CHARACTERS, is_on_loop, scanned
from fauna.session.session import Session
from fauna.session.statement import Params
from fauna.session.statements.load_data import as_insert
from fauna.sql.bind.context import ListOutOfPlace, SlotTypes
from fauna.sql.pass_through.verdict import Verdict, verdict_of
from fauna.sqltypes import CHARS, NULL_TYPE, Kind, MustMove, decimal_type
from fauna.wire.protocol import MYSQL_TYPE_NULL
from fauna.wire.row_codec import param_decoder

VERDICTS_MAX: Final = 8192
UNSUPPORTED: Final = Verdict("a feature that FaunaDB lacks")
"""The verdict, compared by identity, on a statement that the binder refuses with error 1235."""
_NOT_SUPPORTED: Final = 1235
_UNBOUND: Final = Verdict("a statement that the binder refuses")
_ANY_DECIMAL: Final = decimal_type(18, 6)
_Key = tuple[str, int, bytes | None]


class Arguments(NamedTuple):
    """The arguments of a prepared statement.

    types       as the protocol has them
    values      decodes them; it gives None if they are not at hand
    is_pending  the statement is only being prepared
    """

    types: bytes = b""
    values: Callable[[], Params | None] = lambda: None
    is_pending: bool = False


class SlowBinding(Exception):
    """The signal that binding takes too long for the event loop.  Call `finish` in a thread, and route the statement again."""

    def __init__(self, finish: Callable[[], object]) -> None:
        self.finish = finish


class Verdicts:
    """The verdicts of all clients of a query node.  The scope's key stands for the catalog version and the settings."""

    def __init__(self) -> None:
        self._known: BoundedCache[_Key, Verdict] = BoundedCache(VERDICTS_MAX)

    def find(self, session: Session, route: Route, text: str, arguments: Arguments | None = None) -> Verdict:
        """Return the verdict on a text, or on a prepared statement.  Raise SlowBinding, or SqlError if binding is stopped."""
        scope = session.current_scope()
        if arguments is not None or not route.digest:
            key: _Key = _shortened(text), scope.key, arguments.types if arguments is not None else b""
            return self._known.get(key) or self._judge(session, key, text, None)
        if not route.segmented and (known := self._known.get((route.digest, scope.key, None))) is not None:
            return known
        normalized = normalize(text, scope.flags)
        assert normalized is not None
        verdicts = []
        for segment in {each.digest: each for each in (normalized, *normalized.more)}.values():
            key = segment.digest, scope.key, None
            verdicts.append(self._known.get(key) or self._judge(session, key, segment.text, segment))
        return min(verdicts, key=lambda each: (each.is_harmless, not each.unlisted, not each.guards))

    def _judge(self, session: Session, key: _Key, text: str, normalized: Normalized | None, *, is_slow: bool = False) -> Verdict:
        try:
            with binding_only(session, text, inline=is_on_loop()):
                return self._known.put(key, _verdict(session, text, normalized, key[2] or b""))
        except MustMove:
            raise SlowBinding(partial(self._judge, session, key, text, normalized, is_slow=True)) from None
        except (SqlError, ListOutOfPlace) as problem:
            if (stopped := session.watch.stop_reason()) is not None:
                raise stopped from None
            verdict = UNSUPPORTED if isinstance(problem, SqlError) and problem.errno == _NOT_SUPPORTED else _UNBOUND
            return self._known.put(key, verdict) if is_slow else verdict  # the error may be that of a literal


def admits(verdict: Verdict, text: str, flags: int, arguments: Arguments | None) -> bool:
    """Tell whether the literals or the parameters of this execution pass the verdict's guards."""
    if arguments is not None:
        params = arguments.values()
        return params is not None and verdict.admits(partial(_texts_of_parameter, params))
    normalized = normalize(text, flags)
    if normalized is None or normalized.rows > 1 or normalized.more:
        return False
    return verdict.admits(partial(_texts_of_literal, normalized.first_row()))


def _texts_of_parameter(params: Params, index: int) -> Iterable[str]:
    sql_type, value = params[index]
    return () if value is None else [str(text_of(sql_type)(value))]


def _texts_of_literal(literals: Sequence[object], index: int) -> Iterable[str]:
    value = literals[index]
    return [str(each).removesuffix(".0" * isinstance(each, float)) for each in (value if isinstance(value, tuple) else [value])]


def _shortened(text: str) -> str:
    return text if len(text) <= LONG_CHARACTERS else sha256(text.encode("utf-8", "surrogatepass")).hexdigest()


def _verdict(session: Session, text: str, normalized: Normalized | None, types: bytes) -> Verdict:
    statement = scanned(session, parse_full, text, session.scope.flags).statement
    statement = statement.statement if isinstance(statement, ast.Explain) else statement
    if isinstance(statement, ast.LoadData):
        return verdict_of(traced(session, as_insert(session, statement), SlotTypes()))
    if normalized is None:
        return verdict_of(traced(session, statement, _slots_of(session, types)))
    lists = frozenset([index for index, value in enumerate(normalized.first_row()) if isinstance(value, tuple)])
    return verdict_of(traced(session, statement, SlotTypes(normalized=True, lists=lists)))


def _slots_of(session: Session, types: bytes) -> SlotTypes:
    """Return types that stand for all parameter values with these type codes."""
    collation, markers = session.scope.settings.collation, []
    for code, declared in zip(types[::2], param_decoder(types, UTF8MB4).declared, strict=True):
        if declared.kind is Kind.NULL:
            markers.append(NULL_TYPE if code == MYSQL_TYPE_NULL else _ANY_DECIMAL)
        else:
            markers.append(declared.with_(collation=collation) if declared.kind in CHARS else declared)
    return SlotTypes(markers)
