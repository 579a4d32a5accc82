"""Variants of two shared checkers for a workload with Seata's XA branches.

If a fault loses the confirmation of such a branch, or kills its process before the prepare, the database does not know the
branch. Vow retries it for `seata.xa_retry_window`, and then records it as unconfirmed. The checkers `prepared` and `transfers`
show that it has nevertheless finished.
"""
from chaos import checkers

UNKNOWN_BRANCH = "its database does not know the XA branch"


def tolerate_unknown_branches(shared):
    """Returns the checkers, with the variants in place of their originals."""
    variants = {checkers.unfinished: unfinished, checkers.findings: findings}
    return [variants.get(checker, checker) for checker in shared]


def unfinished(system, history, options):
    for transaction in system.cluster.get("/v1/transactions?unfinished=true&limit=10000")["transactions"]:
        if not awaits_only_unknown_branches(transaction):
            yield f"one of the transactions has not finished: {transaction}"


def awaits_only_unknown_branches(transaction):
    # A withdrawn branch keeps its state when it finishes, but then has no attempts.
    pending = [branch for branch in transaction["branches"]
               if branch["state"] not in ("finished", "withdrawn") or branch["attempts"]]
    return bool(pending) and all(UNKNOWN_BRANCH in branch["last_error"] for branch in pending)


def findings(system, history, options):
    return (message for message in checkers.findings(system, history, options)
            if not message.startswith(("xa_branch_unknown:", "branch_unconfirmed:")))
