"""The old name of `tangleway.table_readers`."""

from tangleway.basics.old_names.moved_packages import redirect

redirect(__name__, "tangleway.table_readers")
