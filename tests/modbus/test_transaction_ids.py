"""An answer of Modbus TCP is accepted only if it can belong to the latest request."""

import random

from tangleway.devices.modbus.transaction_ids import TransactionIds

BODY = bytes.fromhex("0000 0005 01 03 02 1234")
CLIENTS_ID = b"\0\1"


def send(ids):
    return ids.translate(True, CLIENTS_ID + BODY)[:2]


def is_accepted(ids, answer_id):
    return ids.translate(False, answer_id + BODY) == CLIENTS_ID + BODY


def test_late_response_to_an_earlier_request_is_skipped_even_on_a_new_connection():
    ids = TransactionIds()
    first, second = send(ids), send(ids)
    assert not is_accepted(ids, first)
    assert is_accepted(ids, second)
    assert not ids.are_ignored


def test_response_with_a_foreign_transaction_id_is_skipped_if_the_device_echoes_ids():
    ids = TransactionIds()
    assert all(is_accepted(ids, send(ids)) for _ in range(10_000))
    send(ids)
    assert not is_accepted(ids, CLIENTS_ID)


def test_rewriting_modbus_transaction_ids_never_changes_the_length_of_received_data():
    chance, ids = random.Random(1), TransactionIds()
    send(ids)
    for _ in range(2_000):
        data = bytes(chance.choice((0, 0, 1, 5, 255)) for _ in range(chance.randrange(30)))
        assert len(ids.translate(False, data)) == len(data)
