"""Finds the files of sites, networks and cards from the paths that a user names."""
