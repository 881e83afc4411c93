"""The engine's dataclasses, such as the nodes of syntax trees and of bound statements, and types.

They differ from those of `dataclass(slots=True)` in two ways, both for speed:

- Their methods are generated on first use.  The engine has hundreds of these classes, and a program uses few of them;
  generating all methods would take a third of its start-up.
- Immutable ones are frozen only for the type checker.  A frozen dataclass sets each field through `object.__setattr__`, which
  makes it five times as slow to construct.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import MISSING, Field, dataclass, field, fields
from functools import cache
from operator import attrgetter
from reprlib import recursive_repr
from typing import TYPE_CHECKING, Any, Final, dataclass_transform

__all__ = ["immutable", "mutable", "replace"]


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
def immutable[Node](kind: type[Node]) -> type[Node]:
    """Make a dataclass with slots that is compared and hashed by its fields, unless it defines that itself."""
    return _with_slots(kind, _GENERATORS)  # type: ignore[no-any-return]


@dataclass_transform(field_specifiers=(field,))
def mutable[Node](kind: type[Node]) -> type[Node]:
    """Make a dataclass with slots that is compared by its fields, and has no hash."""
    return _with_slots(kind, _GENERATORS.keys() - {"__hash__"})  # type: ignore[no-any-return]


def _with_slots(declared: type, generated: Iterable[str]) -> Any:
    """Return the class with a slot for each field, and a placeholder for each attribute that is still to be generated."""
    body = {name: value for name, value in vars(declared).items() if name not in ("__dict__", "__weakref__")}
    own = {
        name: (annotation, body.pop(name, MISSING))
        for name, annotation in declared.__annotations__.items()
        if not annotation.startswith("ClassVar")
    }
    inherited = getattr(declared, "_declared", {})
    body.update(_declared=inherited | own, __slots__=tuple([name for name in own if name not in inherited]))
    placeholders = {name: _Placeholder() for name in generated}
    return type(declared.__name__, declared.__bases__, placeholders | body | {"__qualname__": declared.__qualname__})


class _Placeholder:
    """A class attribute that replaces itself with the generated one.  Two threads may do so at once."""

    __slots__ = ("_kind", "_name")

    def __set_name__(self, kind: type, name: str) -> None:
        self._kind, self._name = kind, name

    def __get__(self, instance: object, owner: type) -> Any:
        found = _GENERATORS[self._name](self._kind)
        setattr(self._kind, self._name, found)
        return found.__get__(instance, owner) if callable(found) else found


def _specified(kind: Any) -> dict[str, Field[Any]]:
    """Return the options of each field."""
    return {name: value if isinstance(value, Field) else field(default=value) for name, (_, value) in kind._declared.items()}


def _compiled(kind: type, name: str, parameters: str, lines: list[str], constants: dict[str, object]) -> Any:
    exec("\n ".join([f"def {name}({parameters}):", *lines]), constants)
    method: Any = constants.pop(name)
    method.__qualname__ = f"{kind.__qualname__}.{name}"
    return method


def _init(kind: type) -> Any:
    positional: list[str] = []
    keywords: list[str] = []
    lines = []
    constants: dict[str, object] = {"_MISSING": MISSING}
    for name, each in _specified(kind).items():
        parameter, value = name, name
        if each.default_factory is not MISSING:
            constants[f"_new_{name}"] = each.default_factory
            parameter, value = f"{name}=_MISSING", f"_new_{name}()" + f" if {name} is _MISSING else {name}" * each.init
        elif each.default is not MISSING:
            constants[f"_default_{name}"] = each.default
            parameter, value = f"{name}=_default_{name}", name if each.init else f"_default_{name}"
        if each.init:
            (keywords if each.kw_only is True else positional).append(parameter)
        lines.append(f"self.{name} = {value}")
    lines.append("self.__post_init__()" if hasattr(kind, "__post_init__") else "pass")
    return _compiled(kind, "__init__", ", ".join(["self", *positional, *["*"] * bool(keywords), *keywords]), lines, constants)


def _eq(kind: type) -> Any:
    equal = " and ".join([f"self.{name} == other.{name}" for name, each in _specified(kind).items() if each.compare])
    lines = ["if self is other: return True", "if other.__class__ is not self.__class__: return NotImplemented"]
    return _compiled(kind, "__eq__", "self, other", [*lines, f"return {equal or True}"], {})


def _hash(kind: type) -> Any:
    values = "".join([f"self.{name}, " for name, each in _specified(kind).items() if each.compare])
    return _compiled(kind, "__hash__", "self", [f"return hash(({values}))"], {})


def _repr(kind: type) -> Any:
    names = [name for name, each in _specified(kind).items() if each.repr]

    @recursive_repr()
    def __repr__(self: object) -> str:  # noqa: N807
        return f"{type(self).__qualname__}({', '.join([f'{name}={getattr(self, name)!r}' for name in names])})"

    return __repr__


def _match_args(kind: type) -> tuple[str, ...]:
    return tuple([name for name, each in _specified(kind).items() if each.init and each.kw_only is not True])


def _fields(kind: Any) -> Any:
    """Return what the functions of `dataclasses` read."""
    body = {name: value for name, (_, value) in kind._declared.items() if value is not MISSING}
    body |= {"__annotations__": {name: annotation for name, (annotation, _) in kind._declared.items()}, "__doc__": kind.__name__}
    model: Any = dataclass(init=False, repr=False, eq=False)(type(kind.__name__, (), body))
    return model.__dataclass_fields__


_GENERATORS: Final[dict[str, Callable[[type], Any]]] = {
    "__init__": _init, "__eq__": _eq, "__hash__": _hash, "__repr__": _repr, "__match_args__": _match_args,
    "__dataclass_fields__": _fields,
}  # fmt: skip


@cache
def _layout(kind: Any) -> tuple[Callable[[object], tuple[object, ...]], dict[str, int]]:
    names = [each.name for each in fields(kind)]
    return attrgetter("__class__", *names), {name: place for place, name in enumerate(names, 1)}


if TYPE_CHECKING:
    from dataclasses import replace  # whose calls the type checker understands
else:

    def replace(node, /, **changes):
        """Do as `dataclasses.replace`, faster, for a class whose constructor takes every field by position."""
        read, places = _layout(type(node))
        values = list(read(node))
        for name, value in changes.items():
            values[places[name]] = value
        return values[0](*values[1:])
