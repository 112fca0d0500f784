"""Passes, each of which opens a barrier for one car: the same for paid exits and paid tolls."""
