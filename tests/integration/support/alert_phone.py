"""The owner's phone, which receives a site's alerts."""

import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


@contextmanager
def alert_phone():
    """Yield the address of a server like ntfy, and the list of its notifications."""
    notifications = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            assert "Python" not in self.headers["User-Agent"], "bot filters refuse that"
            notifications.append(f"{self.headers['Title']}\n{body}")
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/secret-topic", notifications
        finally:
            server.shutdown()
