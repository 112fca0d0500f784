"""Checks the file `site.toml`, and prepares the site's data folder for a start."""

__all__ = ["SITE_FILE"]

SITE_FILE = "site.toml"
