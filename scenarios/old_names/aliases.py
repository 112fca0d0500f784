"""Earlier names, which programs may still import from the package."""

from scenarios.errors import NoBrokerError, ScenarioError
from scenarios.old_names.moved import ScenarioPortError
from scenarios.run.events import (
    DatabaseFaultInjected,
    ProcessFaultInjected,
    Reporter,
    ScenarioBegan,
    ScenarioStepBegan,
)
from scenarios.run.runner import run_scenario
from scenarios.schema.document import Scenario
from scenarios.schema.loading import (
    ScenarioFile,
    find_scenario,
    load_scenario,
    scenario_files,
    scenario_from,
)

Story = Scenario
StoryBegan = ScenarioBegan
StoryError = ScenarioError
StoryFile = ScenarioFile
StoryPortError = ScenarioPortError
StoryStepBegan = ScenarioStepBegan
find_story = find_scenario
load_story = load_scenario
run_story = run_scenario
story_files = scenario_files
story_from = scenario_from
Tell = Reporter
BrokerAwayError = NoBrokerError
DatabaseStruck = DatabaseFaultInjected
ProcessStruck = ProcessFaultInjected
