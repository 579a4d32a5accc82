"""`vow check endpoint` passes on the payments services of examples/order-payment."""
import json
import os

from conformance.endpoint.fixture import PASSED, check
from conformance.fixture import ConformanceTest, nightly, servers
from conformance.program import inherited_environment
from conformance.sdks import CPP, DATABASES, PYTHON
from processes import BUILD, ROOT, free_port
from servers import SERVICE, request

CPP_PAYMENTS = os.environ.get("VOW_SHOP_PAYMENTS", ROOT / "build/dev/examples/order-payment/shop-payments")
PYTHON_PAYMENTS = ROOT / "examples/order-payment/payments-python/payments.py"


class ExampleTest(ConformanceTest):
    def check_payments(self, sdk, program, server_name):
        for mode in ("xa", "reservations"):
            bank, server, port = self.new_bank(f".{server_name}.{mode}"), servers().database(server_name), free_port()
            server.create(f"payments_{mode}")
            url = server.url(f"payments_{mode}", SERVICE)

            # All processes of the example have one resource name, so each database needs a cluster of its own.
            cluster = self.private_bank(f"{server_name}.{mode}.cluster").cluster
            environment = {"LISTEN": f"127.0.0.1:{port}", "DATABASE": url, "CHARGES": mode,
                           "EVENTS": f"http://127.0.0.1:{free_port()}/", "VOW_ENDPOINTS": cluster.addresses(sdk.listener)}
            bank.sandbox.spawn("payments", program, environment=inherited_environment() | environment).wait_for_port(port)
            response, body = request(port, "PUT", "/accounts/ada", b'{"balance": 100}', {"Content-Type": "application/json"})
            self.assertEqual(response.status, 200, body)

            endpoint = (cluster, f"http://127.0.0.1:{port}/charges", [url], "--data", json.dumps({"owner": "ada", "amount": 60}))
            report = check(*endpoint, "--commit").expect(PASSED)
            self.assertEqual(report.tables("after_commit"), {"account": (0, 1, 0), "vow_outbox": (1, 0, 0)})
            check(*endpoint, "--expect=402").expect(PASSED)


@nightly
class EndpointExampleCpp(ExampleTest):
    def test_payments_passes(self):
        self.in_parallel(lambda server: self.check_payments(CPP, [CPP_PAYMENTS], server), DATABASES)


class EndpointExamplePython(ExampleTest):
    def test_payments_passes(self):
        self.check_payments(PYTHON, [BUILD / "venv/bin/python", "-B", PYTHON_PAYMENTS], "postgres")
