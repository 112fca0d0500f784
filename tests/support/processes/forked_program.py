"""Runs in each fork of the template: becomes what a new Python would be, and runs the program."""

import atexit
import io
import json
import os
import runpy
import socket
import sys
import time
from pathlib import Path
from types import ModuleType

import tangleway.basics.plain_structlog  # noqa: F401 (first, as in each program)
from tangleway.supervision.forking import FORK_SERVER
from tangleway.supervision.parent_death import tie_to_parent
from tests.support.processes.forked_parts import forking_parts
from tests.support.processes.forked_process import COMMAND, ENTRY, MAY_CUSTOMIZE_LATE, Template


def main(variables, program, *arguments):
    os.environ.clear()
    os.environ.update(json.loads(variables))
    time.tzset()
    open_streams()
    sys.path[1:1] = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))

    if program == COMMAND or (program, *arguments[:1]) == ("-m", "tangleway"):
        own = own_template()
        atexit.register(own.close)
        forking_parts(lambda: own).start()
    elif program == str(FORK_SERVER):  # Its channel has come as the standard input.
        arguments = (str(os.dup(0)), *arguments[1:])
        silence(0)

    sys.orig_argv = [sys.executable, program, *arguments]
    customize = Path(sys.path[1], "sitecustomize.py")
    if MAY_CUSTOMIZE_LATE in os.environ and customize.exists():
        runpy.run_path(str(customize))  # Only now, or its parts would get it twice.

    if program == "-m":
        sys.argv, sys.path[0] = list(arguments), str(Path.cwd())
        runpy.run_module(arguments[0], run_name="__main__", alter_sys=True)
    elif program == "-c":
        sys.argv, sys.path[0] = [program, *arguments[1:]], ""
        sys.modules["__main__"] = module = ModuleType("__main__")
        exec(arguments[0], vars(module))
    else:
        run_script(program, *arguments)


def run_script(script, *arguments):
    sys.argv, sys.path[0] = [script, *arguments], str(Path(script).absolute().parent)
    runpy.run_path(script, run_name="__main__")


def open_streams():
    """Replace the template's streams, which remember what kind of file they had."""
    is_unbuffered = bool(os.environ.get("PYTHONUNBUFFERED"))
    sys.stdin = sys.__stdin__ = os.fdopen(0, closefd=False)
    for number, name, errors in ((1, "stdout", "strict"), (2, "stderr", "backslashreplace")):
        stream = io.TextIOWrapper(
            os.fdopen(number, "wb", buffering=0 if is_unbuffered else -1, closefd=False),
            errors=errors,
            line_buffering=number == 2 or os.isatty(number),
            write_through=is_unbuffered,
        )
        setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)


def own_template():
    """Fork a template for a command's parts, so that they end with the command, as real ones do."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    command = os.getpid()
    if pid := os.fork():
        theirs.close()
        return Template(pid, ours)

    ours.close()
    os.setpgid(0, 0)
    tie_to_parent(command)
    silence(0, 1, 2)
    run_script(str(FORK_SERVER), str(theirs.detach()), ENTRY, "")
    sys.exit()  # This is a part, and its program has ended.


def silence(*numbers):
    with Path(os.devnull).open("r+b") as nothing:
        for number in numbers:
            os.dup2(nothing.fileno(), number)


def leave_quickly(codes):
    """Skip the unloading of all modules, which takes ten times as long as the fork."""
    if codes and isinstance(codes[0], int):
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(codes[0])


if __name__ == "__main__":
    exit_codes = []
    atexit.register(leave_quickly, exit_codes)  # The program's own functions run before it.
    try:
        main(*sys.argv[1:])
        sys.exit()
    except SystemExit as end:
        exit_codes.append(end.code or 0)
        raise
