"""The old name of `tangleway.extras.community.sun`."""

import sys

from tangleway.basics.add_ons import load_add_on

sys.modules[__name__] = load_add_on("community", "charger")
