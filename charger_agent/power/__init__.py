"""A site's power: what the connection allows, each car's share, and the outlets' limits.

Start with `site_power`. It gets the shares from `allocation`, has `power_sharing` send them, and
compares them with the meters in `outlet_draw`.
"""
