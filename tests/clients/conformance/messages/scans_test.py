"""The recovery scan's report of the outbox, and the expiry of the inbox."""
import json
import time

from conformance.fixture import QUICK, ConformanceTest, for_each_sdk, nightly
from conformance.health_test import await_findings, await_no_findings
from conformance.messages.outbox import once, outbox_databases, outbox_rows, publish
from processes import wait_until

DAY_MS = 86_400_000


@for_each_sdk
class Scans(ConformanceTest):
    def test_status_shows_old_and_blocked_messages(self):
        def update(sql):
            for program in bank.programs:
                program.database.query(sql)

        bank = self.private_bank("outbox")
        for database in ["postgres"] if QUICK else outbox_databases(self.sdk):
            program = bank.add(self.sdk, database)
            sql = [publish(topic) for topic in ("waiting", "first-blocked", "second-blocked")]
            self.assert_outcome(program.post("/local", sql=sql), "committed")

        update("UPDATE vow_outbox SET created_at = created_at - 20000")
        await_findings(bank, "relay_missing")

        # The coordinator would reject a scan whose error is too long, or is cut within a character.
        euros = "€" * 300
        update(f"UPDATE vow_outbox SET error = 'responded with 422: !{euros}' WHERE topic <> 'waiting'")
        for program, finding in zip(bank.programs, await_findings(bank, "messages_blocked")):
            blocked = outbox_rows(program.database)[1]
            for text in (blocked.id, "first-blocked", "responded with 422"):
                self.assertIn(text, json.dumps(finding))

        update("DELETE FROM vow_outbox")
        await_no_findings(bank)

    @nightly
    def test_process_that_never_publishes_reports_the_outbox(self):
        bank = self.private_bank("outbox")
        for database in ("postgres", "mysql"):
            observer = bank.add(self.sdk, database)
            publisher = bank.add(self.sdk, observer.database)
            self.assert_outcome(publisher.post("/local", sql=[publish("t")]), "committed")
            publisher.kill()

            invalid_text = "'rejected'" if database == "postgres" else "x'ff'"
            observer.database.query(f"UPDATE vow_outbox SET created_at = created_at - 20000, error = {invalid_text}")
        await_findings(bank, "messages_blocked")

    @nightly
    def test_inbox_keeps_rows_for_14_days(self):
        def scenario(database):
            program = self.new_bank(f".{database}").add(self.sdk, database)
            self.assert_outcome(program.post("/local", sql=[once("new", "i")]), "committed")

            # The expired rows fill more than one batch.
            cutoff = int(time.time() * 1000) - 14 * DAY_MS
            rows = [f"('old', '{number}', {cutoff - 3_600_000}, 0)" for number in range(2500)]
            program.database.query(f"INSERT INTO vow_inbox VALUES ('recent', 'i', {cutoff + 3_600_000}, 0), {','.join(rows)}")

            wait_until("the expired rows are deleted", interval=0.2, condition=lambda: program.database.query(
                "SELECT count(*) FROM vow_inbox WHERE consumer = 'old'") == ["0"])
            self.assertCountEqual(program.database.query("SELECT consumer FROM vow_inbox"), ["new", "recent"])

        self.in_parallel(scenario)
