"""Build script that compiles the hot-path modules with mypyc, and the C extension `fauna.native`, in the source tree.

Without a C compiler the modules run from source, and Python fallbacks replace the C extension.

    python tools/compile.py              compile; if that is impossible, print the reason and exit with status 0
                                         (status 1 with FAUNA_COMPILE=1, which CI sets; also for --native)
    python tools/compile.py --native     compile only the C extension, if it has changed (a few seconds)
    python tools/compile.py --from WHEEL take the compiled modules from a wheel of these sources
    python tools/compile.py --list       list the modules' files
    python tools/compile.py --remove     remove the compiled modules
    python tools/compile.py --remove-old remove them if a source has changed since they were compiled

With FAUNA_COMPILE=1, setup.py compiles the same modules into a wheel.

Python prefers a compiled module to its source, so a change to one of these files requires a rebuild.  `make` does that, and
the tests refuse to run compiled modules that are older than their sources.

mypyc writes a C file for each module, and these are compiled in parallel, one per processor.  A single file takes three times
as long to compile and runs no faster.  The C is patched before it is compiled: see release_order.py.

FAUNA_COMPILE_LEVEL=1 compiles at -O1 instead of -O2, in two thirds of the time. Transactions then take about 6 % more CPU time.

mypyc does not support: `continue` inside `with`; an attribute like `_thread` or `_inline` (C reads `__thread`); a subclass
outside MODULES of a class inside; a Final tuple of floats, which is treated as unset.  release_order.py refuses an
attribute that is a fixed-length tuple of objects.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import time
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCES = ROOT / "src"
MADE = ROOT / ".venv" / ".compiled"  # tells make that compiled modules exist
# These modules are compiled together, so calls among them are direct C calls.
MODULES = [
    f"fauna/{name}.py"
    for name in """
    access/secrets/column_secrets bounded_cache chain/encoding chain/merkle chain/packing client/embedded_statements clock
    cluster/failover/fence cluster/proxy/listener cluster/proxy/tls_connection coordinator/decision_records
    txn/decision_log/decisions txn/decision_log/file txn/decision_log/local_rows
    execute/auto_increment execute/executor
    execute/autocommit_writes shard/sqlite/autocommit
    execute/inserting execute/point_writes execute/row_numbering execute/run execute/scatter_gather execute/short_sort
    execute/triggered_inserting execute/writing link/interface link/placeholders link/stored_values parser/multi_statements
    parser/normalize plan/context plan/distribution plan/parameters plan/placement plan/plan plan/query plan/references
    plan/required_privileges plan/steps plan/writing result/__init__ result/packets router/backend/connection
    router/backend/replicas router/backend/response_parser router/backend/session router/backend/session_state router/commands
    router/dispatch router/offload router/prepared router/route_cache router/session
    scheduler/awaited_calls scheduler/blocking_calls scheduler/driver scheduler/inline_syncs
    scheduler/loop_driver scheduler/wakeups session/audit/rules session/binding session/diagnostics session/digest_plans
    session/embedded_shards session/fastpath/embedded_select session/fastpath/guard
    session/fastpath/select session/instance/table_locks session/lifecycle session/locking_reads
    session/next_transaction session/plan_cache session/plan_scope session/prepared_statement session/prepared_statements
    session/privileges/security_context session/reading session/run_plans session/sequences session/session
    session/session_values session/state session/state_changes session/statement session/statements/dispatch
    session/statements/transaction session/statements/xa
    session/status/digests session/status/global_counters session/status/session_counters session/status/statement_timing
    metrics/latency shard/sqlite/statement_stats
    session/table_access session/temporary_tables session/transactions session/variables shard/work_meter
    shard/conflict shard/deadlines shard/interrupt shard/keyed_change shard/memory_rows shard/row_locks shard/sqlite/branch
    shard/sqlite/chain/block_sealer shard/sqlite/chain/blocks shard/sqlite/chain/captured shard/sqlite/chain/netting
    shard/sqlite/chain/rows_to_read shard/sqlite/chain/sealed_tables shard/sqlite/connection shard/sqlite/fastpath_reader
    shard/sqlite/history/version_tables shard/sqlite/history/versions shard/sqlite/mvcc/change_capture
    shard/sqlite/mvcc/lock_waits shard/sqlite/mvcc/matched_rows shard/sqlite/mvcc/pending_writes shard/sqlite/mvcc/recent_commits
    shard/sqlite/mvcc/row_locks shard/sqlite/mvcc/savepoints shard/sqlite/mvcc/snapshot shard/sqlite/mvcc/write_set
    shard/sqlite/mvcc/private_views shard/sqlite/mvcc/deferred_inserts shard/sqlite/mvcc/mixed_mode shard/sqlite/mvcc/row_copy
    shard/sqlite/open_results shard/sqlite/read_transactions shard/sqlite/reader_pool shard/sqlite/settings shard/sqlite/shard
    shard/sqlite/shard_parts shard/sqlite/statements shard/sqlite/two_phase/prepared_branches
    shard/sqlite/two_phase/prepared_writes shard/sqlite/two_phase/recorded_texts shard/sqlite/wal/checkpoint
    shard/sqlite/wal/group_commit shard/sqlite/wal/preallocate shard/sqlite/wal/syncs_in_python shard/sqlite/writer
    shard/start_gate shard/write_lock ticket txn/commit_notifier txn/committer txn/distributed_transaction txn/recorded_commits
    txn/storage verification/fold verification/folded_changes verification/indexes verification/sums wire/client_charsets
    wire/command_phase wire/command_reply wire/commands wire/connection wire/cursors wire/execution wire/framing wire/incoming
    wire/infile wire/layers wire/offload wire/offload_reads wire/prepared_statement wire/prepared_statements wire/replies
    wire/row_codec wire/row_sender wire/rows wire/short_texts wire/simple_commands wire/text_statements
    """.split()
]
# The first two make calls direct. The indentation check takes a fifth of the compile time, and generated code does not need it.
MODULE_FLAGS = ["-fvisibility=hidden", "-fno-plt", "-Wno-misleading-indentation"]
# The call with which mypyc passes an exception to an awaited coroutine. Python warns of this form, and may raise that warning.
DEPRECATED_THROW = "PyObject_CallFunctionObjArgs(_m, type, value, traceback, NULL)"
LOG_SHOWN_CHARACTERS = 8000
NATIVE = SOURCES / "fauna" / "native"
NATIVE_MADE = NATIVE / "library.abi3.so"
NATIVE_FLAGS = ["-std=c11", "-O2", "-g1", "-Wall", "-Wextra", "-fPIC", "-fvisibility=hidden", "-fno-plt"]


def compiled() -> list[Path]:
    return [path for path in SOURCES.rglob("*.so") if path != NATIVE_MADE]


def stale() -> list[Path]:
    """Return the sources that changed, moved or were deleted after they were compiled."""
    made = {path.with_name(path.name.split(".")[0] + ".py"): path for path in compiled() if path.parent != SOURCES}
    return [source for source, path in made.items() if not source.exists() or source.stat().st_mtime > path.stat().st_mtime]


def remove() -> None:
    for path in compiled():
        path.unlink()


def obstacle() -> str:
    """Return the reason why nothing can be compiled on this machine, or ""."""
    if os.environ.get("FAUNA_COMPILE", "1") == "0":
        return "FAUNA_COMPILE is 0"
    if not any(shutil.which(name) for name in (os.environ.get("CC", "cc"), "gcc", "clang")):
        return "there is no C compiler"
    if not Path(sysconfig.get_path("include"), "Python.h").exists():
        return "Python's headers are not installed"
    return ""


def build(sources: Path, modules: list[str], into: Path | None = None) -> None:
    """Compile `modules` (paths relative to `sources`) in this process, next to their sources or to the same paths under
    `into`.
    """
    from mypyc.build import mypycify
    from parallel_build import ParallelBuild
    from release_order import mend
    from setuptools import Distribution

    level = os.environ.get("FAUNA_COMPILE_LEVEL", "2")
    target = into and str(into.resolve())
    with tempfile.TemporaryDirectory(prefix="faunadb-compile-") as scratch, contextlib.chdir(sources):
        options = ["--config-file", str(ROOT / "pyproject.toml"), "--cache-dir", f"{scratch}/mypy"]
        extensions = mypycify(
            [*options, *modules], opt_level=level, debug_level="0", target_dir=scratch, group_name="fauna", multi_file=True
        )
        for written in Path(scratch).rglob("*.c"):
            written.write_text(mend(written.read_text()))
        runtime = Path(scratch, "misc_ops.c")
        before, found, after = runtime.read_text().partition(DEPRECATED_THROW)
        assert found, "mypyc's runtime has changed: check whether it still calls throw() with three arguments"
        runtime.write_text(f"{before}PyObject_CallOneArg(_m, value){after}")
        for extension in extensions:
            extension.extra_compile_args = [*extension.extra_compile_args, *MODULE_FLAGS]
        command = ParallelBuild(Distribution({"name": "faunasql", "ext_modules": extensions, "package_dir": {"": "."}}))
        command.build_temp = scratch
        command.build_lib = target or scratch
        command.inplace = target is None
        command.ensure_finalized()
        command.run()


def for_a_package() -> bool:
    """Return whether the wheel being built gets compiled modules, which takes minutes."""
    return os.environ.get("FAUNA_COMPILE") == "1"


def take_from(wheel: Path) -> None:
    """Put the compiled modules of a wheel of these sources into the source tree, instead of compiling them again."""
    remove()
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(SOURCES, [name for name in archive.namelist() if name.endswith(".so") and "/native/" not in name])
    MADE.touch()


def build_native() -> str:
    """Compile the C extension if it is out of date.  Return the reason for a failure, or ""."""
    sources = [*NATIVE.glob("*.c"), *NATIVE.glob("*.h")]
    if NATIVE_MADE.exists() and NATIVE_MADE.stat().st_mtime > max(path.stat().st_mtime for path in sources):
        return ""
    NATIVE_MADE.unlink(missing_ok=True)
    reason = obstacle()
    if reason:
        return reason
    compiler = shlex.split(os.environ.get("CC") or next(name for name in ("cc", "gcc", "clang") if shutil.which(name)))
    new = NATIVE_MADE.with_suffix(f".{os.getpid()}.new")
    flags = [*NATIVE_FLAGS, "-I", sysconfig.get_path("include"), *shlex.split(os.environ.get("CFLAGS", ""))]

    def run(*arguments: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*compiler, *flags, *map(str, arguments)], capture_output=True, text=True)

    with tempfile.TemporaryDirectory(prefix="faunadb-native-") as scratch, ThreadPoolExecutor(os.cpu_count()) as pool:
        objects = {path: Path(scratch, f"{path.stem}.o") for path in sorted(NATIVE.glob("*.c"))}
        done = [*pool.map(lambda path: run("-c", path, "-o", objects[path]), objects)]
        made = next((each for each in done if each.returncode), None) or run("-shared", "-o", new, *objects.values())
    if made.returncode:
        new.unlink(missing_ok=True)
        return _failed(made, "native.log")
    new.replace(NATIVE_MADE)  # running processes keep the old file
    return ""


def _failed(made: subprocess.CompletedProcess[str], name: str) -> str:
    log = ROOT / "build" / name
    log.parent.mkdir(exist_ok=True)
    log.write_text(made.stdout + made.stderr)
    return f"the compiler failed, see {log}"


def _status_after_failure(log_name: str) -> int:
    """Return the exit status after a failed build, which is an error only if FAUNA_COMPILE=1 demands the build."""
    if os.environ.get("FAUNA_COMPILE") != "1":
        return 0
    log = ROOT / "build" / log_name
    if not obstacle() and log.exists():
        print(log.read_text(errors="replace")[-LOG_SHOWN_CHARACTERS:], file=sys.stderr)
    print("FAUNA_COMPILE=1 requires compiled code: fix the build, or unset the variable to run from source", file=sys.stderr)
    return 1


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--list", action="store_true", help="print the files")
    parser.add_argument("--remove", action="store_true", help="remove the compiled modules")
    parser.add_argument("--remove-old", action="store_true", help="remove the compiled modules if a source is newer")
    parser.add_argument("--native", action="store_true", help="compile only the C extension")
    parser.add_argument("--from", dest="wheel", type=Path, help="take the compiled modules from this wheel")
    parser.add_argument("--build", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.native:
        reason = build_native()
        if reason:
            print(f"the C extension fauna.native is not compiled, because {reason}: slower Python fallbacks are used")
        return _status_after_failure("native.log") if reason else 0
    if arguments.list:
        print(*(f"src/{name}" for name in MODULES))
        return 0
    if arguments.wheel:
        take_from(arguments.wheel)
        return 0
    if arguments.build:
        build(SOURCES, MODULES)
        return 0
    if arguments.remove_old and not stale():
        return 0
    remove()
    MADE.unlink(missing_ok=True)
    if arguments.remove or arguments.remove_old:
        return 0
    reason = obstacle()
    if not reason:
        print(f"compiling {len(MODULES)} modules (this takes several minutes; FAUNA_COMPILE=0 skips this)", flush=True)
        started = time.monotonic()
        made = subprocess.run([sys.executable, __file__, "--build"], capture_output=True, text=True)
        if made.returncode == 0:
            print(f"compiled in {time.monotonic() - started:.0f} s")
            return 0
        remove()
        reason = _failed(made, "compile.log")
    print(f"not compiled, because {reason}: FaunaDB runs from its sources, about a fifth slower")
    return _status_after_failure("compile.log")


if __name__ == "__main__":
    sys.exit(main())
