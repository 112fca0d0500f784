"""Plays a script's scenario with real processes, by passing it to the command `tangleway run`."""

import os
import signal
import subprocess
import sys
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from ledger_core import CheckFailedError, InputError, UnavailableError
from scenarios.schema.loading import check_live
from scenarios.schema.probable_mistakes import save_warnings
from tangleway.basics.own_code import lent_name, name_in_messages
from tangleway.scripting.calling import interruptible, refuse_windows
from tangleway.scripting.copying import pickled_with_code
from tangleway.scripting.scenario_tables import checked_scenario, warn_script
from tangleway.settings import dump

FUNCTIONS_MODULE = "story_functions"
"""The module from which the scenario's processes import the script's functions."""

STOPPED = 128 + signal.SIGINT
"""The command's exit code if the user has ended the scenario early."""

SIGNAL_S = 5.0
"""How long the command may take to end after a Ctrl+C, before it is asked to. [s]"""


def run(
    story: str | os.PathLike[str] | Mapping[str, Any],
    *,
    seed: int | None = None,
    headless: bool = False,
    data: str | os.PathLike[str] | None = None,
) -> None:
    """Run a scenario with real processes in the dashboard, like `tangleway run`.

    Each process gets its own copy of the table's functions and sellers.

    Args:
        story: A scenario's name, file or table. The table is not changed.
        seed: The random seed; None for the scenario's own.
        headless: Whether to print plain lines, as it does anyway without a terminal.
        data: The folder for the processes' data and logs, and the page; by default a new one.

    Raises:
        InputError: The scenario has a mistake, one of its functions cannot be copied, or the
            system is Windows.
        CheckFailedError: An invariant does not hold, or the scenario's `must` is not met.
        UnavailableError: The scenario could not be played; the command has printed why.
    """
    refuse_windows("run")
    functions: dict[str, object] = {}
    with TemporaryDirectory() as folder, ExitStack() as names:

        def name_of(function: object) -> str:
            name = names.enter_context(lent_name(function, module=FUNCTIONS_MODULE))
            functions[name.partition(":")[2]] = function
            return name

        try:
            played, name, warning_texts, *_ = checked_scenario(story, seed=seed, name_of=name_of)
            check_live(played)
            if functions:
                Path(folder, f"{FUNCTIONS_MODULE}.py").write_text(_module_with(functions), "ascii")
        except InputError as error:
            raise error.with_traceback(None) from None
        warn_script(warning_texts)

        file = Path(folder, f"{name}.toml")
        file.write_text(dump(played), "utf-8")
        save_warnings(file, warning_texts)
        options = ["--headless"] if headless or not sys.stdout.isatty() else []
        options += [] if data is None else [f"--data={os.fspath(data)}"]
        exit_code = _run_command(str(file), *options)

    if exit_code == CheckFailedError.exit_code:
        raise CheckFailedError("a check has failed: see the report above")
    if exit_code not in {0, STOPPED}:
        raise UnavailableError(f"the run has ended with exit code {exit_code}: see the lines above")


def _module_with(functions: Mapping[str, object]) -> str:
    """Return the source of a module that has copies of these functions, by their names."""
    for function in functions.values():
        try:
            pickled_with_code(function)
        except Exception as error:
            raise InputError(
                f"{name_in_messages(function)} cannot be copied to other processes ({error}): let"
                " it open its files and connections itself"
            ) from error
    pickled = pickled_with_code(functions)  # Together, so that they share their global variables.
    # The functions may use modules that only the script finds, such as those beside it.
    folders = [str(Path(each).absolute()) for each in sys.path]
    return (
        "import pickle, sys\n"
        f"sys.path += [each for each in {folders!a} if each not in sys.path]\n"
        f"globals().update(pickle.loads({pickled!a}))\n"
    )


def _run_command(*arguments: str) -> int:
    """Return the exit code of `tangleway run`. After an interrupt, let it stop its processes."""
    sys.stdout.flush()
    command = [sys.executable, "-P", "-m", "tangleway", "run", *arguments]
    with interruptible(), subprocess.Popen(command) as process:  # noqa: S603 (our own program)
        try:
            return process.wait()
        except KeyboardInterrupt:
            with suppress(subprocess.TimeoutExpired):  # A terminal interrupts the command, too.
                process.wait(SIGNAL_S)
            process.terminate()
            process.wait()
            raise
