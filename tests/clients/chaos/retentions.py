"""The settings of --short-retentions. README.md explains each value, and lists the retentions that are fixed."""

SECONDS = 60

NODE_FLAGS = (
    "--transactions.grace_period=10s",
    "--seata.xa_retry_window=60s",
    # A file of the history is deleted whole. It is closed at a sixteenth of `max_bytes`.
    "--history.retention=2m", "--history.max_bytes=8MiB", "--history.recent_bytes=4MiB",
    "--raft.snapshot_entries=2000", "--raft.trailing_entries=500",
)

# A restart can leave a gap in a node's history, and the other nodes fill it only while they retain their own.
AUDIT_FLAGS = ("--since=100s",)

# For the conformance programs, and for the banks of examples/frameworks.
ENVIRONMENT = {"BANK_RETENTION_MS": str(SECONDS * 1000), "RETENTION_SECONDS": str(SECONDS)}
AGENT_SETTINGS = {"retention": f"{SECONDS}s"}

INBOX_RETENTION_SECONDS = 14 * 24 * 3600


def backdate_inbox(consumer, message_id):
    """Returns a statement that makes a new row of vow_inbox expire like the others, although its retention is fixed."""
    age_ms = (INBOX_RETENTION_SECONDS - SECONDS) * 1000
    return f"UPDATE vow_inbox SET created_at = created_at - {age_ms} WHERE consumer = '{consumer}' AND id = '{message_id}'"
