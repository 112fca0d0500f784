"""What the commands need that start cars, scenarios and sites."""
