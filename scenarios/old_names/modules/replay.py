"""The old name of `tangleway.session_replay`."""

from tangleway.basics.old_names.moved_packages import redirect

redirect(__name__, "tangleway.session_replay")
