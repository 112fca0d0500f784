"""Runs the processes of a site (`site_runner`), and restarts any that dies (`part_runner`)."""
