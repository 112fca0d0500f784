"""The old name of `tangleway.lab.pytest_driver`."""

import sys

from tangleway.lab import pytest_driver

sys.modules[__name__] = pytest_driver
