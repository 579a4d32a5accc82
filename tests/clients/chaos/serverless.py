"""A program that runs only while it has a request, as on AWS Lambda."""
import signal
import threading
from dataclasses import replace

from conformance.program import Program
from conformance.sdks import TYPESCRIPT

# Only a process that keeps running can serve callbacks.
SERVERLESS = replace(TYPESCRIPT, command=("env", "BANK_XA_ONLY=1", *TYPESCRIPT.command), has_callbacks=False)


class ServerlessProgram(Program):
    """Is frozen before its last pending response reaches the caller, so nothing can run after a response."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.freezes = 0
        self._waiting = set()  # the connections whose request has no response yet
        self._lock = threading.Lock()

        self.entry_port = self.network.proxy("caller", self.port)
        self.url = f"http://127.0.0.1:{self.entry_port}/serve/unshared"
        self.network.filter = self._on_data

    def _on_data(self, channel, connection, data, is_request):
        with self._lock:
            # The proxy closes a connection when either side has died.
            others = {other for other in self._waiting if other is not connection and other.fileno() >= 0}
            self._waiting = others | {connection} if is_request else others

            if not others:
                self.process.signal(signal.SIGCONT if is_request else signal.SIGSTOP)
                self.freezes += not is_request
        return data
