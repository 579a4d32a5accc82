"""The faults of the TCP proxy that its users cannot verify themselves."""
import contextlib
import errno
import socket
import time
import unittest

from address import Address


class AddressTest(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.address = self.enterContext(contextlib.closing(Address()))
        self.address.lead_to(self.server.getsockname()[1])


class Delay(AddressTest):
    def test_each_read_arrives_late_and_in_order(self):
        self.address.request_delay_seconds = 0.2
        client = self.enterContext(socket.create_connection(("127.0.0.1", self.address.port), 5))
        accepted = self.enterContext(self.server.accept()[0])
        accepted.settimeout(30)

        for data in (b"a", b"b"):
            sent = time.monotonic()
            client.sendall(data)
            self.assertEqual(accepted.recv(1), data)
            self.assertGreaterEqual(time.monotonic() - sent, 0.2)


class Silence(AddressTest):
    """A silent failover must affect only the connections that existed during it."""

    def connect(self, source):
        """Returns the client's end of a connection that has reached the server."""
        client = self.enterContext(socket.create_connection(("127.0.0.1", self.address.port), 5, source))
        self.server.settimeout(5)
        accepted = self.enterContext(self.server.accept()[0])

        accepted.sendall(b"hello")
        self.assertEqual(client.recv(5), b"hello")
        return client

    def test_a_new_connection_can_reuse_the_port_of_one_that_has_timed_out(self):
        client = self.connect(("127.0.0.1", 0))  # Binding selects a port that no other socket shares.
        source = client.getsockname()
        self.address.silence()
        self.address.lead_to(self.server.getsockname()[1])

        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 200)  # milliseconds
        client.sendall(b"unacknowledged")
        with self.assertRaises(OSError) as raised:
            client.recv(1)
        self.assertEqual(raised.exception.errno, errno.ETIMEDOUT)
        client.close()

        self.connect(source)
