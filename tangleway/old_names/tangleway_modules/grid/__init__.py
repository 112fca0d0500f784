"""The old name of `tangleway.extras.grid`."""

from tangleway.basics.old_names.moved_packages import redirect

redirect(__name__, "tangleway.extras.grid")
