"""Outlets and charging stations."""
