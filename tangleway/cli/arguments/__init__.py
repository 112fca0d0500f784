"""Reads the command line: shared options, addresses, folders and groups of commands."""
