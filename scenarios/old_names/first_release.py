"""Names of the first release, which other packages use for other things now."""

from scenarios.checks.evidence import CastAccount, RunEvidence, UnclosedHold
from scenarios.checks.finality import FinalityDelay
from scenarios.checks.result import RunFinality, UnsoldDialogueRow
from scenarios.checks.trust_evidence import JudgedStore
from scenarios.run.events import RunEvent, ScenarioBegan, ScenarioStepBegan
from scenarios.schema.programs import AgentProgram
from tangleway.supervision.errors import ScenarioPortError
from tangleway.supervision.events import LieFound

Account = CastAccount
AlarmRaised = LieFound
Books = JudgedStore
DialogueRow = UnsoldDialogueRow
Evidence = RunEvidence
Finality = RunFinality
Happening = RunEvent
Kind = AgentProgram
OpenHold = UnclosedHold
PortInUseError = ScenarioPortError
RunBegan = ScenarioBegan
StepBegan = ScenarioStepBegan
Wait = FinalityDelay
