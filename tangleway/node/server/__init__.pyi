from . import late_vouchers as late_vouchers
from .admission import AdmissionQueue as AdmissionQueue
from .announcer import Announcer as Announcer
from .node import Node as Node
from .payees import Payees as Payees
from .server import run_node as run_node
from .submission import PendingSubmission as PendingSubmission, SubmissionPiece as SubmissionPiece
