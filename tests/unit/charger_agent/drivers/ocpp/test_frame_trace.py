"""Staff read a station's frames without its ids and passwords."""

import json

import pytest

from charger_agent.drivers.ocpp.connection.frame_trace import masked_frames, trace_frame
from tangleway.runtime.traces.files import TraceKind
from tangleway.runtime.traces.recorder import DeviceTrace

SECRET = "04A1B2C3D4"
PASSWORD = {"component": {"name": "SecurityCtrlr"}, "variable": {"name": "BasicAuthPassword"}}


def shown(*frames):
    trace = DeviceTrace(lambda: 0)
    trace.mask_frames = masked_frames
    for frame in frames:
        trace_frame(trace, TraceKind.RECEIVED, frame)
    return [each.text for each in trace.latest()]


@pytest.mark.parametrize(
    "payload",
    [
        {"idTag": SECRET},
        {"idTagInfo": {"status": "Accepted", "parentIdTag": SECRET}},
        {"idToken": {"idToken": SECRET, "type": "ISO14443"}},
        {"idToken": {"idToken": "x", "additionalInfo": [{"additionalIdToken": SECRET}]}},
        {"key": "AuthorizationKey", "value": SECRET},
        {"configurationKey": [{"key": "FreeVendIdTag", "value": SECRET}]},
        {"configurationKey": [{"key": "BackendUrl", "value": f"wss://cp1:{SECRET}@csms/ocpp"}]},
        {"setVariableData": [PASSWORD | {"attributeValue": SECRET}]},
        {"reportData": [PASSWORD | {"variableAttribute": [{"value": SECRET}]}]},
        {"location": f"https://logs.example/upload?signature={SECRET}"},
        {"IDTAG": SECRET},
        {"chargingNeeds": {"eMAID": SECRET}},
        {"vendorId": "acme", "data": json.dumps({"card": SECRET})},
        {"sampledValue": [{"format": "SignedData", "value": f'OCMF|{{"ID":"{SECRET}"}}'}]},
    ],
)
def test_ids_and_passwords_are_masked(payload):
    (frame,) = shown(json.dumps([2, "1", "Action", payload]))

    assert SECRET not in frame
    assert "***" in frame


def test_id_tag_is_also_masked_in_error_texts_and_truncated_frames():
    frames = shown(
        f'[4,"1","GenericError","no tag {SECRET.lower()}",{{}}]',
        f'[2,"2","Authorize",{{"idTag":"{SECRET}"}}]'.encode(),
        '[2,"3","Authorize",{"idTag":"04FFFFFF',
    )

    assert frames[0] == '[4,"1","GenericError","no tag ***",{}]'
    assert "04FF" not in frames[2]


def test_fields_without_secrets_are_not_masked():
    frame = '[3,"1",{"idTagInfo":{"status":"Invalid"},"key":"HeartbeatInterval","value":"300"}]'

    assert shown(frame) == [frame]
