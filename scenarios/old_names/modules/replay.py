"""The old name of `tangleway.extras.replay`."""

from tangleway.extras.old_names import redirect

redirect(__name__)
