"""A program that runs only while it has a request, as on AWS Lambda."""
import signal
import threading
import time

from conformance.program import Program

# A caller that has died gets no response. This is longer than any transaction.
ABANDONED_SECONDS = 20


class ServerlessProgram(Program):
    """Is frozen before its last pending response reaches the caller, so nothing can run after a response."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.freezes = 0
        self._arrivals = {}  # of the pending request of each connection
        self._lock = threading.Lock()

        self.entry_port = self.network.proxy("caller", self.port)
        self.url = f"http://127.0.0.1:{self.entry_port}/serve"
        self.network.filter = self._on_data

    def start(self):
        with self._lock:
            self._arrivals.clear()
        super().start()

    def _on_data(self, channel, connection, data, is_request):
        now = time.monotonic()
        with self._lock:
            pending = {other: arrival for other, arrival in self._arrivals.items()
                       if other is not connection and now - arrival < ABANDONED_SECONDS}
            self._arrivals = pending | {connection: now} if is_request else pending

            if is_request and not pending:
                self.process.signal(signal.SIGCONT)
            elif not self._arrivals:
                self.process.signal(signal.SIGSTOP)
                self.freezes += 1
        return data
