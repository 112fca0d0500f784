"""The road map, its routes, a car's movement along them, and their tolls."""
