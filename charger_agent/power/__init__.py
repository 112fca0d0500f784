"""A site's power: what the connection allows, each car's share, and the outlets' limits.

Start with `site_power`. Its `site_shares` get the shares from `allocation`, and have
`power_sharing` send them; `limit_watch` compares them with the meters. `power_state` lists the
state that these modules share.
"""
