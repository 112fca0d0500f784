"""The old name of `tangleway.extras.replay`."""

from tangleway.basics.add_ons import load_add_on

load_add_on("replay", "old_names").redirect(__name__)
