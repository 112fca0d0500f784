"""Chooses the signature engine in the background, so that nobody waits for a compiler.

At first, a process verifies signatures with libsodium and applies batches with NumPy. Two faster
parts need compiled code: the vector engine for signatures, and the kernels for batches. If both are
already compiled, they are loaded within a second, before the process starts to serve. Otherwise it
serves at once, while another process compiles them in 20 to 35 s; then a thread loads them, and
they replace libsodium and NumPy. Loading holds the GIL, which may delay other work once by up to
0.1 s.

If the vector engine cannot run, the kernels are still used. With the setting `sodium`, or without
the extra `fast`, no compiled code is used at all.
"""

import subprocess
import threading
from collections.abc import Callable
from typing import Self

from ledger_core import (
    RECHECK_EVERY,
    TABLE_BYTES,
    EngineChoice,
    EngineError,
    EngineMissingError,
    EngineName,
    use_engine,
    use_judging,
)
from ledger_core.engines.compiled_code import (
    find_folder,
    is_compiled,
    name_to_numba,
    start_compiler,
)
from tangleway.basics.command_name import install_advice
from tangleway.basics.extra_libraries import find_broken_library


class EngineStart:
    """Chooses an engine in a thread; a context manager.

    Args:
        on_choice: Called in that thread with the chosen engine.
        recheck_every: libsodium checks one in this many accepted signatures again.
        table_bytes: Memory for precomputed tables of repeated keys. [bytes]
    """

    def __init__(
        self,
        name: EngineName,
        *,
        on_choice: Callable[[EngineChoice], None] = lambda _choice: None,
        recheck_every: int = RECHECK_EVERY,
        table_bytes: int = TABLE_BYTES,
    ) -> None:
        self._name = name
        self._on_choice = on_choice
        self._recheck_every = recheck_every
        self._table_bytes = table_bytes
        self._listeners: list[Callable[[str], None]] = []
        self._compiler: subprocess.Popen[bytes] | None = None
        self._closing = threading.Event()
        self._may_serve = threading.Event()
        self._error: EngineError | None = None
        self._thread = threading.Thread(target=self._run, name="engine", daemon=True)

    def on_alarm(self, listener: Callable[[str], None]) -> None:
        """Add a function that is called, in the verifying thread, if the engines disagree.

        Args:
            listener: Called with one sentence; earlier listeners are also called.
        """
        self._listeners.append(listener)

    def wait(self) -> None:
        """Wait until the engine is chosen.

        Raises:
            EngineError: `lanes` was requested and is installed, but cannot run here.
        """
        self._thread.join()
        if self._error is not None:
            raise self._error

    def wait_briefly(self) -> None:
        """Wait until the engine is chosen, or until it turns out that it must be compiled first.

        Raises:
            EngineError: `lanes` was requested and is installed, but cannot run here.
        """
        self._may_serve.wait()
        if self._error is not None:
            raise self._error

    def close(self) -> None:
        """Stop the thread, even if it is compiling."""
        self._closing.set()
        compiler = self._compiler
        if compiler is not None:
            compiler.terminate()
        self._thread.join()

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *reason: object) -> None:
        self.close()

    def _run(self) -> None:
        try:
            choice = self._choose()
        except EngineError as error:
            self._error = error
        else:
            if not self._closing.is_set():  # otherwise nothing was chosen
                self._on_choice(choice)
        finally:
            self._may_serve.set()

    def _choose(self) -> EngineChoice:
        if self._name == "sodium":
            use_judging("numpy")
            return use_engine("sodium")

        try:
            folder = find_folder()
            if not is_compiled(folder):
                if self._name == "auto":
                    self._may_serve.set()
                self._compile()
            if self._closing.is_set():
                return use_engine("sodium")
            name_to_numba(folder)
            use_judging("kernels")
        except EngineMissingError as error:
            cause = find_broken_library("fast") or error.cause
            advised = EngineMissingError(cause, install_advice("fast"))
            return EngineChoice("sodium", str(advised))
        except Exception as error:  # Such as a cache that was damaged after its check.
            if self._name == "lanes":
                raise EngineError(str(error)) from error
            return EngineChoice("sodium", str(error))

        return use_engine(
            self._name,
            on_alarm=self._raise_alarm,
            recheck_every=self._recheck_every,
            table_bytes=self._table_bytes,
        )

    def _raise_alarm(self, what: str) -> None:
        for listener in self._listeners:
            listener(what)

    def _compile(self) -> None:
        """Compile in another process: a thread would hold the GIL."""
        with start_compiler(is_watched=True) as compiler:
            self._compiler = compiler
            if self._closing.is_set():
                compiler.terminate()
            assert compiler.stderr is not None, "standard error is a pipe"
            complaint = compiler.stderr.read().decode(errors="replace").strip()
            compiler.wait()
        if compiler.returncode and not self._closing.is_set():
            raise EngineError(
                complaint.rpartition("\n")[2]
                or f"Compiling the engine 'lanes' ended with code {compiler.returncode}: "
                "choose the engine 'sodium'."
            )
