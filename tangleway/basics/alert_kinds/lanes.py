"""Barriers, sensors and cameras."""
