"""Earlier names, which programs may still import from the package."""

from tangleway.scripting.simulating import read_scenario

read_story = read_scenario
