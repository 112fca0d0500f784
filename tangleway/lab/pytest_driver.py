"""Adds the option `--driver` to pytest, wherever the package is installed.

- `--driver-options FILE` is a TOML file with the driver's arguments: `power_w_max`, `fallback_w`,
  and a table `options` (for a gate `name` and `options`).
- `--driver-rig my.module:Rig` is a test bench for a fake device, which plugs the car in and causes
  faults automatically: a subclass of `ChargerRig` or `GateRig`, created from the driver's class and
  the options, and used as `async with Rig(...) as rig`.

The test suites are in `tangleway.lab.driver_suite`, which is imported only if a driver is given,
because pytest loads this file at every start.
"""

import warnings
from importlib.util import find_spec

import pytest

pytest.register_assert_rewrite("tangleway.lab.driver_suite")  # failed assertions show their values

UNSET_SCOPE = 'The configuration option "asyncio_default_fixture_loop_scope" is unset'
"""The start of a pytest-asyncio warning that is hidden: users' own folders need not set this
option."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options to pytest."""
    group = parser.getgroup("driver", "a driver of your own")
    group.addoption(
        "--driver", metavar="MODULE:CLASS", help="run the test suite for drivers on this driver"
    )
    group.addoption(
        "--driver-options", metavar="FILE", help="TOML file with the settings of the driver"
    )
    group.addoption(
        "--driver-rig", metavar="MODULE:CLASS", help="class that controls the emulated device"
    )


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """If a driver is given, run its test suite and nothing else."""
    if config.getoption("--driver") is not None:
        suite = find_spec("tangleway.lab.driver_suite.test_own_driver")
        assert suite is not None, "the test suite is installed with this module"
        config.args = [str(suite.origin)]
        config.option.asyncio_mode = "auto"
        config.option.collect_in_virtualenv = True
        warnings.filterwarnings("ignore", message=UNSET_SCOPE)
        # The default of pytest-asyncio is right here, and its advice does not help users who test a
        # driver.
        warnings.filterwarnings("ignore", message=".*asyncio_default_fixture_loop_scope")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print which tests were skipped, and why, even without `-r s`."""
    if terminalreporter.config.getoption("--driver") is None:
        return
    skipped = terminalreporter.stats.get("skipped", ())
    reasons = dict.fromkeys(str(each.longrepr[2]).removeprefix("Skipped: ") for each in skipped)
    if reasons:
        terminalreporter.section("not tried")
        for reason in reasons:
            terminalreporter.write_line(f"- {reason}")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep only the tests that fit the driver: those for chargers, or those for gates."""
    if config.getoption("--driver") is not None:
        from ledger_core import TanglewayError
        from tangleway.lab.driver_suite import own_driver

        try:
            own_driver.select(config, items)
        except TanglewayError as error:
            raise pytest.UsageError(str(error)) from error
