"""The old name of `tangleway.extras.channels.operator_record`."""

import sys
from importlib import import_module

from tangleway.basics.add_ons import ADD_ONS

sys.modules[__name__] = import_module(ADD_ONS["channels"]["charger"])
