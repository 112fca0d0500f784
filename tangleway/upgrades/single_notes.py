"""Format 5: converts two notes whose readers have accepted an older form."""

from tangleway.upgrades.converted_fields import converts
from tangleway.upgrades.stored_notes import StoredNotes


@converts("0.13.0", "note queue ends (json) $: int")
def list_queue_ends(notes: StoredNotes) -> None:
    """Make a list of the single time that gates without booths have saved."""
    if (value := notes.get("queue ends")) is not None and value.isdigit():
        notes.set_json("queue ends", [int(value)])


@converts("0.13.0", "note wish (json) $.dialogues")
def delete_spent_sums(notes: StoredNotes) -> None:
    """Delete a car's spending if it has only sums. The car then searches its whole journal."""
    for key, spent in notes.editing("wish"):
        if not key and spent.get("dialogues") is None:
            notes.changes["wish"] = None
