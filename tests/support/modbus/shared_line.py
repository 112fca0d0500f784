"""Several emulated devices on one serial line."""

from tests.support.modbus.meters import Sdm630
from tests.support.modbus.vendor_boxes import HeidelbergEnergyControl

METER_UNIT = 99


class SharedLine(HeidelbergEnergyControl):
    """A Heidelberg as unit 1, more of them as the next units, and a building's meter."""

    answer_s = 0.03
    neighbour_count = 1

    def __init__(self, clock, **options):
        super().__init__(clock, **options)
        units = range(2, 2 + self.neighbour_count)
        self.neighbours = {unit: HeidelbergEnergyControl(clock) for unit in units}
        self.silent_units = set()
        self.meter_answers = 0

    def answer(self, unit, pdu):
        if unit in self.silent_units:
            return None
        if unit == METER_UNIT:
            self.meter_answers += 1
            phases_w = [400 + self.meter_answers % 7 + self.outlet.power_w / 3] * 3
            return Sdm630(self.outlet._clock, phases_w, sum(phases_w)).answer(1, pdu)
        if unit in self.neighbours:
            return self.neighbours[unit].answer(1, pdu)
        return super().answer(unit, pdu)
