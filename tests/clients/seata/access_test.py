"""Access keys and allowed networks, with the signature of the real client."""
import unittest

from seata.fixture import nightly
from seata.service import LATEST, JavaError, Service, file_registry
from servers import Cluster, Sandbox

# By default, a rejected client of version 2 fails during its start instead of at its first transaction.
KEEP_RUNNING = {"transport.enableTmClientChannelCheckFailFast": "false",
                "transport.enableRmClientChannelCheckFailFast": "false", "transport.rpcTmRequestTimeout": 3000}


class AccessTest(unittest.TestCase):
    version = LATEST

    def start_service(self, secret_key, network):
        sandbox = self.enterContext(Sandbox(f"{type(self).__name__}.{self._testMethodName}"))
        keys = sandbox.directory() / "keys"
        keys.write_text("orders=correct-secret\n")
        self.cluster = Cluster(sandbox, 1, [f"--seata.access_keys_file={keys}", f"--seata.allow={network}"])
        settings = file_registry(self.cluster.addresses("seata.listen"))
        settings |= {"accessKey": "orders", "secretKey": secret_key}
        return Service(sandbox, settings | KEEP_RUNNING, [], self.version)

    def assert_rejected(self, service):
        with self.assertRaisesRegex(JavaError, "(?i)can not (connect|register)|no available service"):
            service.begin()


class Access(AccessTest):
    def test_correct_key_is_accepted(self):
        self.start_service("correct-secret", "127.0.0.0/8").begin().commit()

    def test_wrong_key_is_rejected(self):
        self.assert_rejected(self.start_service("wrong-secret", "127.0.0.0/8"))

    def test_other_network_is_rejected(self):
        self.assert_rejected(self.start_service("correct-secret", "10.0.0.0/8"))


@nightly
class Access180(Access):
    version = "1.8.0"


@nightly
class Access142(AccessTest):
    version = "1.4.2"

    def test_client_that_cannot_sign_is_rejected(self):
        service = self.start_service("correct-secret", "127.0.0.0/8")
        with self.assertRaises(JavaError):
            service.begin()
        self.assertIn("no V4 signature", self.cluster.nodes[0].process.log.read_text())
