"""Checks the file `site.toml`, and prepares the site's data folder for a start."""

SITE_FILE = "site.toml"
