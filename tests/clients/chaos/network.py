"""A private network in which each node is a host of its own, so that the kernel can drop the packets between any two.

The run moves into a new network namespace, with its services and databases. That namespace has a bridge, and each node has
a further namespace with a veth device on the bridge. No namespace has a name, so the kernel removes each of them, with its
devices and rules, when its last process has ended. The machine's own network is never changed.
"""
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from processes import wait_until
from servers import output_of

SUBNET = "10.0.0.0/24"
CLIENT_ADDRESS = "10.0.0.1"
NFT = "/usr/sbin/nft"
# Has the ID of the process that has entered its namespace.
MARKER = "CHAOS_PRIVATE_NETWORK"


def is_in_private_network():
    return os.environ.get(MARKER) == str(os.getpid())


def enter_private_network():
    """Restarts this program in a new network namespace, unless it has already done so."""
    if is_in_private_network():
        return

    # Without root, a user namespace provides the right to configure the network.
    unshare = ["unshare", "--net", *(() if os.geteuid() == 0 else ("--map-current-user", "--keep-caps"))]
    probe = subprocess.run([*unshare, NFT, "add table ip probe"], capture_output=True, text=True, check=False)
    if probe.returncode != 0:
        sys.exit(f"--partitions cannot create a network namespace with nftables: {probe.stderr.strip()}\n"
                 "Run it as root, or allow unprivileged user namespaces. A container needs CAP_SYS_ADMIN and CAP_NET_ADMIN.")

    os.execvpe("unshare", [*unshare, sys.executable, *sys.orig_argv[1:]], os.environ | {MARKER: str(os.getpid())})


@dataclass(frozen=True)
class Cut:
    """The packets from one address to another, or only those to one of its ports."""

    sender: str
    receiver: str
    port: int = None


class Network:
    def __init__(self, sandbox):
        assert is_in_private_network(), "this is the machine's own network"
        self._sandbox = sandbox
        self._launchers = {CLIENT_ADDRESS: []}  # by address
        self._receivers = set()  # the addresses that drop packets

        configure([], "link set lo up", "link add nodes type bridge", f"address add {CLIENT_ADDRESS}/24 dev nodes",
                  "link set nodes up")

    def add_host(self):
        """Returns the address of a new host."""
        number = len(self._launchers) + 1
        address = f"10.0.0.{number}"

        # This process keeps the namespace alive while its node restarts.
        holder = self._sandbox.spawn("network", ["unshare", "--net", "sleep", "infinity"])
        namespace = Path(f"/proc/{holder.pid}/ns/net")
        wait_until(f"{address} has a namespace", lambda: not namespace.samefile("/proc/self/ns/net"))
        launcher = self._launchers[address] = ["nsenter", f"--net={namespace}"]

        configure([], f"link add host{number} type veth peer name eth0 netns {holder.pid}",
                  f"link set host{number} master nodes up")
        configure(launcher, "link set lo up", f"address add {address}/24 dev eth0", "link set eth0 up")

        # `free_port` reserves a port only in the namespace of the run, so outgoing connections here use other ones.
        output_of(*launcher, "sh", "-c", "echo 20000 29999 >/proc/sys/net/ipv4/ip_local_port_range")
        return address

    def launcher(self, address):
        """Returns the prefix of a command that runs on a host."""
        return self._launchers[address]

    def partition(self, cuts):
        """Drops packets until `heal`. Their receiver drops them, so that the sender gets no error, as on a real network."""
        for cut in cuts:
            port = f"tcp dport {cut.port}" if cut.port else ""
            self._nft(cut.receiver, "add table ip partition; "
                                    "add chain ip partition input { type filter hook input priority 0; }; "
                                    f"add rule ip partition input ip saddr {cut.sender} {port} counter drop")
            self._receivers.add(cut.receiver)

    def heal(self):
        """Ends the partition, and returns the number of packets that it has dropped."""
        dropped = 0
        while self._receivers:
            receiver = self._receivers.pop()
            dropped += sum(map(int, re.findall(r"counter packets (\d+)", self._nft(receiver, "list table ip partition"))))
            self._nft(receiver, "delete table ip partition")
        return dropped

    def _nft(self, address, commands):
        return output_of(*self._launchers[address], NFT, commands)


def configure(launcher, *commands):
    for command in commands:
        output_of(*launcher, "ip", *command.split())
