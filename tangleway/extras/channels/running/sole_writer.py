"""Keeps two commands from appending to one file of evidence, which would mix up its order."""

from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from tangleway.basics.process_lock import LockHeldError, ProcessLock
from tangleway.extras.channels.errors import ChannelError


@contextmanager
def sole_writer(path: Path | None) -> Iterator[None]:
    """Lock a file of evidence during a block.

    Raises:
        ChannelError: Another command writes the file.
    """
    with ExitStack() as stack:
        try:
            if path is not None and (path.is_file() or not path.exists()):
                stack.enter_context(closing(ProcessLock(path.with_name(f".{path.name}.lock"))))
        except LockHeldError as error:
            raise ChannelError(
                f"process {error.process_id} already writes {path}: give each command its own file"
            ) from error
        except OSError:  # Writing the file itself will name the cause, if it fails too.
            pass
        yield
