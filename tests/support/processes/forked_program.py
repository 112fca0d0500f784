"""Runs in each fork of the template: runs the command, a module, a script or some code."""

import atexit
import os
import runpy
import sys
from pathlib import Path
from types import ModuleType

import tangleway.basics.plain_structlog  # noqa: F401 (first, as in each program)
from tangleway.cli.running.acting_user import act_as_owner
from tangleway.cli.running.shared_modules import shared_modules
from tangleway.supervision import early_fork, fork_server, launch
from tests.support.processes.forked_parts import forking_parts
from tests.support.processes.forked_process import COMMAND, MAY_CUSTOMIZE_LATE, Template
from tests.support.project import ROOT


def main(program, *arguments):
    if sys.path[-1] == str(Path.cwd()) != str(ROOT):  # A fork searches it; a new Python does not.
        sys.path.pop()
    sys.path.insert(0, os.devnull)  # the place of the program's own folder, which `-P` leaves empty
    if is_safe := program == "-P":
        program, *arguments = arguments

    def search_first(folder):
        sys.path[0] = os.devnull if is_safe else str(folder)

    if program == COMMAND:
        fork_parts(arguments)
    elif (program, *arguments[:1]) == ("-m", "tangleway"):
        fork_parts(arguments[1:])
    elif (program, *arguments[:1]) == ("-m", fork_server.__name__):
        # Its channel has come as the standard input.
        arguments = (arguments[0], str(os.dup(0)), *arguments[2:])
        with Path(os.devnull).open("rb") as nothing:
            os.dup2(nothing.fileno(), 0)

    sys.orig_argv = [sys.executable, program, *arguments]
    customize = Path(os.environ.get("PYTHONPATH", "").split(os.pathsep)[0], "sitecustomize.py")
    if MAY_CUSTOMIZE_LATE in os.environ and customize.exists():
        runpy.run_path(str(customize))  # Only now, or its parts would get it twice.

    if program == "-m":
        sys.argv = list(arguments)
        search_first(Path.cwd())
        sys.modules.pop(fork_server.main_module(arguments[0]), None)
        runpy.run_module(arguments[0], run_name="__main__", alter_sys=True)
    elif program == "-c":
        sys.argv = [program, *arguments[1:]]
        search_first("")
        sys.modules["__main__"] = module = ModuleType("__main__")
        exec(arguments[0], vars(module))
    else:
        sys.argv = [program, *arguments]
        search_first(Path(program).absolute().parent)
        if program == launch.__file__:  # Its module runs again, under another name.
            sys.modules.pop(fork_server.main_module(arguments[1]), None)
        runpy.run_path(program, run_name="__main__")


def fork_parts(arguments):
    """Let a command that has no fork server, such as `ledger run`, fork its parts all the same."""
    if shared_modules(arguments):
        return
    act_as_owner(arguments)  # As in the command, root switches before it starts a process.
    if request := early_fork.fork_early(()):
        fork_server.run(request)
        sys.exit()  # This is a part, and its program has ended.

    if server := early_fork.take_early_server():
        own = Template(server.pid, server.channel)
        atexit.register(own.close)
        forking_parts(lambda: own).start()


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
