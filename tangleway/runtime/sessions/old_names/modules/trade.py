"""The old name of `tangleway.runtime.sessions.base_seller`."""

import sys

from tangleway.runtime.sessions import base_seller

sys.modules[__name__] = base_seller
