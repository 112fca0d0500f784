"""Tokens are what RFC 9474 says: a program that nobody of this project wrote takes them, and back.

The other side is `@cloudflare/blindrsa-ts` from npm, see `tests/foreign/tokens.mjs`.
"""

import json
import subprocess

from tangleway.extras.till.blind_signatures import Draft, SecretKey
from tangleway.extras.till.messages import TEXT
from tests.support.processes.foreign_station import FOLDER, foreign_package


def test_blind_signatures_interoperate_with_an_independent_rfc_9474_library() -> None:
    """It verifies one of our tokens, and the till signs one of its own."""
    secret = SecretKey.derive(b"a till")
    draft = Draft.derive(secret.public, b"a secret", text=TEXT)
    ours = {
        "modulus": secret.public.encode().hex(),
        "message": draft.message.hex(),
        "signature": draft.finish(secret.sign(draft.blind())).hex(),
    }
    node, _ = foreign_package("@cloudflare/blindrsa-ts")
    with subprocess.Popen(
        [node, FOLDER / "tokens.mjs"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as stranger:
        assert stranger.stdin is not None
        assert stranger.stdout is not None

        def say(what: dict[str, str]) -> None:
            stranger.stdin.write(json.dumps(what) + "\n")
            stranger.stdin.flush()

        def receive() -> dict[str, str]:
            return json.loads(stranger.stdout.readline())

        say(ours)
        assert receive() == {"valid": True}
        say({"signed": secret.sign(bytes.fromhex(receive()["blinded"])).hex()})
        theirs = receive()
    message, signature = (bytes.fromhex(theirs[name]) for name in ("message", "signature"))
    assert message.endswith(TEXT)
    assert secret.public.is_signed(message, signature)
