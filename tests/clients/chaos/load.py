"""The callers, which run the operations of a workload and record them."""
import collections
import math
import random
import threading

from chaos.pace import Pace
from processes import wait_until

# After this time, a caller starts its next operation anyway, so that requests keep arriving during an outage.
JOIN_TIMEOUT_SECONDS = 0.5
# The C++ service has 16 threads.
MAX_OPERATIONS_PER_SERVICE = 14


class Load:
    def __init__(self, workload, history, options):
        self._workload, self._history = workload, history
        self._interval = options.callers / options.rate  # between the operations of one caller
        self._pace = Pace(options.seconds / 2 if options.short_retentions else math.inf)
        self._is_over = threading.Event()
        self._lock = threading.Lock()
        self._running = collections.Counter()  # by service

        for number in range(options.callers):
            chooser = random.Random(f"{options.seed} caller {number}")
            threading.Thread(target=self._call, args=(chooser,), daemon=True).start()

    def stop(self):
        with self._lock:
            self._is_over.set()

    def wait_for_responses(self):
        def is_idle():
            with self._lock:
                return self._running.total() == 0

        wait_until("every request has a response or has timed out", is_idle, timeout=300)

    def _call(self, chooser):
        while not self._is_over.is_set():
            next_start = self._history.now() + self._interval
            operation = self._workload.next_operation(chooser)
            if self._admit(operation):
                thread = threading.Thread(target=self._run, args=(operation,), daemon=True)
                thread.start()
                thread.join(JOIN_TIMEOUT_SECONDS)

            if operation.outcome != "committed":
                self._is_over.wait(0.03)  # A dead service fails immediately.
            self._is_over.wait(max(next_start, self._pace.next_start) - self._history.now())

    def _admit(self, operation):
        with self._lock:
            is_full = any(self._running[service] >= MAX_OPERATIONS_PER_SERVICE for service in operation.services)
            if is_full or self._is_over.is_set():
                return False
            self._running.update(operation.services)
            return True

    def _run(self, operation):
        operation.start = self._history.now()
        try:
            operation.outcome = operation.run()
        except Exception as error:
            operation.outcome, operation.error = "unknown", repr(error)

        with self._lock:
            operation.end = self._history.now()
            self._history.operations.append(operation)
            self._running.subtract(operation.services)
            if operation.outcome == "committed":
                self._pace.count_commit(operation.end)
