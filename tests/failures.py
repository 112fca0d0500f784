"""Shows each failure at once, if a run has several workers. A plugin of pytest."""

LINES_SHOWN = 25
"""The end of the traceback. The whole report follows when the run is over."""


def pytest_configure(config):
    if config.getoption("dist") != "no" and not hasattr(config, "workerinput"):
        config.pluginmanager.register(EarlyFailures(config))


class EarlyFailures:
    def __init__(self, config):
        self._config = config

    def pytest_runtest_logreport(self, report):
        if report.failed:
            lines = [f"\nFAILING {report.nodeid}", *report.longreprtext.splitlines()[-LINES_SHOWN:]]
            self._config.get_terminal_writer().write("\n    ".join(lines) + "\n", flush=True)

    pytest_collectreport = pytest_runtest_logreport
