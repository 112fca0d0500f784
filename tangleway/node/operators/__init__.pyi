from .change_service import ChangeService as ChangeService
from .following import (
    SAVED_NETWORK as SAVED_NETWORK,
    NetworkFollower as NetworkFollower,
    SavedNetwork as SavedNetwork,
    joined_operators as joined_operators,
    remember_network as remember_network,
)
from .invitation import (
    INVITATION as INVITATION,
    Invitation as Invitation,
    broker_place as broker_place,
    with_login as with_login,
)
from .machine_list import serve_machines as serve_machines
