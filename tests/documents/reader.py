"""A simulated reader who runs the code blocks of a page in order, in an empty directory, and stops at the first failure.

    python -m tests.documents.reader PAGE [--server]

sh        run in one shell.  A long-running command gets its own terminal, and is stopped when another needs its port.
sql       run in the shell `faunadb sql -D shop`
python    run in one interpreter, with top-level await as in `python -m asyncio`
js        run as a separate file next to `node_modules`
others    saved if the first line names a file; otherwise treated as sample output

--server  first starts the README's server with its database `shop`
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import time
from pathlib import Path

from tests.documents.blocks import Block, blocks

# What goes on, and what it says when it can be used; "" is nothing.
GOES_ON = {
    r"\bfaunadb (serve|follow)\b": "ready for connections",
    r"\bcurl\b.* -N ": "",
    r"\bfaunadb changes\b.*--follow": "",
    r"\bflask\b.* run\b": "Running on",
    r"\bgunicorn\b": "Booting worker",
    r"\buvicorn\b": "startup complete",
    r"\bmanage\.py (runserver|start)\b": "Starting development server|Quit the server",
    r"\bnpm start\b": "Listening on",
}
START_TIMEOUT_S = 120
README_SERVER = """\
FAUNADB_ROOT_PASSWORD=secret faunadb serve --data ./data
export FAUNADB_PASSWORD=secret
faunadb sql -e "CREATE DATABASE shop"
"""


class Failed(Exception):
    pass


class Typed:
    """A program that is typed into, a piece at a time; `mark` makes it say that it has come so far, and how it went."""

    def __init__(self, command: list[str], mark: str) -> None:
        self._mark = mark
        self._process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
        )

    def type(self, text: str) -> str:
        assert self._process.stdin and self._process.stdout
        self._process.stdin.write(text.rstrip("\n") + "\n" + self._mark + "\n")
        self._process.stdin.flush()
        said = ""
        for line in self._process.stdout:
            before, end, status = line.partition("@@END@@")
            said += before
            if end:
                if status.strip() != "0":
                    raise Failed(said)
                return said
        raise Failed(said + "(it ended)")


class Reader:
    def __init__(self) -> None:
        self._shell = Typed(["bash"], 'echo "@@END@@$?"')
        self._python: Typed | None = None
        self._terminals: list[tuple[str, int]] = []  # the port that is taken there, and the process

    def follow(self, block: Block) -> None:
        if block.stopped:
            self.stop()
        if block.language in ("sh", "bash", "console"):
            for command in commands(block.code):
                self.run(command)
        elif block.language == "sql":
            Path(".block.sql").write_text(block.code, "utf-8")
            self.run("faunadb sql -D shop < .block.sql")
        elif block.language == "python":
            self._python = self._python or Typed([sys.executable, "-u", "-c", INTERPRETER], "@@END@@")
            say(self._python.type(block.code))
        elif block.language == "js":
            Path(".block.js").write_text(block.code, "utf-8")
            self.run("node .block.js")
        elif name := re.match(r"(?:#|//|--|<!--) ((?:[\w.-]+/)*[\w-]+\.\w+)\b", block.code):
            Path(name[1]).parent.mkdir(parents=True, exist_ok=True)
            Path(name[1]).write_text(block.code, "utf-8")

    def stop(self, port: str = "") -> None:
        """Ctrl-C in the terminal of what has that port, or in all of them."""
        for taken, process in [*self._terminals]:
            if port in (taken, ""):
                self._shell.type(f"kill -INT -- {process}; while kill -0 -- {process} 2>/dev/null; do sleep 0.05; done")
                self._terminals.remove((taken, process))

    def run(self, command: str) -> None:
        print(f"$ {command}", flush=True)
        words = re.sub(r"\s#.*", "", command)
        ready = next((said for pattern, said in GOES_ON.items() if re.search(pattern, words)), None)
        if ready is None:
            say(self._shell.type(f"{{ {command}\n}} < /dev/null"))
            return
        port = (re.search(r"--port[ =](\d+)", words) or ["", "3306"])[1] if re.search(r"faunadb (serve|follow)", words) else words
        self.stop(port)
        log = Path(f".terminal-{time.monotonic_ns()}.log")
        log.touch()
        # With job control it is a group of its own, and takes a Ctrl-C, which a shell's other background processes do not.
        process = int(self._shell.type(f"set -m\n{{ {command}\n}} > {log} 2>&1 &\nset +m; echo $!").split()[-1])
        self._terminals.append((port, -process))
        deadline = time.monotonic() + START_TIMEOUT_S
        while ready and not re.search(ready, log.read_text("utf-8")):
            if time.monotonic() > deadline or not Path(f"/proc/{process}").exists():
                raise Failed(log.read_text("utf-8"))
            time.sleep(0.05)
        say(log.read_text("utf-8"))


INTERPRETER = """
import ast, asyncio, inspect, sys, traceback
names, text, loop = {"__name__": "__main__"}, "", asyncio.new_event_loop()
for line in sys.stdin:
    if line.strip() != "@@END@@":
        text += line
        continue
    failed = 0
    try:
        awaited = eval(compile(text, "<block>", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT), names)
        if inspect.iscoroutine(awaited):
            loop.run_until_complete(awaited)
    except BaseException:
        traceback.print_exc(file=sys.stdout)
        failed = 1
    print(f"@@END@@{failed}", flush=True)
    text = ""
"""


def commands(code: str) -> list[str]:
    """Split a block into commands, joining continuation lines: after a backslash, inside quotes and in a here-document."""
    found: list[str] = []
    open_command = ""
    for line in code.splitlines():
        open_command += line + "\n"
        here = re.search(r"<<-?\s*['\"]?(\w+)", open_command)
        if line.endswith("\\") or (here and open_command.rstrip("\n").rsplit("\n", 1)[-1].strip() != here[1]):
            continue
        if subprocess.run(["bash", "-n"], input=open_command, text=True, capture_output=True, check=False).returncode:
            continue
        if open_command.strip() and not open_command.lstrip().startswith("#"):
            found.append(open_command.rstrip("\n"))
        open_command = ""
    return [*found, open_command] if open_command.strip() else found


def say(text: str) -> None:
    print(text, end="" if text.endswith("\n") or not text else "\n", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("page", type=Path)
    parser.add_argument("--server", action="store_true")
    parser.add_argument("--before", default="", help="shell commands to run first")
    parser.add_argument("--from", type=int, default=0, help="leave out as many blocks at the beginning", dest="first")
    arguments = parser.parse_args()
    reader = Reader()
    place = "the beginning"
    try:
        if arguments.server:
            reader.follow(Block("sh", README_SERVER))
        reader.follow(Block("sh", arguments.before))
        for block in blocks(arguments.page)[arguments.first :]:
            place = f"the block that ends in line {block.line}"
            if block.reason:
                print(f"--- {place}: left out: {block.reason}", flush=True)
                continue
            print(f"--- {place}: {block.language}", flush=True)
            reader.follow(block)
    except Failed as problem:
        say(str(problem))
        print(f"FAILED at {place} of {arguments.page}")
        return 1
    print("ALL DONE")
    return 0


if __name__ == "__main__":
    sys.exit(main())
