"""The old name of `tangleway.extras.till`."""

from tangleway.extras.old_names import redirect

redirect(__name__)
