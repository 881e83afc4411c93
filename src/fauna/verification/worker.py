"""The subprocess that runs a `Worker`. It reads pickled requests from stdin and writes pickled results to stdout.

It does not use `multiprocessing`, which would run the embedding program's main module a second time.
"""

from __future__ import annotations

import os
import pickle
import signal
import sys

from fauna.encryption import keyring
from fauna.verification.work import Worker


def main() -> int:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent process ends this one
    with os.fdopen(os.dup(1), "wb") as answers:
        os.dup2(2, 1)
        requests = sys.stdin.buffer
        keyring.take_over(pickle.load(requests))
        worker = Worker(pickle.load(requests))
        while True:
            try:
                task, arguments = pickle.load(requests)
            except EOFError:
                return 0
            try:
                answer = (True, worker.run(task, arguments))
            except Exception as problem:  # noqa: BLE001 (it is raised over there)
                answer = (False, f"{type(problem).__name__}: {problem}")
            pickle.dump(answer, answers)
            answers.flush()


if __name__ == "__main__":
    sys.exit(main())
