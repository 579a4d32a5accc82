"""Named locks and fences."""
from conformance.fixture import ConformanceTest, for_each_sdk, nightly, on_each_database
from conformance.program import LEASE_MS


@for_each_sdk
class Locks(ConformanceTest):
    def populate(self, bank, database):
        bank.add(self.sdk, bank.add(self.sdk, database).database)

    def lock_name(self, program):
        return f"{program.name}/{self._testMethodName}"

    def acquire(self, program):
        response = program.post("/lock", name=self.lock_name(program), wait_ms=30_000)
        self.assertIn("token", response)
        return response["token"]

    def write(self, bank, program, **token):
        transfer = bank.transfer("xa", [program])
        transfer.response = program.post("/fenced", name=self.lock_name(program), sql=transfer.sql("update"), **token)
        transfer.outcome = transfer.response["outcome"]
        return transfer.response

    @on_each_database
    def test_paused_holder_is_fenced(self, bank, holder, successor):
        old_token = self.acquire(holder)
        self.assert_outcome(self.write(bank, holder), "committed")
        with holder.paused():
            new_token = self.acquire(successor)
            self.assertGreater(int(new_token), int(old_token))
            self.assert_outcome(self.write(bank, successor), "committed")
        self.assert_error(self.write(bank, holder), "VOW-5043")
        # Only the database can reject a bare token.
        self.assert_error(self.write(bank, holder, token=old_token), "VOW-5043")
        self.assert_outcome(self.write(bank, holder, token=new_token), "committed")
        successor.post("/unlock", name=self.lock_name(successor))
        self.assertGreater(int(self.acquire(holder)), int(new_token))

    @nightly
    @on_each_database
    def test_lock_outlasts_the_ttl_but_not_its_holder(self, bank, holder, waiter):
        self.acquire(holder)
        self.assert_error(waiter.post("/lock", name=self.lock_name(waiter), wait_ms=2 * LEASE_MS), "VOW-5041")
        self.assert_outcome(self.write(bank, holder), "committed")
        holder.kill()
        self.acquire(waiter)
        holder.start()
