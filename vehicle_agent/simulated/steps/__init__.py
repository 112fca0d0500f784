"""Carries out the steps of an itinerary."""
