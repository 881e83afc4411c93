"""The fork server: imports FaunaDB once, and forks a process for each request on its socket.

tests/harness/forking.py starts this script and sends the requests. The script imports no test or harness, so that a forked
process holds only FaunaDB and its dependencies.
"""

import atexit
import ctypes
import gc
import importlib
import io
import itertools
import json
import os
import pkgutil
import runpy
import signal
import socket
import sys
import threading
import time

from cheap_keys import use_cheap_keys

# Programs, and users of other frameworks.
NOT_PRELOADED = ("fauna.__main__", "fauna.agents.server", "fauna.dialects", "fauna.client.pytest_plugin")
RSA_KEYS = 16
REQUEST_BYTES_MAX = 1 << 17
PR_SET_PDEATHSIG = 1


def preload():
    package = importlib.import_module("fauna")
    for module in pkgutil.walk_packages(package.__path__, "fauna."):
        if not module.name.startswith(NOT_PRELOADED):
            importlib.import_module(module.name)
    importlib.import_module("cryptography.hazmat.backends.openssl")


def warm_up():
    """Do once what every server would do at its start or for its first statements."""
    from fauna.parser import parse
    from fauna.parser.lexer import AS_SENT
    from fauna.parser.normalize import normalize
    from fauna.sql.functions import sqlite

    for flags in (0, AS_SENT):
        parse("SELECT 1", flags)
        normalize("SELECT 1e0", flags)
    sqlite._scalars()


def serve(channel):
    """Fork twice for each request. Return the request and its descriptors in the new process, and exit when the socket closes."""
    server_keys = importlib.import_module("fauna.access.server_keys")
    for key in itertools.cycle(server_keys.new_rsa_key() for _ in range(RSA_KEYS)):
        message, descriptors, _, _ = socket.recv_fds(channel, REQUEST_BYTES_MAX, 3)
        if not message:
            os._exit(0)
        intermediate = os.fork()
        if not intermediate:
            if os.fork():
                os._exit(0)
            use_once(server_keys, key)
            return json.loads(message), descriptors
        os.waitpid(intermediate, 0)
        for descriptor in descriptors:
            os.close(descriptor)


def use_once(server_keys, key):
    """Make `key` the first RSA key that this process generates, which would otherwise take a third of a server's start."""
    keys = itertools.chain([key], iter(server_keys.new_rsa_key, None))
    server_keys.new_rsa_key = keys.__next__


def become(request, descriptors):
    """Give this process the state in which `exec` would have started it."""
    while os.getppid() != request["parent"]:  # adoption follows the exit of the intermediate process and has no event
        time.sleep(0.0005)
    if request["ends_with_parent"]:
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    if request["new_session"]:
        os.setsid()
    os.umask(request["umask"])
    os.chdir(request["cwd"])
    os.environ.clear()
    os.environ.update(request["environment"])
    for number, descriptor in enumerate(descriptors):
        os.dup2(descriptor, number)
        os.close(descriptor)
    sys.stdin = sys.__stdin__ = open(0, encoding=sys.stdin.encoding, errors=sys.stdin.errors, newline="\n", closefd=False)
    sys.stdout = sys.__stdout__ = reopened(sys.stdout, 1)
    sys.stderr = sys.__stderr__ = reopened(sys.stderr, 2)
    sys.path[0] = request["cwd"]
    sys.argv[1:] = request["arguments"]


def reopened(stream, descriptor):
    unbuffered = bool(os.environ.get("PYTHONUNBUFFERED"))
    binary = open(descriptor, "wb", 0 if unbuffered else -1, closefd=False)
    return io.TextIOWrapper(binary, stream.encoding, stream.errors, "\n", descriptor == 2, unbuffered)


def exit_without_teardown(status):
    """Exit as the interpreter does, but without freeing the modules, which would copy every page that the fork shares."""
    threading._shutdown()
    atexit._run_exitfuncs()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)


if __name__ == "__main__":
    preload()
    use_cheap_keys()
    warm_up()
    gc.freeze()  # a collection in a forked process would copy every page of the imported modules
    with socket.socket(fileno=int(sys.argv[1])) as channel:
        request, descriptors = serve(channel)
        become(request, descriptors)
        channel.send(str(os.getpid()).encode())
    try:
        runpy.run_module(request["module"], run_name="__main__", alter_sys=True)
    except SystemExit as ending:
        if isinstance(ending.code, int):
            exit_without_teardown(ending.code)
        raise
