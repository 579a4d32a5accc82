"""The shapes of partitions. Each leaves two nodes that can reach each other and the clients, so work must continue.

A shape is a function that takes the leader and both followers, and returns the cuts.
"""
from chaos.network import CLIENT_ADDRESS, Cut


def between(node, *addresses):
    return [cut for address in addresses for cut in (Cut(node.host, address), Cut(address, node.host))]


def messages(senders, receivers):
    """Cuts one direction of Raft's messages.

    A node sends them over connections that it has opened. Dropping all its packets would also drop its acknowledgements,
    and so stall TCP in the other direction too.
    """
    return [Cut(sender.host, receiver.host, receiver.ports["peer.listen"]) for sender in senders for receiver in receivers]


# By the name of the fault, and then by their description.
SHAPES = {
    "leader_partition": {
        "the leader, which clients still reach": lambda leader, one, other: between(leader, one.host, other.host),
    },
    "isolation": {
        "the leader": lambda leader, one, other: between(leader, one.host, other.host, CLIENT_ADDRESS),
        "a follower": lambda leader, one, other: between(one, leader.host, other.host, CLIENT_ADDRESS),
    },
    "one_way_partition": {
        "the messages from the leader": lambda leader, one, other: messages([leader], [one, other]),
        "the messages to the leader": lambda leader, one, other: messages([one, other], [leader]),
        "the messages to a follower": lambda leader, one, other: messages([leader, other], [one]),
    },
    "partial_partition": {
        "the leader and one follower": lambda leader, one, other: between(leader, one.host),
    },
}
