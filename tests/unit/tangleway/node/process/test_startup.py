"""The start of a process: its limit for open files, and garbage that is never looked at again."""

import gc
import resource
from collections.abc import Iterator

import pytest

from tangleway.basics.connections import FILES_MAX, allow_many_files
from tangleway.node.process.startup import freeze_objects


@pytest.fixture(autouse=True)
def let_look_again() -> Iterator[None]:
    """Leave the collector as it was."""
    yield
    gc.unfreeze()


@pytest.mark.heavy
def test_gc_freeze_exempts_existing_objects_but_new_cycles_are_collected() -> None:
    freeze_objects()
    assert gc.get_freeze_count() > len(gc.get_objects())
    circle: list[object] = []
    circle.append(circle)
    del circle
    assert gc.collect() == 1


def test_a_process_allows_itself_as_many_files_as_the_system_does() -> None:
    """A shell's usual limit does not shut a node's clients out."""
    allowed, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (512, most))
        allow_many_files()
        found, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, most))
    assert found == (FILES_MAX if most == resource.RLIM_INFINITY else min(most, FILES_MAX))
