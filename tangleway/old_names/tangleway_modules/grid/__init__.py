"""The old name of `tangleway.extras.grid`."""

from tangleway.extras.old_names import redirect

redirect(__name__)
