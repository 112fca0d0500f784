"""The old name of `tangleway.extras.community`."""

from tangleway.extras.old_names import redirect

redirect(__name__)
