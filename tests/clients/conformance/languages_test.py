"""Transactions and sagas that pass through the programs of all SDKs."""
import itertools

from conformance.fixture import (QUICK, SHORT_TIMEOUT_MS, ConformanceTest, background, nightly, on_each_database,
                                 with_fault)
from conformance.sagas_test import ApprovedTransfer
from conformance.sdks import SDKS
from conformance.transfers import MESSAGES

# For each mode, a point before the decision and one after it.
POINTS = {"xa": [("after", "prepare"), ("before", "commit_prepared")],
          "tcc": [("after", "try_commit"), ("after", "confirm")]}


def chain(programs, first):
    return programs[first:] + programs[:first]


class AllLanguages(ConformanceTest):
    def populate(self, bank, database):
        for sdk in SDKS:
            bank.add(sdk, database)

    @on_each_database
    def test_each_initiates(self, bank, *programs):
        for first, fails in itertools.product(range(len(programs)), (False, True)):
            ordered = chain(programs, first)
            transfer = bank.transfer([program.modes[0] for program in ordered], ordered)
            response = transfer.run(transfer.work() | ({"fail": True} if fails else {}))
            self.assert_outcome(response, "rolled_back" if fails else "committed")
            bank.check()
            if not fails:
                last = ordered[-1]
                self.assertEqual(last.database.trace(transfer, "update" if "xa" in last.modes else "try"), transfer.trace)

    def kill_in_turn(self, first):
        def scenario(bank, *programs):
            ordered = chain(programs, first)
            # The quick run kills each program once in all, and only after the decision.
            for victim, is_decided in [(ordered[1], True)] if QUICK else itertools.product(ordered, (False, True)):
                moment, name = POINTS[victim.modes[0]][is_decided]
                transfer = bank.transfer([program.modes[0] for program in ordered], ordered)
                with_fault(victim.trap(moment, MESSAGES[name], victim.kill),
                           lambda transfer=transfer: transfer.run(timeout_ms=SHORT_TIMEOUT_MS), victim)
                outcome = bank.check()[transfer]
                if is_decided:
                    self.assertEqual(outcome, "committed", transfer.response)

        self.on_banks(scenario, ["postgres"] if QUICK else ["postgres", "mysql", "mariadb"])

    def test_saga_resumes_in_another_language(self):
        def scenario(database):
            bank = self.new_bank(f".{database}")
            with bank.sandbox:
                other, owner = bank.add(SDKS[0], database), bank.add(SDKS[-1], database)
                for sdk in SDKS:
                    saga = ApprovedTransfer(bank, owner, other)
                    saga.wait_until_suspended()
                    owner.kill()
                    owner = bank.add(sdk, owner.database)
                    self.assertEqual(saga.approve(), {"result": "accepted"})
                    saga.assert_completes(self)
                bank.check()

        self.in_parallel(scenario, ["postgres"])

    @nightly
    def test_another_language_finishes_a_branch(self):
        def scenario(database):
            bank = self.new_bank(f".{database}")
            with bank.sandbox:
                initiator, service = bank.add(SDKS[0], database), bank.add(SDKS[-1], database)
                for mode, sdk in itertools.product(POINTS, SDKS):
                    moment, name = POINTS[mode][True]
                    transfer = bank.transfer(mode, [initiator, service])
                    trap = service.trap(moment, MESSAGES[name], service.kill)
                    running = background.submit(transfer.run)
                    trap.wait()
                    service = bank.add(sdk, service.database)
                    self.assert_outcome(running.result(), "committed")
                    bank.check()

        self.in_parallel(scenario, ["postgres", "mysql"])


for _first, _sdk in enumerate(SDKS):
    setattr(AllLanguages, f"test_each_is_killed_while_{_sdk.name.lower()}_initiates",
            lambda self, first=_first: self.kill_in_turn(first))
