"""Another Python process that a test controls statement by statement, to share a data directory with it."""

from __future__ import annotations

import ast
import os
import signal
import subprocess
import sys
import traceback
from pathlib import Path

from tests.harness.forking import ROOT, end_with_parent


class Program:
    """A process with `database`, `os` and `time` imported. With a path, `db` is its connection to the database `d` there."""

    def __init__(self, path=None, **options):
        self.process = subprocess.Popen(
            [sys.executable, "-m", __name__], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=ROOT
        )
        self.pid = self.process.pid
        if path is not None:
            self.run(f"db = database.connect(path={str(path)!r}, database='d', **{options!r})")

    def begin(self, code):
        print(repr(code), file=self.process.stdin, flush=True)

    def result(self):
        failure, value = ast.literal_eval(self.process.stdout.readline())
        assert failure is None, failure
        return value

    def run(self, code):
        """Run statements, and return the value of the last if it is an expression. It must be a literal."""
        self.begin(code)
        return self.result()

    def begin_exit(self):
        self.process.stdin.close()

    def exit(self):
        self.begin_exit()
        assert self.process.wait(60) == 0

    def suspend(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.pid, os.WSTOPPED)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
        self.process.stdin.close()
        self.process.stdout.close()


def _main():
    end_with_parent()
    names = {"Path": Path}
    exec("import os, time\nfrom fauna import database", names)
    for line in sys.stdin:
        *body, last = ast.parse(ast.literal_eval(line)).body
        is_value = isinstance(last, ast.Expr)
        try:
            exec(compile(ast.Module(body if is_value else [*body, last], []), "<test>", "exec"), names)
            outcome = None, eval(compile(ast.Expression(last.value), "<test>", "eval"), names) if is_value else None
        except Exception:  # noqa: BLE001 (the test fails with it)
            outcome = traceback.format_exc(), None
        print(repr(outcome), flush=True)


if __name__ == "__main__":
    _main()
