"""The installed service, backups and upgrades."""
