"""Modules built by `tools/compile.py` keep Python's release order: the new value is stored before the old one is released."""

from __future__ import annotations

import ast
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.unit.source_modules import statements

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tools"))

import compile as compiling  # noqa: E402
import release_order  # noqa: E402

MODULE = """
from __future__ import annotations

import asyncio
from typing import Awaitable, Callable


class Holder:
    def __init__(self, value: object) -> None:
        self.value: object = value

    def put(self, value: object) -> None:
        self.value = value


def keep(value: object) -> Callable[[], object]:
    def kept() -> object:
        return value

    return kept


async def attempts(work: Callable[[], Awaitable[None]]) -> int:
    failed = 0
    for _ in range(3):
        try:
            async with asyncio.timeout(10):
                await work()
        except ValueError:
            failed += 1
    return failed
"""

STORY = """
import asyncio
import holder

class Loud:
    def __init__(self, name, told):
        self.name, self.told = name, told

    def __del__(self):
        self.told()

# What a finalizer sees in the attribute whose old value it was is the new value.
seen = []
kept = holder.Holder(None)
for _ in range(1000):
    kept.put(Loud("old", lambda: seen.append(kept.value)))
    kept.put("new")
assert holder.__file__.endswith(".so"), holder.__file__
assert seen == ["new"] * 1000, seen[:3]

# A closure that a finalizer makes is not the one that is being released.
made = []
for number in range(1000):
    first = holder.keep(Loud(number, lambda: made.append(holder.keep("fresh"))))
    del first
    another = holder.keep("other")
    assert another() == "other"
assert [made[n]() for n in range(1000)] == ["fresh"] * 1000

# A coroutine replaces the exception that its frame holds.
async def fail():
    await asyncio.sleep(0)
    raise ValueError
assert asyncio.run(holder.attempts(fail)) == 3

# An exception that the task throws into a coroutine reaches the one that it awaits, without a deprecation warning.
async def fail_in_a_task():
    await asyncio.create_task(fail())
assert asyncio.run(holder.attempts(fail_in_a_task)) == 3
print("held")
"""


@pytest.mark.skipif(compiling.obstacle() != "", reason=compiling.obstacle())
def test_a_finalizer_sees_the_new_value_and_a_closure_of_its_own(tmp_path: Path) -> None:
    pytest.importorskip("mypyc", reason="the compiler is not installed")
    (tmp_path / "holder.py").write_text(MODULE)
    building = f"import sys; sys.path.insert(0, {str(ROOT / 'tools')!r})\nimport compile, pathlib\n"
    building += f"compile.build(pathlib.Path({str(tmp_path)!r}), ['holder.py'])"
    made = subprocess.run([sys.executable, "-c", building], capture_output=True, text=True)
    assert made.returncode == 0, made.stderr[-2000:]
    told = subprocess.run([sys.executable, "-W", "error", "-c", STORY], cwd=tmp_path, capture_output=True, text=True)
    assert (told.returncode, told.stdout) == (0, "held\n"), told.stderr[-2000:]


def test_both_shapes_are_mended() -> None:
    stored = (
        "    if (s->_x != NULL) {\n        CPy_DECREF(s->_x);\n    }\n    s->_x = v;\n    CPy_DECREF(s->_y);\n    s->_y = w;\n"
    )
    assert release_order.mend(stored) == (
        "    { PyObject *released = s->_x; s->_x = v; Py_XDECREF(released); }\n"
        "    { PyObject *released = s->_y; s->_y = w; Py_XDECREF(released); }\n"
    )
    listed = "    if (e_free_instance == NULL) {\n        e_free_instance = self;\n        Py_CLEAR(self->_x);\n        return;\n    }\n"
    assert release_order.mend(listed) == (
        "    if (e_free_instance == NULL) {\n        Py_CLEAR(self->_x);\n"
        "        if (e_free_instance == NULL) { e_free_instance = self; return; }\n    }\n"
    )


@pytest.mark.parametrize("unknown", ["    CPy_DECREF(s->_x);\n    call();\n", "    if (full) e_free_instance = self;\n"])
def test_a_shape_that_is_not_known_is_refused(unknown: str) -> None:
    with pytest.raises(release_order.UnknownShapeError):
        release_order.mend(unknown)


def test_no_class_outside_inherits_from_one_inside() -> None:
    """Python refuses that when the module is compiled, and only then."""
    inside = {path.removesuffix(".py").replace("/", ".") for path in compiling.MODULES}
    found = []
    for path in (ROOT / "src").rglob("*.py"):
        name = ".".join(path.relative_to(ROOT / "src").with_suffix("").parts)
        text = path.read_text("utf-8")
        if name in inside or not any(module in text for module in inside):
            continue
        nodes = list(statements(ast.parse(text)))
        imports = [node for node in nodes if isinstance(node, ast.ImportFrom) and node.module in inside]
        taken = {each.asname or each.name for node in imports for each in node.names}
        classes = [node for node in nodes if isinstance(node, ast.ClassDef)]
        found += [(name, each.name) for each in classes for base in each.bases if isinstance(base, ast.Name) and base.id in taken]
    assert found == []


def test_errors_of_two_compiled_classes_have_names_of_their_own() -> None:
    """A name has the type of its first error in C, and refuses the second one."""
    inside = {path.removesuffix(".py").replace("/", ".") for path in compiling.MODULES}
    found = []
    for path in compiling.MODULES:
        tree = ast.parse((ROOT / "src" / path).read_text("utf-8"))
        imports = [node for node in ast.walk(tree) if isinstance(node, ast.ImportFrom) and node.module in inside]
        compiled = {each.asname or each.name for node in imports for each in node.names}
        for function in [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]:
            first: dict[str, str] = {}
            for handler in [
                node for node in ast.walk(function) if isinstance(node, ast.ExceptHandler) and node.name and node.type
            ]:
                kind = ast.unparse(handler.type)
                if first.setdefault(handler.name, kind) != kind and first[handler.name] in compiled:
                    found.append((path, function.name, handler.name))
    assert found == []


def test_no_function_imports_from_a_module_that_its_file_has_imported_by_name() -> None:
    """The compiled name then refers to a variable that is None until that function has run."""
    found = []
    for path in compiling.MODULES:
        tree = ast.parse((ROOT / "src" / path).read_text("utf-8"))
        at_top = [node for node in tree.body if isinstance(node, ast.ImportFrom)]
        by_name = {f"{node.module}.{each.name}" for node in at_top for each in node.names} - {node.module for node in at_top}
        functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)]
        inner = {node.module for function in functions for node in ast.walk(function) if isinstance(node, ast.ImportFrom)}
        found += [(path, module) for module in by_name & inner]
    assert found == []


def test_no_private_attribute_becomes_a_word_of_c() -> None:
    """`self._inline` is `self->__inline` in C, which is none of its names."""
    words = "alignof asm attribute complex const extension imag inline label real restrict signed thread typeof volatile".split()
    found = []
    for path in compiling.MODULES:
        attributes = [
            node.attr for node in ast.walk(ast.parse((ROOT / "src" / path).read_text("utf-8"))) if isinstance(node, ast.Attribute)
        ]
        found += [(path, name) for name in attributes if name.removeprefix("_") in words and name.startswith("_")]
    assert found == []


@pytest.mark.parametrize("options", [(), ("--native",)])
@pytest.mark.parametrize(("demanded", "status"), [("", 0), ("1", 1)])
def test_a_failed_build_is_an_error_only_if_it_was_demanded(
    tmp_path: Path, options: tuple[str, ...], demanded: str, status: int
) -> None:
    script = tmp_path / "tools" / "compile.py"
    script.parent.mkdir()
    script.write_text((ROOT / "tools" / "compile.py").read_text().replace("build(SOURCES, MODULES)", "sys.exit('broken')"))
    native = tmp_path / "src" / "fauna" / "native"
    native.mkdir(parents=True)
    (native / "library.c").write_text("broken")
    done = subprocess.run(
        [sys.executable, script, *options], env={**os.environ, "FAUNA_COMPILE": demanded}, capture_output=True, text=True
    )
    assert (done.returncode, "not compiled" in done.stdout) == (status, True)
    assert ("broken" in done.stderr) == (status == 1 and not compiling.obstacle())
