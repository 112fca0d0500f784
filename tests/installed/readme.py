"""Installs the wheel as the README says, and runs the demo and what the README shows.

`python tests/installed/readme.py WHEEL` uses the Python that runs it, and needs only the standard
library. Everything happens in a temporary folder, so nothing can come from the checkout.
"""

import argparse
import os
import pty
import re
import select
import shlex
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, chdir, contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

README = (ROOT / "README.md").read_text("utf-8")

TIMEOUT_S = 600

LOWEST_EXTRAS = "[fast,kiosk,postgres]"
"""The extras whose lowest allowed versions are installed."""

RUN_UNTIL_STOPPED = {
    "tangleway site run": "is open",
    "tangleway dashboard": "kW",
}
"""Commands that keep running, and a text that each shows once it works."""

NEED_MORE = {"compare_strategies.py", "congestion.py", "learning.py", "tangle_graph.py"}
"""Scripts that need libraries which the README does not install; the test suite runs them."""


def run(command):
    """Run a shell command, and return its output; end this program if it fails."""
    began_s = time.monotonic()
    done = subprocess.run(
        command, shell=True, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )
    sys.stderr.write(f"{time.monotonic() - began_s:5.1f} s  {command}\n")
    # In some examples, cars lose an auction or lack power on purpose.
    if done.returncode or re.search(r"Traceback|Warning:(?! not all cars kept)", done.stderr):
        sys.exit(f"{done.stdout}{done.stderr}\nfailed with exit code {done.returncode}: {command}")
    return done.stdout


@contextmanager
def running(command, shows=""):
    """Run a command in a terminal during a `with` block, which begins when it shows a text.

    Yields a function that types keys, and waits for another text.
    """
    ours, theirs = pty.openpty()
    words = shlex.split(command, comments=True)
    end_s = time.monotonic() + TIMEOUT_S

    def press(keys, *, shows):
        os.write(ours, keys.encode())
        shown = b""
        while shows.encode() not in shown:
            if process.poll() is not None or time.monotonic() > end_s:
                sys.exit(f"{shown.decode(errors='replace')}\nfailed: {command}")
            shown += read(ours)

    with subprocess.Popen(words, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        try:
            press("", shows=shows)
            sys.stderr.write(f"started  {command}\n")
            yield press
        finally:
            process.terminate()
            while process.poll() is None and time.monotonic() < end_s + TIMEOUT_S:
                read(ours)
            process.kill()


def read(terminal):
    return os.read(terminal, 65_536) if select.select([terminal], [], [], 0.2)[0] else b""


def install(wheel, folder, uv, extras=""):
    """Install the wheel into a new environment, by default with the README's extras."""
    extras = extras or re.search(r"^pip install '\.(\[.*])'", README, re.MULTILINE)[1]
    run(shlex.join([sys.executable, "-m", "venv", "env"]))
    for name in ("CI", "PYTHONPATH", "VIRTUAL_ENV"):
        os.environ.pop(name, None)
    os.environ.update(
        PATH=f"{folder}/env/bin:{os.environ['PATH']}",
        XDG_CACHE_HOME=f"{folder}/cache",
        XDG_STATE_HOME=f"{folder}/state",
        TERM="xterm-256color",
    )
    if not uv:
        run(shlex.join(["pip", "install", "--quiet", f"{wheel}{extras}"]))
        return
    # Only what is named on the command line counts as a direct dependency.
    lowest = ["--resolution=lowest-direct", "--compile-bytecode", "--python=env/bin/python"]
    declared = ["-r", str(ROOT / "pyproject.toml"), f"--extra={extras[1:-1]}"]
    run(shlex.join([uv, "pip", "install", "--quiet", *lowest, *declared, str(wheel)]))


def follow_readme(programs):
    """Run each block of commands, and leave those that keep running in `programs`."""
    for block in re.findall(r"```console\n(tangleway .*?)```", README, re.DOTALL):
        if not any(command in block for command in RUN_UNTIL_STOPPED):
            sys.stdout.write(run("set -e; " + block.strip()))
            continue
        for line in block.splitlines():
            shows = [text for start, text in RUN_UNTIL_STOPPED.items() if line.startswith(start)]
            if shows:
                programs.enter_context(running(line, *shows))
            else:
                run(line)


def steer_district():
    """Open the README's district, and the form that changes a price."""
    command = re.search(r"^\.venv/bin/(tangleway simulate .*)", README, re.MULTILINE)[1]
    with running(command, "Tangle") as press:
        press("p", shows="Change a price")


def run_readme_code():
    """Run the README's Python code, whose last comment is its output, and which saves a page."""
    code = "".join(re.findall(r"```python\n(.*?)```", README, re.DOTALL))
    Path("agent.py").write_text(code, "utf-8")
    assert run("python agent.py") == re.findall("# (.*\n)", code)[-1]
    assert "peak toll" in Path("council.html").read_text("utf-8")


def sell_a_car_wash():
    """Run the two example scripts that need a network; they use that of the README's site."""
    run("tangleway ledger card mill/data 1 -o foam.toml")
    run("tangleway ledger card mill/data 20 -o anna.toml")
    with running("python town/car_wash.py"):
        run("python town/buy_wash.py")
    return {"car_wash.py", "buy_wash.py"}


def main(wheel, uv, *, with_examples):
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        install(wheel, folder, uv, LOWEST_EXTRAS if uv else "")
        run("tangleway demo")
        steer_district()
        run_readme_code()
        if not with_examples:
            with ExitStack() as programs:
                follow_readme(programs)
            return
        run("tangleway example one_charge && python one_charge/one_charge.py")
        run("tangleway example ledger && python ledger/payments.py")
        run("tangleway example scenarios --to town")
        with ExitStack() as programs:
            follow_readme(programs)
            sold = sell_a_car_wash()
        for script in sorted(Path("town").glob("*.py")):
            if script.name not in {*sold, *NEED_MORE}:
                run(f"cd town && python {script.name}")

        run("python -m ledger_core.engines.compiled_code")  # It waits for the first run's compiler.
        assert "lanes" in run("python ledger/*.py"), "large batches get the compiled engine"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("wheel", type=Path)
    parser.add_argument("--examples", action="store_true", help="also run all example scripts")
    parser.add_argument("--lowest", metavar="UV", help="install the lowest allowed dependencies")
    given = parser.parse_args()
    main(given.wheel.resolve(), given.lowest, with_examples=given.examples)
