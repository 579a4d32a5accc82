"""The replicated servers, which the tests use one after another."""
import contextlib
import itertools

from processes import suite_scope
from replication import Pair
from servers import Sandbox

_healthy_pairs = {}  # by setup, with their sandboxes
_numbers = itertools.count(1)


def _new_pair(setup):
    sandbox = suite_scope.enter_context(Sandbox(f"conformance/pair{next(_numbers)}.{setup}"))
    return sandbox, Pair(sandbox, "postgres" if setup == "pgbouncer" else setup)


@contextlib.contextmanager
def borrowed_pair(setup, bank):
    """Yields the pair of a setup. Unless the block fails, it must leave a primary with a running standby."""
    sandbox, pair = _healthy_pairs.pop(setup, None) or _new_pair(setup)
    try:
        yield pair
    except Exception as error:
        sandbox.close()  # The next test must not inherit a stopped standby or a prepared branch.
        error.add_note(f"The logs are in {bank.sandbox.logs} and {sandbox.logs}")
        raise
    _healthy_pairs[setup] = sandbox, pair
