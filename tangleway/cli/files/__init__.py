"""Finds the files of sites, networks and backups from the paths that a user names."""
