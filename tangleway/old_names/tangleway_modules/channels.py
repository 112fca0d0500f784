"""The old name of `tangleway.extras.channels`."""

from tangleway.extras.old_names import redirect

redirect(__name__)
