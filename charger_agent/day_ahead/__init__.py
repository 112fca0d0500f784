"""The day-ahead prices of a site.

- `price_file` and `price_feed` are the two sources, and `feed_address` fills dates into an address;
- `reading` converts what they deliver, and refuses what is too doubtful for a bill;
- `error_pages` finds a feed's own explanation of a failure;
- `known_prices` joins all deliveries, and `saved_prices` keeps them across a restart.
"""
