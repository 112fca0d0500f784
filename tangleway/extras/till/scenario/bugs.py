"""Deliberate bugs of tills, for `scenarios.simulation.injected_bugs`."""

from tangleway.extras.till import SpentTokens


async def _skip_unspent_check(*_: object) -> None:
    return


def _leave_epochs_as_sent(_self: SpentTokens, _with_epochs: object, tokens: object) -> object:
    return tokens


async def _claim_known_payment(*_: object) -> bool:
    return True


MISTAKES = (
    ("forgets_tokens", SpentTokens, SpentTokens.check_unspent, _skip_unspent_check),
    ("takes_twins", SpentTokens, SpentTokens.with_epochs, _leave_epochs_as_sent),
    ("trusts_old_journal", SpentTokens, SpentTokens.has_payment, _claim_known_payment),
)
