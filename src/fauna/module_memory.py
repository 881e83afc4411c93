"""Compaction of a server's imported modules, which saves about ten megabytes.

- Docstrings and annotations are dropped. Python keeps a separate function object for each function's annotations.
- Frozen dataclasses share one `__repr__`, `__eq__`, `__hash__`, `__setattr__` and `__delattr__` instead of generated ones.
- The code that compiled modules run only at import is unmapped.

Python seldom returns freed memory to the system. Each module is therefore compacted as soon as it is imported, so that the next
module reuses the memory.
"""

from __future__ import annotations

import ctypes
import dataclasses
import gc
import inspect
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from operator import attrgetter, is_
from types import CodeType, FunctionType, ModuleType
from typing import Any, Final, NoReturn

_OWN: Final = "fauna."
_DOCUMENTED: Final = ("fauna.cli", "fauna.web.api")  # their docstrings are the help texts and the OpenAPI document


class _Loader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        compact_module(module)


class _Finder:
    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path, target)
        if spec is not None and type(spec.loader) is SourceFileLoader:
            spec.loader = _Loader(name, spec.loader.path)
        return spec


def begin_compacting() -> None:
    """Compact each module when it is imported, until `end_compacting`."""
    sys.meta_path.insert(sys.meta_path.index(PathFinder), _Finder)


def end_compacting() -> None:
    """Leave later imports as they are. A server calls this when it is ready."""
    if _Finder in sys.meta_path:
        sys.meta_path.remove(_Finder)
    if sys.platform == "linux" and (compiled := sys.modules.get("fauna__mypyc")) is not None:
        ctypes.CDLL(compiled.__file__).fauna_release_startup_code()  # see tools/compile.py


def compact_imported() -> None:
    """Compact FaunaDB's compiled modules, and those that were imported without `begin_compacting`."""
    for name, module in list(sys.modules.items()):
        is_own = name.startswith(_OWN) and module is not None  # None marks a module whose import is blocked
        if is_own and not isinstance(module.__spec__ and module.__spec__.loader, _Loader):
            compact_module(module)
    gc.collect()


def compact_module(module: ModuleType) -> None:
    """Drop a module's docstrings and function annotations. In FaunaDB's own modules, also compact the classes."""
    if module.__name__.startswith(_DOCUMENTED):
        return
    module.__doc__ = None
    for value in list(vars(module).values()):
        if isinstance(value, FunctionType) and value.__module__ == module.__name__:
            _drop_documentation(value)
        elif isinstance(value, type) and value.__module__ == module.__name__:
            _compact_class(value)


def _compact_class(cls: type) -> None:
    for member in vars(cls).values():
        _drop_documentation(member)
    if not cls.__module__.startswith(_OWN):
        return
    cls.__doc__ = None
    if "__dataclass_fields__" in vars(cls):
        cls.__annotations__ = {}  # each `Field` keeps its own type
        compact(cls)


def _drop_documentation(member: object) -> None:
    if isinstance(member, FunctionType):
        member.__annotate__ = member.__doc__ = None
        member.__code__ = _undocumented(member.__code__)
    elif isinstance(member, property):
        _drop_documentation(member.fget)
    elif isinstance(member, (classmethod, staticmethod)):
        _drop_documentation(member.__func__)


def _undocumented(code: CodeType) -> CodeType:
    """Return a function's code without its docstring, and without the docstrings and annotations of its inner functions."""
    if code.co_name == "__annotate__" and not code.co_freevars:
        return _no_annotations.__code__
    constants = [_undocumented(each) if isinstance(each, CodeType) else each for each in code.co_consts]
    if code.co_flags & inspect.CO_HAS_DOCSTRING:
        constants[0] = None
    return code if all(map(is_, constants, code.co_consts, strict=True)) else code.replace(co_consts=tuple(constants))


def _no_annotations(format: int, /) -> dict[str, object]:
    return {}


def compact(cls: Any) -> None:
    """Replace the generated methods of a frozen dataclass with slots by shared ones that behave the same."""
    if not cls.__dataclass_params__.frozen or "__slots__" not in vars(cls):
        return
    cls.__setattr__, cls.__delattr__ = _refuse_assignment, _refuse_deletion
    if _is_generated(vars(cls).get("__repr__")):
        cls.__repr__ = _describe
    compared = [field.name for field in dataclasses.fields(cls) if field.compare]
    is_hashed_alike = all(field.hash is None for field in dataclasses.fields(cls))
    # A key must keep its hash, which is that of a tuple. For one name, attrgetter returns no tuple.
    if len(compared) > 1 and is_hashed_alike and all(_is_generated(vars(cls).get(name)) for name in ("__eq__", "__hash__")):
        cls._compared_values, cls.__eq__, cls.__hash__ = attrgetter(*compared), _equals, _hash


def _is_generated(method: Any) -> bool:
    function = getattr(method, "__wrapped__", method)
    return isinstance(function, FunctionType) and function.__code__.co_filename == "<string>"


def _equals(self: Any, other: Any) -> Any:
    if other.__class__ is not self.__class__:
        return NotImplemented
    return self is other or self._compared_values(self) == self._compared_values(other)


def _hash(self: Any) -> int:
    return hash(self._compared_values(self))


def _refuse_assignment(self: object, name: str, value: object) -> NoReturn:
    raise dataclasses.FrozenInstanceError(f"cannot assign to field {name!r}")


def _refuse_deletion(self: object, name: str) -> NoReturn:
    raise dataclasses.FrozenInstanceError(f"cannot delete field {name!r}")


def _describe(self: Any) -> str:
    """Return the same text as the generated `__repr__`; stored checksums depend on it."""
    shown = ", ".join([f"{field.name}={getattr(self, field.name)!r}" for field in dataclasses.fields(self) if field.repr])
    return f"{type(self).__qualname__}({shown})"
