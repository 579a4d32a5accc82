"""Failovers of a database to its synchronous standby, at chosen messages. standby_test.py has more cancelled waits."""
import functools
import itertools
import time
from concurrent.futures import wait

from conformance.branches import WITHOUT_RECOVERY, Branch
from conformance.fixture import QUICK, ConformanceTest, background, for_each_adapter, for_each_sdk, nightly
from conformance.pairs import borrowed_pair
from conformance.pooler import Pooler
from conformance.program import Database
from conformance.proxy import Message, contains
from conformance.sdks import SDKS
from conformance.transfers import MESSAGES, statements
from processes import wait_until

SETUPS = ("postgres", "pgbouncer", "mysql")
POSTGRES = ("postgres", "pgbouncer")
DIRECT = ("postgres", "mysql")  # Behind a pooler, following the primary is the pooler's task.

# An SDK needs two timeouts of 5 s to leave a frozen primary. The rest is for a busy machine.
RESUME_TIMEOUT = 20
LONG_TIMEOUT_MS = 90_000

ANY_COMMIT = Message("database", MESSAGES["commit_prepared"].request + b"|" + MESSAGES["update_commit"].request)
LIST_BRANCHES = Message("database", rb"pg_prepared_xacts\s+where|xa recover")
MONITOR = Message("database", rb"select not .*read_only")

# A statement that outlasts a scenario, and the query for the sessions that run it.
SLEEPS = {"postgres": ("DO $$ BEGIN PERFORM pg_sleep(90); END $$", "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"),
          "mysql": ("DO SLEEP(90)", "SELECT 1 FROM information_schema.processlist WHERE state = 'User sleep'")}

# For each write that the standby misses: the workload, the first message without a standby, and the outcome.
UNREPLICATED_WRITES = {
    "prepare": ("xa", MESSAGES["prepare"], "rolled_back"),
    "commit": ("xa", MESSAGES["commit_prepared"], "committed"),
    "try": ("tcc", MESSAGES["try"], "rolled_back"),
    "confirm": ("tcc", MESSAGES["confirm"], "committed"),
    "step": ("saga", MESSAGES["execute"], "committed"),
    "compensation": ("refused_saga", MESSAGES["compensate"], "rolled_back"),
    "single_database": ("single_database", MESSAGES["update"], "rolled_back"),
}
# For each workload, the message that commits its work.
COMMITS = {"xa": MESSAGES["commit_prepared"], "tcc": MESSAGES["confirm_commit"], "saga": MESSAGES["execute_commit"],
           "single_database": ANY_COMMIT}

# The setups of the cases that are not nightly.
QUICK_CASES = {"test_unreplicated_prepare_and_terminate": ["postgres"],
               "test_unreplicated_commit_and_terminate": ["pgbouncer"],
               "test_unreplicated_step_and_restart": ["mysql"],
               "test_resume_after_read_only": ["postgres"]}


def start(workload, bank, service, peer):
    """Starts a transfer that writes to the service's database. Returns the transfer and the future of its response."""
    if workload in ("saga", "refused_saga"):
        transfer = bank.transfer("saga", [service, peer])
        saga = transfer.start(peer, transfer.definition(refuse=workload == "refused_saga"))
        return transfer, background.submit(transfer.wait, peer, saga)

    if workload == "single_database":
        transfer = bank.transfer("xa", [service])
    else:
        transfer = bank.transfer(["tcc", workload], [peer, service])
    return transfer, background.submit(transfer.run, timeout_ms=LONG_TIMEOUT_MS)


def interrupt_wait(pair, interruption):
    """Ends a wait for the standby. The write then is visible on the primary, although the standby lacks it."""
    [session] = wait_until("the write waits for the standby", pair.waiting_sessions)
    if interruption == "restart":
        pair.crash_and_restart()
    else:
        pair.interrupt_waits(kill=interruption == "terminate")
    if interruption == "terminate":
        wait_until("the session has ended", lambda: session not in pair.waiting_sessions())


class PrepareCounter:
    """A filter that counts the prepares."""

    def __init__(self):
        self._requests = []

    def __call__(self, channel, _connection, data, is_request):
        if channel == "database" and is_request and contains(MESSAGES["prepare"].request, data):
            self._requests.append(data)
        return data

    def count(self):
        return len(self._requests)


class Failover(ConformanceTest):
    def on_pairs(self, scenario, setups, environment=(), **options):
        """Runs `scenario(bank, pair, service)` and then the checks, with a new service on the pair of each setup."""
        def run(setup):
            bank = self.new_bank(f".{setup}")
            with borrowed_pair(setup, bank) as pair:
                server = Pooler(bank.sandbox, pair) if setup == "pgbouncer" else pair
                scenario(bank, pair, bank.add(self.sdk, Database(server), environment, **options))
                if not bank.is_checked:
                    bank.check()

        self.in_parallel(run, QUICK_CASES[self._testMethodName] if QUICK else setups)

    def run_unreplicated(self, write, interruption):
        """The failover loses a write that was visible. If the service has reported it, the checks miss its effect."""
        workload, message, outcome = UNREPLICATED_WRITES[write]

        def scenario(bank, pair, service):
            def stop_standby():
                pair.stop_standby()
                return True

            def has_finished():
                path = f"/v1/transactions?unfinished=true&resource={service.name}"
                return running.done() and not bank.cluster.get(path)["transactions"]

            trap = service.trap("before", message, stop_standby)
            transfer, running = start(workload, bank, service, bank.add(self.sdk, "sqlite"))
            trap.wait()
            interrupt_wait(pair, interruption)
            wait_until("the service writes again, or has finished", lambda: pair.waiting_sessions() or has_finished())

            pair.fail_over()
            running.result()
            self.assertEqual(bank.check(RESUME_TIMEOUT)[transfer], outcome, transfer.response)

        # MySQL's wait cannot be interrupted. Recovery would hide a commit that was confirmed too early.
        self.on_pairs(scenario, SETUPS if interruption == "restart" else POSTGRES, WITHOUT_RECOVERY)

    def run_lost_response(self, workload, failover):
        """The standby has a commit whose response is lost. The new primary must confirm it without an operator."""
        def scenario(bank, pair, service):
            trap = service.trap("after", COMMITS[workload], functools.partial(pair.fail_primary, failover))
            transfer, running = start(workload, bank, service, bank.add(self.sdk, "sqlite"))
            trap.wait()

            pair.promote()
            if failover == "renamed":
                service.kill()
                service.deploy()
            running.result()
            self.assertEqual(bank.check(RESUME_TIMEOUT)[transfer], "committed", transfer.response)

        self.on_pairs(scenario, DIRECT if failover == "renamed" else SETUPS, WITHOUT_RECOVERY)

    def run_resume_after(self, failover):
        """The old primary never closes its connections, so the SDK must leave them."""
        def scenario(bank, pair, service):
            def start_transfers(attempts):
                transfers = [bank.transfer([mode, "tcc"], account=account) for account, mode in enumerate(service.modes)]
                transfers.append(bank.transfer("xa", [service], len(transfers)))
                return [background.submit(transfer.run, None, LONG_TIMEOUT_MS, attempts) for transfer in transfers]

            bank.add(self.sdk, "sqlite")
            for running in start_transfers(attempts=1):
                self.assert_outcome(running.result(), "committed")

            pair.fail_primary(failover)
            interrupted = start_transfers(attempts=1)
            pair.promote()

            deadline = time.monotonic() + RESUME_TIMEOUT
            self.assertFalse(wait(interrupted, RESUME_TIMEOUT).not_done, "requests still wait for the old primary")
            for running in start_transfers(attempts=12):
                self.assert_outcome(running.result(deadline - time.monotonic()), "committed")

        # A proxy would acknowledge the packets for a silent host.
        self.on_pairs(scenario, DIRECT, is_proxied=False)

    @nightly
    def test_monitor_ends_a_callback_on_a_frozen_primary_and_starts_a_scan(self):
        def scenario(bank, pair, service):
            def freeze():
                pair.fail_primary("frozen")
                return True

            # The monitor can notice a freeze only after it has connected.
            service.trap("after", MONITOR, lambda: True).wait()
            trap = service.trap("before", MESSAGES["execute"], freeze)
            _, running = start("saga", bank, service, bank.add(self.sdk, "sqlite"))
            trap.wait()

            scan = service.trap("after", LIST_BRANCHES, lambda: True)
            pair.promote()
            self.assertEqual(running.result(RESUME_TIMEOUT).get("state"), "completed")
            scan.wait()

        self.on_pairs(scenario, DIRECT, WITHOUT_RECOVERY)

    @nightly
    def test_branch_that_a_stale_standby_lacks_is_not_confirmed(self):
        def scenario(bank, pair, service):
            stale = pair.stale_standby()
            branch = Branch(bank, service).prepare()

            pair.fail_over_to(stale)
            branch.commit()

            branch.await_failed_commit("VOW-5223")
            branch.repair()

        self.on_pairs(scenario, SETUPS, WITHOUT_RECOVERY)

    def run_one_prepare_at_a_time_after_timeout_of(self, mode):
        """A session that waits for the standby outlives its socket, so more prepares would fill the server."""
        def scenario(bank, pair, service):
            def start_branches(accounts):
                branches = [Branch(bank, service, account=account) for account in accounts]
                started.extend(branches)
                return [background.submit(branch.call) for branch in branches]

            self.assert_outcome(bank.transfer(mode).run(), "committed")
            bank.check()

            # A local commit has its own timeout. After the deadline, the try's cancel would succeed without a write.
            pair.stop_standby()
            started = [Branch(bank, service, mode, timeout_s=3 if mode == "xa" else 120)]
            self.assertIsNotNone(background.submit(started[0].call).result(RESUME_TIMEOUT))
            self.assertTrue(pair.waiting_sessions(), "the SDK has cancelled the wait for the standby")

            prepares = service.network.filter = PrepareCounter()
            calls = start_branches([1, 2, 3])
            wait_until("two branches have failed", lambda: sum(call.done() for call in calls) >= 2, RESUME_TIMEOUT)
            self.assertEqual(prepares.count(), 1)

            pair.start_standby()
            errors = [error for call in calls if (error := call.result())]
            self.assertEqual([error.get("retryable") for error in errors], [True, True], errors)

            # The successful prepare has lifted the limit.
            pair.stop_standby()
            calls = start_branches([4, 5])
            wait_until("two more prepares are in flight", lambda: prepares.count() == 3, RESUME_TIMEOUT)
            pair.start_standby()
            wait(calls)
            for branch in started:
                branch.roll_back()

        self.on_pairs(scenario, SETUPS)


class AllLanguages(ConformanceTest):
    def test_running_work_ends_as_soon_as_the_primary_is_read_only(self):
        """A second standby could acknowledge the work after the promotion, before the address leads to the new primary."""
        def run(setup):
            bank = self.new_bank(f".{setup}")
            sleep, sleepers = SLEEPS[setup]
            with borrowed_pair(setup, bank) as pair:
                services = [bank.add(sdk, Database(pair)) for sdk in SDKS]
                for trap in [service.trap("after", MONITOR, lambda: True) for service in services]:
                    trap.wait()

                branches = [Branch(bank, service, mode, account=account)
                            for service in services for account, mode in enumerate(service.modes)]
                for branch in branches:
                    statements(branch.work).append(sleep)
                calls = [background.submit(branch.call) for branch in branches]
                wait_until("all work is running", lambda: len(pair.query(pair.admin_database, sleepers)) == len(calls))

                pair.fail_primary("read_only")
                wait(calls, RESUME_TIMEOUT)
                survivors = [branch.transfer.programs[0].sdk.name for branch, call in zip(branches, calls) if not call.done()]
                self.assertEqual(survivors, [])

                pair.promote()
                for branch, call in zip(branches, calls):
                    self.assertIsNotNone(call.result())
                    branch.roll_back()
                bank.check(RESUME_TIMEOUT)

        self.in_parallel(run, ["postgres"] if QUICK else DIRECT)


def add_case(run, *arguments):
    name = f"test_{run.__name__.removeprefix('run_')}_{'_and_'.join(arguments)}"

    def test(self):
        run(self, *arguments)

    setattr(Failover, name, test if name in QUICK_CASES else nightly(test))


for _case in [*itertools.product(UNREPLICATED_WRITES, ("terminate", "restart")), ("prepare", "cancel")]:
    add_case(Failover.run_unreplicated, *_case)
for _case in [*itertools.product(COMMITS, ["crash"]), ("xa", "renamed")]:
    add_case(Failover.run_lost_response, *_case)
for _failover in ("silent", "frozen", "read_only"):
    add_case(Failover.run_resume_after, _failover)
for _mode in ("xa", "tcc"):
    add_case(Failover.run_one_prepare_at_a_time_after_timeout_of, _mode)
for_each_adapter(Failover)
Failover = for_each_sdk(Failover)
