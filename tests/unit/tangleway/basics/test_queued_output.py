"""A program's output is complete while it is read, and blocks nothing while it is not."""

import json
import os
import pty
import re
import signal
import subprocess
import sys
import termios
from concurrent.futures import ThreadPoolExecutor

import pytest

from tangleway.basics.queued_output import DROPPED, QUEUED_BYTES_MAX
from tests.support.patience import PATIENCE_S

pytestmark = pytest.mark.heavy

START = """
import os, signal, sys
from tangleway.basics import queued_output
queued_output.WRITE_WAIT_S = {wait_s}
queued_output.queue_output(is_data={is_data})
"""

LINES = 30_000
"""With 100 bytes each, they fill the queue three times."""


def start(code, *, is_data=False, wait_s=PATIENCE_S, **streams):
    program = START.format(is_data=is_data, wait_s=wait_s) + code
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | streams
    return subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, **streams)


def flood(line):
    """Return a program that prints `LINES` lines, reports that, and waits for its input's end."""
    return f"for n in range({LINES}): print({line})\nprint('done', file=sys.stderr)\ninput()"


@pytest.mark.parametrize("end", ["os.kill(os.getpid(), signal.SIGKILL)", "os._exit(0)", ""])
def test_healthy_output_keeps_all_lines_of_both_streams_in_order_however_the_program_ends(end):
    code = f"for n in range(300): print(n, file=(sys.stdout, sys.stderr)[n % 2])\n{end}"
    with start(code, stderr=subprocess.STDOUT) as program:
        assert program.stdout.read().split() == [b"%d" % each for each in range(300)]


def test_forked_child_prints_its_own_lines_and_repeats_none():
    code = "print(1)\nif not os.fork(): print(2); os._exit(0)\nos.wait(); print(3)"
    with start(code) as program:
        assert program.stdout.read().split() == [b"1", b"2", b"3"]


def test_traceback_and_unfinished_line_are_printed_at_exit():
    with start("print('no line end', end=''); 1 / 0") as program:
        output, errors = program.communicate()
    assert (output, errors.splitlines()[-1]) == (
        b"no line end",
        b"ZeroDivisionError: division by zero",
    )


def test_unread_pipe_gets_the_newest_lines_and_the_exact_number_of_the_others():
    with start(flood("""'{"n": %93d}' % n"""), wait_s=0.01) as program:
        assert program.stderr.readline() == b"done\n"
        with ThreadPoolExecutor() as pool:
            reading = pool.submit(program.stdout.read)
            program.stdin.write(b"\n")
            program.stdin.close()
    expected = 0
    for line in map(json.loads, reading.result().splitlines()):
        assert line.get("event") == DROPPED or line["n"] == expected
        expected += line.get("count", 1)
    assert expected == LINES
    assert QUEUED_BYTES_MAX < len(reading.result()) < 2 * QUEUED_BYTES_MAX


def test_stopped_terminal_blocks_nothing_and_later_shows_how_many_lines_it_missed():
    screen, terminal = pty.openpty()
    termios.tcflow(terminal, termios.TCOOFF)
    with start(flood("'%99d' % n"), stdout=terminal) as program, os.fdopen(screen, "rb") as shown:
        assert program.stderr.readline() == b"done\n"
        termios.tcflow(terminal, termios.TCOON)
        lines = shown.readline() + shown.readline()
        program.kill()
    os.close(terminal)
    assert re.search(rb"warning: \d+ lines were dropped, because this output was stopped", lines)


def test_program_exits_with_its_own_code_although_nobody_reads_its_output():
    code = f"queued_output.EXIT_WAIT_S = 0.01\nfor n in range({LINES}): print(n)\nsys.exit(3)"
    with start(code, wait_s=0.01) as program:
        assert program.wait(PATIENCE_S) == 3


def test_data_waits_for_its_reader_and_is_never_dropped():
    code = f"print('log', file=sys.stderr)\nfor n in range({LINES}): print('%99d' % n)"
    with start(code, is_data=True) as program:
        assert program.stderr.readline() == b"log\n"
        with pytest.raises(subprocess.TimeoutExpired):
            program.wait(0.5)
        assert list(map(int, program.stdout)) == list(range(LINES))


def test_closed_pipe_and_full_disk_do_not_end_the_program():
    code = "input(); print(1); print(2, file=sys.stderr); os.kill(os.getpid(), signal.SIGTERM)"
    with open("/dev/full", "wb") as full, start(code, stderr=full) as program:  # noqa: PTH123
        program.stdout.close()
        program.stdin.write(b"\n")
        program.stdin.flush()
        assert program.wait(PATIENCE_S) == -signal.SIGTERM
