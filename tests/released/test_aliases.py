"""A renamed public name is the same object under its old and its new name."""

import pytest

from tests.released.offered import find

RENAMED = {
    "charger_agent.drivers": "tells_cars:counts_energy_per_car",
    "charger_agent.trade": "ChargingTrade:ChargingSeller",
    "parking_agent": """TollPassage:TollCrossing UnknownPassageError:UnknownCrossingError
        door_of:operator_socket_path trade:parking_seller""",
    "parking_agent.agent": "GateHousehold:GateDeviceHost parking_household:parking_device_host",
    "parking_agent.trade": "ParkingTrade:ParkingSeller",
    "scenarios": """BrokerAwayError:NoBrokerError DatabaseStruck:DatabaseFaultInjected
        ProcessStruck:ProcessFaultInjected Story:Scenario StoryBegan:ScenarioBegan
        StoryError:ScenarioError StoryFile:ScenarioFile StoryPortError:ScenarioPortError
        StoryStepBegan:ScenarioStepBegan Tell:Reporter find_story:find_scenario
        load_story:load_scenario run_story:run_scenario story_files:scenario_files
        story_from:scenario_from""",
    "scenarios.story": "Story:Scenario",
    "tangleway": "read_story:read_scenario",
    "tangleway.buying": "SellerAwayError:SellerUnavailableError trip_purse:trip_account_group",
    "tangleway.channels.trade": "DataTrade:DataSeller",
    "tangleway.extras.channels": "DataTrade:DataSeller"
    " tells_of_bays:is_about_bays trade:data_seller",
    "tangleway.extras.grid": "CapacityTrade:CapacitySeller",
    "tangleway.extras.till": "TokenPurse:TokenStore",
    "tangleway.kiosk": "PaymentServiceAwayError:PaymentServiceUnavailableError",
    "tangleway.lab.fakes": "FakeAwayError:FakeOfflineError Tell:Reporter",
    "tangleway.negotiation": "DEARER_MAX:PRICE_FACTOR_MAX",
    "tangleway.runtime": "BROKER_AWAY:BROKER_OFFLINE_ERRORS LedgerAwayError:LedgerUnavailableError",
    "tangleway.settings": "doubts:settings_warnings",
    "tangleway.wallet": "Purse:AccountGroup",
    "vehicle_agent": """HomeWish:HomeChargeRequest Passage:RouteCrossing Purse:SpendingLimits
        Wish:OfferConditions""",
}


@pytest.mark.parametrize("package", RENAMED)
def test_old_name_is_the_same_object_as_its_new_name(package):
    for old, new in (pair.split(":") for pair in RENAMED[package].split()):
        assert find(package, old) is find(package, new), old
