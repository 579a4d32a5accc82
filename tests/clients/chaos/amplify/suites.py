"""The scripted attacks. Those of one suite run in this order against the same cluster."""
from dataclasses import dataclass

from chaos.amplify import call_attacks as calls, socket_attacks as sockets
from chaos.amplify.target import Attack


@dataclass
class Suite:
    nodes: int
    has_tls: bool
    attacks: tuple
    # Day-long work fills a share of the budget, so the default would make the node's memory depend on the machine's.
    # This budget admits the 5,000 idle connections.
    memory_budget_mib: int = 6 << 10


LONG_COMMITS = Attack("day-long commits on an unserved resource", calls.commit_long_lived, "committed", 2)
WAITS_AND_LISTS = (
    Attack("abandoned hour-long waits", calls.abandon_waits, "pending"),
    Attack("abandoned waits of 13,000 transactions", calls.abandon_waits_of_many_transactions, "pending"),
    Attack("pipelined lists of 10,000 lock requests", calls.list_many_locks, "ok"))

SUITES = {
    "plaintext": Suite(nodes=1, has_tls=False, attacks=(
        Attack("rollbacks of unknown transactions", calls.roll_back_unknown, "rolled_back", 2),
        LONG_COMMITS,
        Attack("unique resource names", calls.churn_resources, "ok", 2),
        Attack("5,000 idle connections", sockets.open_idle_connections, "held"),
        Attack("random bytes", sockets.send_garbage, "rejected", 4),
        Attack("unread responses", sockets.ignore_responses, "blocked", 8),
        Attack("non-members on the peer port", sockets.send_foreign_votes, "accepted"),
        Attack("1,000 incomplete HTTP requests", sockets.send_partial_http, "held"),
        Attack("continuous list requests", sockets.flood_list_requests, "status 200", 4),
        *WAITS_AND_LISTS)),
    "tls": Suite(nodes=1, has_tls=True, attacks=(
        Attack("strangers: silent connections", sockets.flood_silent_connections, "connected"),
        Attack("strangers: pings", sockets.flood_pings, "rejected", 4),
        Attack("strangers: incomplete large requests", sockets.send_partial_requests(sockets.STRANGER), "connected"),
        Attack("incomplete large requests", sockets.send_partial_requests("service"), "connected"),
        *WAITS_AND_LISTS,
        LONG_COMMITS,
        Attack("twelve history searchers", calls.search_continuously, "ok", 12),
        Attack("up to 10,000 HTTP polls", sockets.hold_http_polls, "polls", 4),
        Attack("sessions with 10,000 resources", calls.open_large_sessions, "ok", 2),
        Attack("all sessions and leases", calls.hoard_sessions_and_leases, "overloaded"))),
    "handshakes": Suite(nodes=3, has_tls=True, attacks=(
        Attack("handshakes on all ports", sockets.flood_handshakes, "handshakes", 6),)),
    # The second attack leaves its principal's quota full. The budget keeps the log below the limit on memory.
    "tenant": Suite(nodes=3, has_tls=True, memory_budget_mib=512, attacks=(
        # The attacker and three nodes saturate two cores, and each commit waits behind the attacker's share of the log.
        Attack("pipelined updates of 64 KiB", calls.update_branches, "overloaded", 4, max_p99_ms=300),
        Attack("unconfirmed branches with a long name", calls.leave_unconfirmed_branches, "unconfirmed"))),
}
