"""What the command prints of others is text: devices, cars and files give the terminal no order."""

import json

from charger_agent import Check, CheckVerdict, OutletCheckup
from tangleway.basics.terminal_lines import remark, say
from tangleway.cli import watch
from tangleway.cli.doctor import charger as doctor_charger
from tangleway.dashboard.headless import AgentNews

WORDS = "V\x1b[31mRED\x1b[0m M\n  ok  made up \u009b31m\u202e"


def test_newlines_and_control_codes_in_printed_text_are_neutralised(capsys):
    say("first", f"second {WORDS}")
    remark(WORDS)
    printed = capsys.readouterr()
    assert printed.out.count("\n") == 2
    assert printed.err.count("\n") == 1
    assert not {"\x1b", "\u009b", "\u202e"} & set(printed.out + printed.err)


def test_text_from_a_station_cannot_forge_lines_or_colours_in_doctor_output(capsys):
    check = Check(name="station", verdict=CheckVerdict.WARNING, text=WORDS)
    found = OutletCheckup(outlet="bay", driver="ocpp16", checks=(check,), capabilities=())
    doctor_charger._show(found)
    lines = capsys.readouterr().out.splitlines()
    assert [line for line in lines if line.startswith("  ok")] == []
    assert "\x1b" not in "".join(lines)


def test_watch_json_output_escapes_control_codes_without_losing_data(capsysbinary):
    said = AgentNews(at_us=1, agent="anna", role="vehicle", kind="vehicle", fields={"doing": WORDS})
    watch._print_json(said, None)
    line = capsysbinary.readouterr().out
    assert line.endswith(b"\n")
    assert line.count(b"\n") == 1
    assert not any(mark.encode() in line for mark in ("\x1b", "\u009b", "\u202e"))
    assert json.loads(line)["fields"]["doing"] == WORDS
