"""The example notebook runs in a real Jupyter kernel, and so does what users do next."""

import base64
import json
import re
import sys

import nbformat
import pytest
from nbclient import NotebookClient

from tangleway.cli.example import examples_folder

FOLDER = examples_folder() / "scenarios"

REUSE = """
import os
def pids():
    rows = tw.sweep(lambda: os.getpid(), rows=lambda pid: {"pid": pid}, seeds=2, processes=2)
    return {row["pid"] for row in rows}
print(pids() == pids())
"""

BROKEN = """
class Broken(BatterySwap):
    def quote(self, request):
        return request.prise
town = swap_town(5)
town["shop"][0]["seller"] = Broken(5)
tw.sweep(town, processes=2)
"""

HANGING = """
import signal, sys, threading, time
def interrupt_twice():
    main = threading.main_thread().ident
    while sys._current_frames()[main].f_code.co_name != "quote":
        time.sleep(0.01)
    signal.pthread_kill(main, signal.SIGINT)
    while signal.getsignal(signal.SIGINT) is not signal.default_int_handler:
        time.sleep(0.01)
    signal.pthread_kill(main, signal.SIGINT)
class Stuck(BatterySwap):
    def quote(self, request):
        while True: time.sleep(0.05)  # A signal just before one long sleep would not end it.
threading.Thread(target=interrupt_twice).start()
town["shop"][0]["seller"] = Stuck(5)
tw.simulate(town)
"""

HANGING_AFTER_AWAIT = """
import asyncio
await asyncio.sleep(0)
threading.Thread(target=interrupt_twice).start()
tw.simulate(town)
"""

AFTERWARDS = """
import asyncio
await asyncio.sleep(0)
hangs = any(frame.f_code.co_name == "quote" for frame in sys._current_frames().values())
print(hangs, len(tw.simulate(swap_town(3)).sales))
"""


def text_of(cell):
    """Return a cell's printed text and tracebacks, without colours and progress bars."""
    printed = [each.text for each in cell.outputs if each.get("name") == "stdout"]
    errors = ["\n".join(each.traceback) for each in cell.outputs if "traceback" in each]
    return re.sub(r"\x1b\[[0-9;]*m", "", "".join(printed + errors))


@pytest.fixture(scope="module")
def cells(tmp_path_factory):
    """Run the example and the further cells; return the example's code cells and the others."""
    home = tmp_path_factory.mktemp("jupyter")
    kernel = home / "kernels" / "python3"
    kernel.mkdir(parents=True)
    command = [sys.executable, "-m", "ipykernel_launcher", "-f", "{connection_file}"]
    (kernel / "kernel.json").write_text(json.dumps({"argv": command, "display_name": "test"}))

    book = nbformat.read(FOLDER / "notebook.ipynb", as_version=4)
    example = [cell for cell in book.cells if cell.cell_type == "code"]
    sources = (REUSE, BROKEN, HANGING, HANGING_AFTER_AWAIT, AFTERWARDS)
    further = [nbformat.v4.new_code_cell(source) for source in sources]
    book.cells += further

    with pytest.MonkeyPatch.context() as patch:
        for name in ("JUPYTER_PATH", "JUPYTER_RUNTIME_DIR", "IPYTHONDIR"):
            patch.setenv(name, str(home))
        patch.delenv("MPLBACKEND", raising=False)
        NotebookClient(
            book,
            allow_errors=True,
            resources={"metadata": {"path": FOLDER}},
        ).execute()
    nbformat.write(book, home / "executed.ipynb")
    return example, further


def test_example_notebook_runs_without_errors_and_shows_its_tables_and_plots(cells):
    outputs = [output for cell in cells[0] for output in cell.outputs]
    assert [each for each in outputs if each.output_type == "error"] == []
    assert not any("Warning" in each.get("text", "") for each in outputs)

    sales, sweep, *plots = (each.data for each in outputs if "data" in each)
    assert "buyer" in sales["text/html"]
    assert sweep["text/plain"].startswith("<Sweep: 12 rows from 12 cases, 0 failed>")
    assert len(sweep["text/plain"].splitlines()) == 9
    assert [base64.b64decode(each["image/png"])[1:4] for each in plots] == [b"PNG"] * 2


def test_a_second_sweep_uses_the_same_workers(cells):
    assert text_of(cells[1][0]) == "True\n"


def test_a_traceback_from_a_worker_shows_the_source_of_the_cell(cells):
    assert "return request.prise" in text_of(cells[1][1])


def test_the_second_interrupt_stops_a_function_that_hangs_and_shows_its_line(cells):
    for cell in cells[1][2:4]:
        assert re.search(r"-> +\d+ +while True: time.sleep", text_of(cell))
    assert text_of(cells[1][4]) == "False 4\n"
