"""The log messages whose `event` in JSON differs from their sentence for people.

Programs filter JSON lines by `event`, so it never changes. The sentence is in `text`; people at a
terminal read only that one. Add no rows: keep a log message's words instead.
"""

STABLE_EVENTS = {
    "a charger ignores its power limit, so for now it is only switched on and off: check which"
    " other program controls it": (
        "a charger ignores its power limit, so for an hour it is only switched on and off: check"
        " which other program controls it"
    ),
    "the kiosk's account is almost empty, and then visitors can neither buy nor pay for their way"
    " out: fill it with tangleway ledger credit FOLDER ADDRESS AMOUNT": (
        "the kiosk's account is almost empty, and then visitors can neither buy nor pay for their"
        " way out: add tokens with tangleway ledger credit"
    ),
    "the kiosk's account does not cover the money on its cards: fill it with tangleway ledger"
    " credit FOLDER ADDRESS AMOUNT": (
        "the kiosk's account does not cover the money on its cards: fill it with tangleway ledger"
        " credit"
    ),
    "`tangleway gate` does not work for this site": ("nobody can give orders to this site"),
    "a background task for the station failed": ("work for the station has failed"),
    "a car cannot leave: it has not paid": ("a car that wants out has not paid"),
    "a car is inside without an agreement": ("a car stays without an agreement"),
    "a charger ignores its command": ("a charger does other than it was told"),
    "a device command failed": ("a device could not"),
    "a device failed at the end of a session": ("a device failed when a customer was let go"),
    "a device failed while it was being freed for the next customer": (
        "a device failed when the place was given free"
    ),
    "a driver raised an unexpected error": ("a driver has made a mistake"),
    "a gate is offline; reconnecting": ("a gate is away; trying again for ever"),
    "a gate opens for a car, but the broker retains an old command for it": (
        "a gate opens although the broker keeps a command for it"
    ),
    "a lane is out of order": ("a lane does not work"),
    "a limit may have expired too early": ("a limit may have died too early"),
    "a meter reading failed": ("a reading failed"),
    "a new connection replaces the old one": ("a newer connection replaces the one before"),
    "a new transaction replaces another one": ("a transaction has begun in place of another"),
    "a payment is not final yet": ("a settlement is not final"),
    "a payment was not refunded": ("money was not given back"),
    "a payment was refunded": ("money was given back"),
    "a problem on the channel": ("trouble on the channel"),
    (
        "the relay did not end a pulse, so the agent closed the gate: update the relay's"
        " firmware, and check which other program queries it"
    ): (
        "a pulse had lost its end, and the gate was shut; see which program asks the relay"
        " for its state, and update its firmware"
    ),
    "a request for trip tokens was refused": ("a question about tokens has ended"),
    "a request has to wait": ("a question has to wait"),
    "a reservation has ended": ("a reservation is over"),
    "a seller's function raised an unexpected error": ("a trade has made a mistake"),
    "a session has failed; it continues after the next start": (
        "a session is given up: it is taken up again at the next start"
    ),
    "a staff command": ("an operator's order"),
    "closing a staff connection that sent no command": ("nothing was asked at the operator's door"),
    "a step was skipped": ("a step is left out"),
    "a trip account was emptied": ("a trip's account is emptied"),
    "a vehicle sensor has failed; cars can pass": ("a vehicle sensor fails; cars are let through"),
    "a vehicle sensor sends again": ("a vehicle sensor speaks again"),
    "another client has changed this agent's messages; publishing them again": (
        "somebody else spoke for this agent; saying it anew"
    ),
    "background task failed; restarting it": ("a chore has failed and begins again"),
    "cannot connect to a seller": ("a seller can not be dialled"),
    "cannot connect to the back end": ("the back end is not there"),
    "cannot publish the seller's status": ("the seller's status can not be told"),
    "cannot reach a seller": ("a seller can not be reached"),
    "cannot read a message from the charger": ("a message can not be read"),
    "cannot read the energy prices": ("energy prices can not be read"),
    "cannot renew the limit; setting a new one": ("a limit can not be renewed: it begins anew"),
    "capacity is too expensive": ("capacity is too dear"),
    "to buy at this till, cars need its key in their settings": (
        "cars may name this till by its key"
    ),
    "connected to the MQTT broker": ("the broker is there"),
    "connected to the back end": ("the back end is there"),
    "could not answer a call": ("a call could not be answered"),
    "could not answer a staff command": ("an operator's command could not be answered"),
    "could not collect a payment": ("a payment could not be fetched"),
    "could not get a receipt": ("a receipt fails"),
    "could not pause an outlet": ("an outlet was not paused"),
    "could not process a frame": ("a frame could not be taken in"),
    "could not record a command": ("an order could not be written down"),
    "could not save a parking session": ("a stay is not written down"),
    "could not save the proof of a shortfall": ("the proof of a shortfall is not kept"),
    "could not save the record of the grid operator's limits": ("a record fails"),
    "could not send a command to the device": ("the device could not be told"),
    "could not stop an outlet": ("an outlet was not stopped"),
    "deleting old dialogues": ("old dialogues are forgotten"),
    "ending a transaction without a paid session": (
        "a transaction belongs to no session and is ended"
    ),
    "events of a transaction are missing": ("pieces of a transaction are missing"),
    "exit barrier stuck, a car is waiting: send someone": (
        "the way out does not open for a car that may leave: go there"
    ),
    "finished, but some steps were skipped": ("done, but not all of it"),
    "frame refused": ("a frame is refused"),
    "ignoring a frame": ("a frame is dropped"),
    "ignoring a frame of an unknown type": ("a frame of an unknown kind is ignored"),
    "ignoring a message": ("a message is not listened to"),
    "ignoring a value that is not JSON": ("a value is no JSON and is left alone"),
    "ignoring an answer without an id": ("an answer without an id is ignored"),
    "ignoring an event without a transaction": (
        "an event of no transaction is answered and left out"
    ),
    "ignoring an offer": ("an offer is ignored"),
    "ignoring an old request": ("an old call is not answered"),
    "learned a quirk of this station": ("the station has a way of its own"),
    "lost the MQTT broker; reconnecting": ("the broker is away; trying again for ever"),
    "lost the connection to the back end": ("the back end is gone"),
    "message skipped": ("a message is left out"),
    "ready for stations": ("stations may come"),
    "repeating a payment that the node's disk has lost": (
        "a payment that the node's disk has lost is made again"
    ),
    "requesting the configuration in small parts": (
        "the configuration is asked for by a few keys at once"
    ),
    "requesting the variables in small parts": ("the variables are asked for by a few at once"),
    "resuming the itinerary": ("goes on where it was"),
    "station refused: its identity is in use; give each station its own, and a password": (
        "a second station calls itself so and is refused: give each its own name, and a password"
    ),
    "station refused: no common OCPP version; change the outlet's driver": ("no version in common"),
    "station refused: its OCPP version is not supported; choose 1.6J, 2.0.1 or 2.1 in it": (
        "station refused: its OCPP version is not supported; choose 1.6J or 2.0.1 in the station"
    ),
    "station refused: wrong password": ("a wrong password"),
    "station refused: it sends no login; set its security profile and password": (
        "a wrong password"
    ),
    "station refused: its login is not valid HTTP Basic; check its security profile": (
        "a wrong password"
    ),
    "station refused: wrong user name; it must be the station's identity": ("a wrong password"),
    "station refused: it sends no password; enter that of password_file": ("a wrong password"),
    "stopped sending settings to the station": ("no more keys are changed"),
    "telemetry is too large and was not sent": ("telemetry is too large and was not told"),
    "the agreed energy has been delivered": ("all that was agreed has flowed"),
    "the back end has been offline for too long; dropping the oldest messages for it": (
        "the back end is away too long"
    ),
    "the back end refuses a message": ("the back end refuses"),
    "the back end refuses the connection": ("the back end can not be worked with"),
    (
        "the charger cannot report errors: add the module error_history_consumer_API to its"
        " EVerest configuration"
    ): ("the charger tells no errors: add error_history_consumer_API"),
    "the exit barrier has opened after all": ("the way out has opened after all"),
    "the final meter value is impossible; billing the last plausible one": (
        "the register of a stop makes no sense, so what was known before is billed"
    ),
    "the gateway has no default_state: it may charge after a power cut": (
        "the gateway has no default_state: it may charge after a cut"
    ),
    "the grid operator's limit has changed": ("the grid operator's word has changed"),
    "the grid operator's limits are recorded": ("the grid operator's word is kept"),
    "the last meter reading is missing; using the one before": (
        "the last reading is missing, the one before counts"
    ),
    "the ledger has not confirmed the record yet": ("the ledger does not witness the record yet"),
    "the ledger has not recorded the latest data yet": ("slices wait for the ledger"),
    "the meter at the grid connection is silent: check that it is on, and its options": (
        "the meter at the grid connection is silent: see whether it is on, and what its"
        " options name"
    ),
    "the meter at the grid connection sends again": (
        "the meter at the grid connection speaks again"
    ),
    "the node has no such hold": ("the node shows no hold of that id"),
    "the seller has a new address": ("the seller has moved"),
    "the session has ended": ("a session is ended"),
    "the signed meter values are missing": ("the signed values of the meter are missing"),
    "the station refused a repeated start": ("a start is not taken again"),
    "the station accepted the start, but no transaction has begun: check the cable": (
        "nothing has begun though the station agreed: see whether the cable is plugged in"
    ),
    "the station refused to set its limit again": ("a limit is not taken again"),
    "the station disconnected": ("the station is gone"),
    "the station does not say whether it changed its variables": (
        "nobody knows whether variables are changed"
    ),
    "the station does not send its configuration": ("the configuration is not told"),
    "the station does not send its variables": ("the variables are not told"),
    "the station ignores its limit; sending it in another way": (
        "a limit is not obeyed and told in another way"
    ),
    "the station is connected": ("the station is here"),
    "the station refuses a setting": ("a key is not changed"),
    "the station also refuses this limit in another form": (
        "a limit is refused in another way, too"
    ),
    "the station refuses to change a variable": ("a variable is not changed"),
    "the station refuses to change variables": ("variables are not changed"),
    "the station reports a security event": ("a security event"),
    "the station reports on its firmware or logs": ("a state of the firmware or its logs"),
    "the station sends no meter values on request": ("nothing is sent on request"),
    "the station sends vendor data": ("data of a vendor"),
    "the station sent an odd message; using its probable meaning": (
        "a message is odd, and read as it is meant"
    ),
    "the station stops an unknown transaction": ("a stop of an unknown transaction"),
    "the station stops an unknown transaction; assuming the only one it can mean": (
        "a stop is that of the only transaction it can mean"
    ),
    "ignoring a message that is not a power in watts": ("this is no power in watts"),
    "cannot read the meter's report": ("the meter is not understood"),
    "transaction refused: no paid session": ("a start of nobody's"),
    "trip accounts still have money; the next start empties them": (
        "accounts of trips are not empty yet; the next start empties them"
    ),
    "cannot exchange trip tokens now; trying again later": ("tokens have to wait"),
    "trip tokens have expired": ("tokens are worth nothing any more"),
    "unknown station refused: set its CSMS address to one of those listed, or add it to the"
    " settings and restart": (
        "a stranger is refused: let it call at one of the addresses that are known"
    ),
    "unknown transaction refused: no paid session": ("a transaction of nobody's"),
    "learned whether the charge controller counts the energy of one phase or of all three": (
        "the controller counts otherwise"
    ),
    "the driver of a device at the grid connection has failed": (
        "a driver at the grid connection has failed"
    ),
    "could not show the current cost on the device's display": ("the cost is not shown"),
    "the node is offline, so the exit opens for a driver who has signed a promise to pay": (
        "promised in writing: the way out opens while the ledger is away"
    ),
    "the node has not confirmed a signed payment yet; the exit opens all the same": (
        "paid in writing: the way out opens before the ledger has answered"
    ),
    "a vehicle sensor's detections do not fit its gate's openings": (
        "a vehicle sensor contradicts its gate"
    ),
    "the station refuses to start a transaction with a power limit": (
        "a start with a limit is refused"
    ),
    "the station did not answer when a power limit was set": ("a limit is not answered"),
    "the station refuses to store a fallback power": ("no fallback is set"),
    "the station reports a state that concerns no outlet": ("a state"),
    "a transaction ended, but the station sent no end message": (
        "a transaction is gone without an end"
    ),
    "the station repeated the start message of a transaction": ("a start has come again"),
    "ignoring meter values: no session is running": ("meter values of no session"),
    "the station started a transaction with a different tag than requested": (
        "the station begins under another tag"
    ),
    "the station repeated an event": ("a piece has come again"),
    "after reconnecting, the station did not accept all settings": (
        "the station does not take all up again"
    ),
    "the station did not accept or answer a request": ("the station does not go along"),
    "the node has not confirmed a toll, and its payer is not trusted": (
        "a toll is not taken on trust"
    ),
    "the station refuses to stop a transaction": ("the end is refused"),
    "ignoring an answer that belongs to no request": ("an answer that nobody waits for is ignored"),
    "a parking session was paid twice: check its refund": "a stay was paid twice: check its refund",
    "a parking session is not paid yet": "a stay is not paid yet",
    "a car has paid and not left: its parking session continues": (
        "a car has paid and not left: its stay continues"
    ),
    "the entry opens again: a car may be inside without a parking session": (
        "the entry opens again: a car may be inside without a stay"
    ),
    "a car park has refused the payment of a visitor who has left, so the visitor got the money"
    " back: ask the car park's staff whether the parking session is still unpaid": (
        "a car park has refused the payment of a visitor who has left, so the visitor got the money"
        " back: ask the car park's staff whether the stay is still unpaid"
    ),
}
"""The `event` of a JSON line, by the sentence that the code logs."""
