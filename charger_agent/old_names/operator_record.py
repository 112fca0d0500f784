"""The old name of `tangleway.extras.channels.operator_record`."""

import sys

from tangleway.basics.add_ons import load_add_on

sys.modules[__name__] = load_add_on("channels", "charger")
