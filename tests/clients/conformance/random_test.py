"""Concurrent transfers between all four databases, while programs, leaders and database servers are killed."""
import os
import random
import threading

from conformance.fixture import QUICK, SHORT_TIMEOUT_MS, ConformanceTest, background, for_each_sdk, servers
from conformance.program import ACCOUNTS
from conformance.sdks import DATABASES
from processes import wait_until

SEED = int(os.environ.get("VOW_SEED", random.randrange(1 << 32)))
WORKERS = 4


def run_transfers(bank, chooser, stop):
    while not stop.is_set():
        # One order of databases avoids deadlocks, which some SDKs resolve only by a timeout.
        programs = sorted(chooser.sample(bank.programs, chooser.choice((2, 2, 3))), key=bank.programs.index)
        account, fails = chooser.randrange(ACCOUNTS), chooser.random() < 0.1
        if chooser.random() < 0.75:
            transfer = bank.transfer([chooser.choice(program.modes) for program in programs], programs, account)
            transfer.run(transfer.work() | ({"fail": True} if fails else {}), SHORT_TIMEOUT_MS)
            if "code" not in transfer.response and transfer.outcome == "unknown":
                stop.wait(0.05)  # The initiator is down.
            continue
        transfer = bank.transfer("saga", programs, account)
        try:
            transfer.wait(programs[0], transfer.start(programs[0], transfer.definition(fails)))
        except OSError:
            stop.wait(0.05)


def restart(process):
    process.kill()
    process.start()


@for_each_sdk
class RandomKills(ConformanceTest):
    def faults(self, bank, chooser):
        """Returns every kind of kill, in a random order."""
        def kill_leader():
            restart(bank.cluster.leader().process)
            bank.cluster.wait_until_healthy()

        programs = [lambda program=program: restart(program) for program in bank.programs]
        databases = [server.crash_and_restart for server in servers().databases.values() if server.port]
        if QUICK:
            faults = [chooser.choice(programs), kill_leader, chooser.choice(databases)]
        else:
            faults = 2 * programs + 3 * [kill_leader] + databases
        return chooser.sample(faults, len(faults))

    def test_sums_hold_and_outcomes_are_true(self):
        print(f"VOW_SEED={SEED}", end=" ", flush=True)
        chooser, stop, bank = random.Random(SEED), threading.Event(), self.new_bank()
        for database in DATABASES:
            bank.add(self.sdk, database)

        def wait_for_progress():
            recent = len(bank.transfers)
            for program in bank.programs:
                wait_until(f"{program.name} commits again", lambda program=program: any(
                    transfer.outcome == "committed" and program in transfer.programs
                    for transfer in bank.transfers[recent:]))

        workers = [background.submit(run_transfers, bank, random.Random(chooser.random()), stop) for _ in range(WORKERS)]
        try:
            wait_for_progress()
            for fault in self.faults(bank, chooser):
                stop.wait(chooser.random() / 2)
                fault()
                wait_for_progress()
        finally:
            stop.set()
            for worker in workers:
                worker.result()
        outcomes = list(bank.check().values())
        print(f"({outcomes.count('committed')} of {len(outcomes)} committed)", end=" ", flush=True)
