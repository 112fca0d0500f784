"""The file that `site new --driver box:Box` writes: a copy of the example `web_charger`."""

import keyword
import sys
from importlib.metadata import packages_distributions
from pathlib import Path

from ledger_core import InputError
from tangleway.cli.example import examples_folder
from tangleway.operations.sites.layout import OCPP_PORTS

EXAMPLE_OPTIONS = '{ address = "127.0.0.1:19305" }'
"""The options with which the unchanged file reaches the example's fake wallbox."""


def driver_file(folder: Path, driver: str) -> Path:
    """Return the file of a driver that is named `module:Class`.

    Raises:
        InputError: Python could not import such a file.
    """
    module, _, name = driver.partition(":")
    if not all(each.isidentifier() and not keyword.iskeyword(each) for each in (module, name)):
        raise InputError(
            f"--driver must be {', '.join(OCPP_PORTS)} (also for OCPP 2.1), or a name like box:Box"
            " for your own: write others into the file"
        )
    if module in sys.stdlib_module_names or module in packages_distributions():
        raise InputError(f"Python has a module {module} already: write my_{driver}")
    return folder / f"{module}.py"


def driver_source(driver: str, *, phases: str = "3") -> str:
    """Return the text of a driver's new file; without `phases`, it leaves them to the settings."""
    example = examples_folder() / "web_charger" / "web_charger.py"
    text = example.read_text("utf-8").replace("WebCharger", driver.partition(":")[2])
    return text.replace("    phases = 3\n", f"    phases = {phases}\n" if phases else "")
