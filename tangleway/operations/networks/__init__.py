"""Founds and joins a network, and keeps the services that run beside its node."""
