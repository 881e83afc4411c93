"""An owner in a process of its own, for a forked child whose parent had the directory open and has since left it.

SQLite must not open a file again whose state it has inherited through a fork. The stand-in ends once nobody uses it.
"""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Final

from fauna.deferred import importing
from fauna.errors import InUse, StartError
from fauna.settings import Settings

_UNUSED_S: Final = 2.0
_POLL_S: Final = 0.05


def start_stand_in(path: Path, settings: Settings) -> None:
    """Return once the stand-in can be joined; raise StartError as opening the directory would."""
    process = subprocess.Popen(
        [sys.executable, "-P", "-c", f"from {__name__} import main; main()"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL, env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}, start_new_session=True,
    )  # fmt: skip
    assert process.stdin is not None and process.stdout is not None
    with process.stdout:
        with process.stdin:
            pickle.dump((path, settings), process.stdin)
        outcome = process.stdout.read()
    threading.Thread(target=process.wait, name="fauna-stand-in", daemon=True).start()
    if not outcome:
        raise StartError(f"a forked process cannot open '{path}' after its parent", "open the database only after the fork")
    if (failure := pickle.loads(outcome)) is not None:  # from this process's own child
        raise (InUse if failure[0] else StartError)(*failure[1:])


def main() -> None:
    with importing():
        from fauna.client.sharing.owner import open_owner

    path, settings = pickle.load(sys.stdin.buffer)
    asked = threading.Event()
    try:
        owner = open_owner(path, settings, lambda _: asked.set())
    except StartError as problem:
        _report((isinstance(problem, InUse), problem.message, problem.hint))
        return
    try:
        owner.listen()
        _report(None)
        used_s = time.monotonic()
        while not asked.wait(_POLL_S) and time.monotonic() < used_s + _UNUSED_S:
            used_s = used_s if owner.is_unused else time.monotonic()
        owner.drain(lambda: True)
    finally:
        owner.dismiss()
        owner.instance.close()


def _report(outcome: object) -> None:
    os.write(1, pickle.dumps(outcome))
    os.dup2(2, 1)
