"""The base class and the statements of the scenarios that apply to all five SDKs."""
import functools
import json

from conformance.fixture import ConformanceTest, for_each_sdk, on_databases
from conformance.sdks import DATABASES, RELEASED_SDKS

LOCKED_ACCOUNT = 5
READ = f"SELECT balance FROM account WHERE id = {LOCKED_ACCOUNT}"
RESERVE = f"UPDATE account SET reserved = reserved + 1 WHERE id = {LOCKED_ACCOUNT}"
RELEASE = f"UPDATE account SET reserved = reserved - 1 WHERE id = {LOCKED_ACCOUNT}"
DUPLICATE_KEY = "INSERT INTO account VALUES (0, 0, 0)"

for_each_released_sdk = functools.partial(for_each_sdk, sdks=RELEASED_SDKS)
for_each_sdk_that_sees_statements = functools.partial(for_each_sdk, sdks=[sdk for sdk in RELEASED_SDKS if sdk.is_ambient])
on_both_servers = on_databases("postgres", "mysql")


def at_host(program, host):
    """Returns a URL of the program whose host the caller lists as shared or as separate."""
    return f"http://{host}:{program.network.balancer(host, [program.port])}/serve"


def run(initiator, work, **options):
    return initiator.post("/run", **{"work": work, "timeout_ms": 60_000} | options)


class CallsTest(ConformanceTest):
    def in_parallel(self, scenario, databases=DATABASES):
        super().in_parallel(scenario, [name for name in databases if name in self.sdk.xa_databases])

    def assert_rejected(self, response, code, remedy="."):
        """Checks for a permanent error of the initiator or of a called service."""
        self.assertEqual((response.get("outcome"), response.get("retryable")), ("rolled_back", False), response)
        self.assertIn(code, json.dumps(response))
        self.assertRegex(response["remedy"], remedy)
