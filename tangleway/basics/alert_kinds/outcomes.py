"""Bad outcomes, whatever their cause."""
