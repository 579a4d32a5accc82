"""Transfers whose commit is acknowledged, but cannot reach some of their databases."""
import contextlib
import time

from chaos.system import describe
from chaos.workloads.bank import choose_account, choose_timeout_ms
from conformance.proxy import Network, Trap
from conformance.transfers import EFFECTS, MESSAGES, Transfer

# The load competes for the same rows and SQLite files, so an attempt can fail.
ATTEMPTS = 10


def stage_commit(initiator, victims, is_partial, transfers, chooser):
    """Returns an acknowledged transfer whose victims were killed after their votes. Appends each attempt to `transfers`.

    The initiator has a branch of its own only if `is_partial`. Otherwise the commit reaches no database.
    """
    services = [initiator, *victims] if is_partial else victims
    for _ in range(ATTEMPTS):
        modes = [chooser.choice(service.modes) for service in services]
        transfer = Transfer(services, modes, choose_account(chooser, hot_share=0))
        transfers.append(transfer)

        work = transfer.work() if is_partial else {"call": victims[0].call(transfer.work())}
        with contextlib.closing(Network()) as network:
            network.trap = Trap("after", MESSAGES["response"], lambda: kill_after_response(victims))
            work["call"]["url"] = f"http://127.0.0.1:{network.proxy('caller', victims[0].port)}/serve"
            transfer.run(work, choose_timeout_ms(transfer, chooser), initiator=initiator)
        if transfer.outcome == "committed":
            return transfer

        for victim in victims:
            victim.kill()
            victim.start()
    raise AssertionError(f"no commit through {', '.join(map(describe, services))}: {transfer.response}")


def kill_after_response(victims):
    """Runs while the proxy holds back the response. The victims have voted, and the initiator has not yet committed."""
    time.sleep(0.1)  # The response may consist of several writes.
    for victim in victims:
        victim.kill()
    return True


def committed_branches(transfer):
    """Returns, for each branch, whether the application's own table shows its commit."""
    return [service.database.effects().get(transfer.id) == EFFECTS[mode][0]
            for service, mode in zip(transfer.programs, transfer.modes)]
