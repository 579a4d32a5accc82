"""The replicated servers, which the tests use one after another."""
import contextlib
import itertools

from processes import suite_scope
from replication import Pair
from servers import Sandbox

# Each test leaves its databases behind, which every later failover copies and every restart flushes.
MAX_USES = 15

_healthy_pairs = {}  # by setup, with their sandboxes and their numbers of uses
_numbers = itertools.count(1)


def _take_pair(setup):
    if setup in _healthy_pairs:
        sandbox, pair, uses = _healthy_pairs.pop(setup)
        if uses < MAX_USES:
            return sandbox, pair, uses
        sandbox.close()

    sandbox = suite_scope.enter_context(Sandbox(f"pair{next(_numbers)}.{setup}"))
    return sandbox, Pair(sandbox, "postgres" if setup == "pgbouncer" else setup), 0


@contextlib.contextmanager
def borrowed_pair(setup, bank):
    """Yields the pair of a setup. Unless the block fails, it must leave a primary with a running standby."""
    sandbox, pair, uses = _take_pair(setup)
    try:
        yield pair
    except Exception as error:
        sandbox.close()  # The next test must not inherit a stopped standby or a prepared branch.
        error.add_note(f"The logs are in {bank.sandbox.logs} and {sandbox.logs}")
        raise
    _healthy_pairs[setup] = sandbox, pair, uses + 1
