"""Saga steps, sagas as code and signals."""
import json

from conformance.fixture import (ConformanceTest, databases_for, for_each_sdk, nightly, on_each_database, on_postgres,
                                 with_fault)
from conformance.transfers import MESSAGES
from processes import wait_until

APPROVAL = {"by": "Ann", "limit_cents": 500}


class ApprovedTransfer:
    """A saga as code that records a random value, debits, waits for a signal, and credits."""

    def __init__(self, bank, owner, other):
        self._cluster, self._other = bank.cluster, other
        self._transfer = bank.transfer("saga", [owner, other])
        self._debit, self._credit = self._transfer.steps()
        self.id = self._transfer.start(other, owner.name, [{"name": "draw", "record": True}, self._debit,
                                                          {"name": "approval", "wait": True}, self._credit])
        self._drawn = None

    def wait_until_suspended(self):
        def recorded_steps():
            steps = self._cluster.get(f"/v1/sagas/{self.id}")["steps"]
            return len(steps) == 3 and steps

        self._drawn = wait_until("the saga waits for its signal", recorded_steps)[0]["output"]

    def approve(self):
        return self._other.post("/signal", id=self.id, signal="approval", body=APPROVAL)

    def assert_completes(self, test):
        """Checks that the result has the recorded value, although a replay computes another one."""
        outputs = [self._drawn, self._debit["input"]["compensate"], APPROVAL, self._credit["input"]["compensate"]]
        test.assertEqual(self._transfer.wait(self._other, self.id), {"state": "completed", "result": outputs})


class Sagas(ConformanceTest):
    def assert_effect(self, program, transfer, effect):
        """Checks the trace of an effect. The programs of the stateless SDKs have no tracer."""
        self.assertEqual(program.database.trace(transfer, effect), "" if program.sdk.is_stateless else transfer.trace)

    @on_each_database
    def test_steps_complete_in_the_trace_of_the_start(self, bank, first, _):
        transfer = bank.transfer("saga")
        saga = transfer.start(first, transfer.definition())
        self.assertEqual(transfer.wait(first, saga).get("state"), "completed")
        self.assertEqual(transfer.start(first, transfer.definition()), saga)
        for program in bank.programs:
            self.assert_effect(program, transfer, "execute")

    @on_each_database
    def test_refusal_compensates_the_earlier_step(self, bank, first, second):
        for is_code in (False, True):
            transfer = bank.transfer("saga")
            arguments = (first.name, transfer.steps(refuse=True)) if is_code else (transfer.definition(refuse=True),)
            self.assertEqual(transfer.wait(second, transfer.start(second, *arguments)).get("state"), "compensated")
            self.assert_effect(first, transfer, "compensate")
            self.assertNotIn(transfer.id, second.database.effects())

    @on_postgres
    def test_refusal_of_the_function_compensates_its_steps(self, bank, first, second):
        transfer = bank.transfer("saga")
        debit, credit = transfer.steps()
        saga = transfer.start(second, first.name, [debit | {"refuse": True}, credit])
        self.assertEqual(transfer.wait(second, saga).get("state"), "compensated")
        self.assertEqual(first.database.effects()[transfer.id], ["compensate", "execute"])

    def bank_with_empty_status(self):
        # On the shared cluster, the findings about earlier tests' programs could fill the status.
        bank = self.private_bank("status")
        self.populate(bank, "postgres" if self.sdk.is_stateless else "sqlite")
        return bank

    def assert_stalls(self, bank, saga, error):
        def finding():
            self.assertEqual(bank.cluster.get(f"/v1/sagas/{saga}")["state"], "running")
            status = json.loads(bank.cluster.vow("status", "--output=json", exit_codes=(0, 1, 2)))
            for candidate in status["findings"]:
                if candidate.get("saga") == saga:
                    return candidate
            raise OSError(f"none for {saga} in {status['findings']}")

        found = wait_until("the status reports the saga", finding, interval=0.2)
        self.assertEqual(found["kind"], "saga_function_failing")
        self.assertIn(error, found["error"])

    def test_bug_in_the_function_stalls_the_saga_until_it_is_fixed(self):
        bank = self.bank_with_empty_status()
        first, second = bank.programs

        bug = bank.sandbox.directory() / "bug"
        bug.touch()
        transfer = bank.transfer("saga")
        debit, credit = transfer.steps()
        saga = transfer.start(second, first.name, [debit | {"bug": str(bug)}, credit])
        self.assert_stalls(bank, saga, "no discount")

        bug.unlink()
        self.assertEqual(transfer.wait(second, saga).get("state"), "completed")
        bank.check()

    def test_second_wait_for_a_received_signal_stalls_the_saga(self):
        bank = self.bank_with_empty_status()
        first, second = bank.programs  # The status has one finding for each function.

        def wait_twice(program, **options):
            waits = [{"name": "instalment", "wait": True, **options}] * 2
            return program.post("/start", saga=program.name, input=waits, key=str(options))["id"]

        for saga in (wait_twice(first), wait_twice(second, timeout_ms=600_000)):
            first.post("/signal", id=saga, signal="instalment", body=None)
            self.assert_stalls(bank, saga, "has already received the signal")

        reminders = first.post("/wait", id=wait_twice(first, timeout_ms=10), timeout_ms=30_000)
        self.assertEqual(reminders["result"], [{"is late": True}] * 2)

    @on_each_database
    def test_compensation_fails_while_its_row_is_lost(self, bank, first, _):
        transfer = bank.transfer("saga")
        definition = transfer.definition(refuse=True)
        definition["steps"].insert(1, {"name": "approval", "wait_for": "approval"})
        saga = transfer.start(first, definition)

        def debit():
            return bank.cluster.get(f"/v1/sagas/{saga}")["steps"][0]

        wait_until("the debit has completed", lambda: debit()["state"] == "completed")
        rows = f"FROM vow_branch WHERE xid = '{saga}'"
        first.database.query(f"CREATE TABLE lost_row AS SELECT * {rows}; DELETE {rows}")
        first.post("/signal", id=saga, signal="approval", body=APPROVAL)

        wait_until("the compensation has run", lambda: debit().get("last_error") or debit()["state"] == "compensated")
        self.assertIn("VOW-5037", debit().get("last_error", ""))
        self.assertEqual(first.database.query(f"SELECT state {rows}"), [], "a retry would succeed")

        first.database.query("INSERT INTO vow_branch SELECT * FROM lost_row")
        self.assertEqual(transfer.wait(first, saga).get("state"), "compensated")

    @on_each_database
    def test_lost_response_starts_one_saga(self, bank, first, _):
        transfer = bank.transfer("saga")
        saga = with_fault(first.trap("after", MESSAGES["start_saga"], lambda: False),
                          lambda: transfer.start(first, transfer.definition()))
        self.assertEqual(transfer.wait(first, saga).get("state"), "completed")

    @on_each_database
    def test_signal_resumes_the_saga_in_a_new_process(self, bank, owner, other):
        saga = ApprovedTransfer(bank, owner, other)
        saga.wait_until_suspended()
        owner.kill()
        self.assertEqual(saga.approve(), {"result": "accepted"})
        self.assertEqual(saga.approve(), {"result": "duplicate"})
        owner.start()
        saga.assert_completes(self)
        self.assertEqual(other.post("/signal", id=saga.id, signal="late", body=None), {"result": "saga_finished"})

    def run_step_case(self, fault, point):
        moment, _, name = point.partition("_")
        refuse = name.startswith("compensate")

        def scenario(bank, victim, other):
            transfer = bank.transfer("saga")
            trap = victim.trap(moment, MESSAGES[name], victim.kill if fault == "kill" else lambda: False)
            saga = with_fault(trap, lambda: transfer.start(other, transfer.definition(refuse)),
                              victim if fault == "kill" else None)
            self.assertEqual(transfer.wait(other, saga).get("state"), "compensated" if refuse else "completed")

        self.on_banks(scenario, databases_for(MESSAGES[name]))

    def run_replay_case(self, fault, point):
        moment, _, name = point.partition("_")

        def scenario(bank, owner, other):
            def run():
                saga = ApprovedTransfer(bank, owner, other)
                saga.wait_until_suspended()
                self.assertEqual(saga.approve(), {"result": "accepted"})
                saga.assert_completes(self)

            trap = owner.trap(moment, MESSAGES[name], owner.kill if fault == "kill" else lambda: False)
            with_fault(trap, run, owner if fault == "kill" else None)

        self.on_banks(scenario, databases_for(MESSAGES[name]))


def add_cases(kind, run_case, points):
    for fault, point in [(fault, point) for fault in ("kill", "cut") for point in points]:
        def test(self, fault=fault, point=point):
            run_case(self, fault, point)

        is_quick = (fault, point) == ("kill", "after_execute_commit")
        setattr(Sagas, f"test_{fault}_{kind}_{point}", test if is_quick else nightly(test))


add_cases("step", Sagas.run_step_case,
          ["after_execute", "after_execute_commit", "before_report", "after_compensate", "after_compensate_commit"])
add_cases("run", Sagas.run_replay_case, ["before_add_step", "after_add_step", "before_end_saga"])
Sagas = for_each_sdk(Sagas)
