"""Records how a site reports an open alert: in JSON, a recording, notifications and metrics.

Copy this file into a release's source, and run `python -m tests.released.alerts FILE` there. The
site has a station that never connects.
"""

import json
import os
import pty
import subprocess
import sys
import tempfile
from base64 import b64encode
from contextlib import suppress
from pathlib import Path
from urllib.request import urlopen

from tests.integration.support.alert_phone import alert_phone
from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.processes.forked_process import template
from tests.support.processes.servers import free_port

RECORDED_BYTES = 3_000
"""The size of a recording of a few seconds."""


def recording_of(folder):
    """Return what a dashboard records until it shows the alert, in Base64."""
    file = folder.with_suffix(".rec")
    command = [sys.executable, "-m", "tangleway", "dashboard", folder, "--record", file]
    ours, theirs = pty.openpty()
    with subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs) as dashboard:
        os.close(theirs)
        shown = b""
        while b"CP1" not in shown or not file.exists() or file.stat().st_size < RECORDED_BYTES:
            shown += os.read(ours, 65_536)
        os.write(ours, b"q")
        with suppress(OSError):  # The terminal closes with the dashboard.
            while os.read(ours, 65_536):
                pass
    os.close(ours)
    assert dashboard.returncode == 0
    return b64encode(file.read_bytes()).decode()


def reported(folder, **further_views):
    """Return the output of each view of the site, once its alert has been sent."""
    port = free_port()
    with alert_phone() as (address, notifications), owner_in(folder) as owner:
        owner.create()
        watched = f'notify = "{address}"\nnotify_after_s = 1\nprometheus = "127.0.0.1:{port}"'
        owner.edit("^emulated = true", watched)
        owner.start()
        wait_for(lambda: notifications, "a notification")
        wait_for(lambda: owner.attempt("status --check").returncode, "an alert")
        with urlopen(f"http://127.0.0.1:{port}/metrics") as answer:
            metrics = answer.read().decode().splitlines()
        return {
            "status": owner.ask("status"),
            "site show": owner.ask("site show"),
            "notifications": list(notifications),
            "metrics": [line for line in metrics if line.startswith("tangleway_fault")],
        } | {name: view(owner.folder) for name, view in further_views.items()}


if __name__ == "__main__":
    try:
        with tempfile.TemporaryDirectory() as temporary:
            views = reported(Path(temporary), recording=recording_of)
            lines = [json.dumps(each) for each in views.items()]
    finally:
        template().close()
    text = "\n".join(lines).replace(temporary, "/home/owner")
    Path(sys.argv[1]).write_text(text + "\n", "utf-8")
