import asyncio
import contextlib
from concurrent import futures
from unittest import mock

from asgiref.sync import async_to_sync, sync_to_async
from django.core.exceptions import SynchronousOnlyOperation
from django.core.signals import request_finished
from django.db import IntegrityError, connection, connections, transaction
from django.db.models import F, Prefetch, prefetch_related_objects
from django.test import TestCase, TransactionTestCase, override_settings

import vow
import vow.django
from vow.testing import take_messages

from .models import Account, Entry

client = vow.django.client()
database = vow.django.database()


def add(account, amount):
    Account.objects.filter(id=account).update(balance=F("balance") + amount)


def balances():
    return list(Account.objects.order_by("id").values_list("balance", flat=True))


def published():
    return [message.key for message in take_messages(database)]


def session_id():
    with connection.cursor() as cursor:
        cursor.execute("select pg_backend_pid()" if connection.vendor == "postgresql" else "select connection_id()")
        return cursor.fetchone()[0]


@contextlib.contextmanager
def rolled_back():
    with contextlib.suppress(KeyError), client.transaction():
        yield
        raise KeyError


class ReplicaRouter:
    def __init__(self, alias):
        self.alias = alias

    def db_for_read(self, model, **hints):
        return self.alias


class OrdinaryTest(TestCase):
    def test_needs_no_transaction(self):
        Account.objects.create(id=1, balance=5)
        self.assertEqual(balances(), [5])


class BackendTest(TransactionTestCase):
    databases = "__all__"

    def setUp(self):
        Account.objects.bulk_create([Account(1, 100), Account(2, 100)])

    def test_writes_commit_only_with_the_transaction(self):
        def transfer():
            add(1, -10)
            with contextlib.suppress(IntegrityError), transaction.atomic():
                add(1, -1)
                Account.objects.create(id=2, balance=0)
            with transaction.atomic():
                Account.objects.select_for_update().get(id=2)
                add(2, 10)
                with contextlib.suppress(KeyError), transaction.atomic():
                    add(2, 1)
                    raise KeyError
            self.assertEqual([account.balance for account in Account.objects.order_by("id").iterator(1)], [90, 110])

        with rolled_back():
            transfer()
        self.assertEqual(balances(), [100, 100])
        with client.transaction():
            transfer()
        self.assertEqual(balances(), [90, 110])

    def test_transaction_is_read_committed_even_at_the_servers_level(self):
        def insert():
            Account.objects.create(id=3, balance=0)
            connection.close()

        # Without this option, Django itself selects READ COMMITTED on MySQL.
        options = {"isolation_level": None} if connection.vendor == "mysql" else {}
        self.addCleanup(connection.close)
        connection.close()
        with mock.patch.dict(connection.settings_dict["OPTIONS"], options), client.transaction():
            self.assertEqual(balances(), [100, 100])
            with futures.ThreadPoolExecutor() as threads:
                threads.submit(insert).result()
            self.assertEqual(balances(), [100, 100, 0])

    def test_transaction_borrows_the_connection_of_the_thread(self):
        before = session_id()
        with client.transaction():
            self.assertEqual(session_id(), before)
        if not getattr(connection, "pool", None):
            self.assertEqual(session_id(), before)

    def test_end_of_a_request_closes_the_connection_after_the_commit(self):
        with client.transaction():
            self.client.post("/credit")  # in ATOMIC_REQUESTS
            borrowed = connection.connection
            request_finished.send(None)
            add(2, 10)
        self.assertIsNot(connection.connection, borrowed)
        self.assertEqual(balances(), [110, 110])

    def test_block_whose_connection_is_closed_does_not_commit(self):
        is_rejected = self.assertRaisesRegex(vow.Misuse, "cannot close the connection")
        with is_rejected, client.transaction(), transaction.atomic():
            add(1, 10)
            connection.close()

        self.assertEqual(balances(), [100, 100])

    def test_connection_that_is_opened_in_a_transaction_commits_its_later_writes(self):
        with rolled_back():
            add(1, 10)
            connection.close()
            connection.connect()
            add(1, 10)
        add(2, 1)

        connection.close()  # drops a write that has not been committed
        self.assertEqual(balances(), [100, 101])

    def test_switch_to_another_database_prevents_the_commit(self):
        with self.assertRaisesRegex(vow.Misuse, "NAME"), client.transaction():
            add(1, 10)
            with mock.patch.dict(connection.settings_dict, NAME="tenant"), contextlib.suppress(vow.Misuse):
                connection.close()
                add(2, 10)
        self.assertEqual(balances(), [100, 100])

    @override_settings(MIDDLEWARE=["vow.django.middleware.VowMiddleware"], VOW={"TRUSTED": lambda _: True})
    def test_middleware_encloses_atomic_requests(self):
        for post in (self.client.post, async_to_sync(self.async_client.post)):
            for status in (302, 402):
                self.assertEqual(post(f"/respond/{status}").status_code, status)

            # The second call updates the same row, which works only in a shared branch.
            with client.transaction(calls="shared") as caller, vow.expect(404):
                for status in (200, 404, 200):
                    call = caller.call()
                    response = post(f"/respond/{status}", headers=call.headers)
                    call.complete(response.headers, response.status_code, response.content)

        with transaction.atomic():
            self.assertEqual(Account.objects.select_for_update().get(id=1).balance, 160)

    def test_on_commit_waits_for_the_real_commit(self):
        seen = []

        def work():
            with transaction.atomic():
                add(1, 10)
                transaction.on_commit(lambda: seen.append(balances()))
                with contextlib.suppress(KeyError), transaction.atomic():
                    transaction.on_commit(lambda: seen.append("dropped"))
                    raise KeyError
            transaction.on_commit(lambda: seen.append("autocommit"))
            self.assertEqual(seen, [])

        with rolled_back():
            work()
        with client.transaction():
            work()
        self.assertEqual(seen, [[110, 100], "autocommit"])

    def test_other_database_is_rejected_unless_exempt(self):
        with self.assertRaisesRegex(vow.Misuse, "VOW-5067"), client.transaction():
            add(1, 10)
            with contextlib.suppress(vow.Misuse):
                Account.objects.using("other").create(id=1, balance=1)
        with rolled_back():
            Account.objects.using("audit").create(id=1, balance=1)

        counts = [Account.objects.using(alias).count() for alias in ("other", "audit")]
        self.assertEqual((balances(), counts), ([100, 100], [0, 1]))

    def test_routed_reads_use_the_primary_in_a_transaction(self):
        self.addCleanup(connections["replica"].close)  # PostgreSQL cannot drop a database that is in use
        with override_settings(DATABASE_ROUTERS=[ReplicaRouter("replica")]):
            with client.transaction():
                add(1, 10)
                self.assertEqual(balances(), [110, 100])
                self.assertEqual(Account.objects.using("replica").get(id=1).balance, 100)
            self.assertEqual(Account.objects.all().db, "replica")

        with override_settings(DATABASE_ROUTERS=[ReplicaRouter("audit")]), client.transaction():
            self.assertEqual(balances(), [])

    def test_durable_block_is_rejected(self):
        with self.assertRaisesRegex(vow.Misuse, "durable"), client.transaction():
            add(1, 10)
            with contextlib.suppress(vow.Misuse), transaction.atomic(durable=True):
                add(2, 10)

        with rolled_back():
            add(1, 10)
            with vow.without_transaction(), transaction.atomic(durable=True):
                add(2, 1)
            with transaction.atomic("audit", durable=True):
                Account.objects.using("audit").create(id=1, balance=1)
        self.assertEqual((balances(), Account.objects.using("audit").count()), ([100, 101], 1))

    def test_atomic_block_around_the_transaction_is_rejected(self):
        with transaction.atomic(), self.assertRaisesRegex(vow.Misuse, "VOW-5068"), client.transaction():
            add(1, 10)
        self.assertEqual(balances(), [100, 100])

    def test_cursor_and_manual_commit_from_before_the_transaction_are_rejected(self):
        with connection.cursor() as cursor, self.assertRaisesRegex(vow.Misuse, "VOW-5068"), client.transaction():
            cursor.execute("update ledger_account set balance = 0")

        transaction.set_autocommit(False)
        try:
            add(1, 10)
            with self.assertRaisesRegex(vow.Misuse, "VOW-5068"), client.transaction():
                transaction.commit()
        finally:
            transaction.rollback()
            transaction.set_autocommit(True)
        self.assertEqual(balances(), [100, 100])

    def test_driver_connection_cannot_end_the_branch(self):
        def transfer():
            add(1, -10)
            connection.connection.commit()
            connection.connection.cursor().execute("update ledger_account set balance = balance + 10 where id = 2")
            connection.connection.rollback()  # has no effect in autocommit mode

        with rolled_back():
            transfer()
        self.assertEqual(balances(), [100, 100])
        with client.transaction():
            transfer()
        self.assertEqual(balances(), [90, 110])

    def test_procedure_of_other_database_is_rejected(self):
        with self.assertRaisesRegex(vow.Misuse, "VOW-5067"), client.transaction():
            connections["other"].cursor().callproc("now")

    def test_postgres_composes_statements_with_the_connection_of_a_cursor(self):
        if connection.vendor == "postgresql":
            with client.transaction():
                self.assertEqual(connection.ops.compose_sql("select %s", ["it's"]), "select 'it''s'")

    def test_without_transaction_uses_another_connection(self):
        with rolled_back():
            add(1, 10)
            with vow.without_transaction():
                add(2, 1)
            add(1, 10)
        self.assertEqual(balances(), [100, 101])

        rejected = self.assertRaisesRegex(vow.Misuse, "atomic")
        with rejected, client.transaction(), transaction.atomic(), vow.without_transaction():
            add(2, 1)
        self.assertEqual(balances(), [100, 101])

    def test_threads_and_tasks_share_the_branch(self):
        async def credit():
            await Account.objects.filter(id=1).aupdate(balance=F("balance") + 10)

        with rolled_back(), vow.ContextExecutor(1) as threads:
            add(1, 10)
            threads.submit(add, 1, 10).result()
            asyncio.run(credit())
            self.assertEqual(balances(), [130, 100])
        self.assertEqual(balances(), [100, 100])

    def test_messages_follow_atomic_blocks(self):
        with self.assertLogs("vow", "ERROR") as logs, client.transaction():
            database.publish("t", "autocommit", "")
            with contextlib.suppress(KeyError), transaction.atomic():
                database.publish("t", "outer", "")
                raise KeyError
            with transaction.atomic():
                with contextlib.suppress(KeyError), transaction.atomic():
                    database.publish("t", "inner", "")
                    raise KeyError
                database.publish("t", "kept", "")
                transaction.on_commit(lambda: database.publish("t", "late", ""))

        self.assertEqual(published(), ["autocommit", "kept"])
        self.assertIn("VOW-5065: cannot call", logs.output[0])

    def test_once_follows_the_atomic_block_of_its_effect(self):
        for fails in (True, False, False):
            with database.local(), contextlib.suppress(KeyError), transaction.atomic():
                if database.once("ledger", "m"):
                    add(1, 10)
                if fails:
                    raise KeyError
        self.assertEqual(balances(), [110, 100])

    def test_messages_of_asynchronous_code(self):
        async def forward():
            if await database.aonce("forwarder", "m"):
                await Account.objects.filter(id=1).aupdate(balance=F("balance") + 10)
                await database.apublish("t", "forwarded", "")

        async def forward_locally():
            async with database.local():
                await forward()

        async def block():
            database.publish("t", "blocking", "")

        with rolled_back():
            async_to_sync(forward)()
        for _ in range(2):
            async_to_sync(forward_locally)()
        with self.assertRaises(SynchronousOnlyOperation), client.transaction():
            async_to_sync(block)()
        with self.assertRaisesRegex(vow.Misuse, "await the call"), client.transaction():
            database.apublish("t", "forgotten", "").close()
        self.assertEqual((published(), balances()), (["forwarded"], [110, 100]))

    def test_step_and_action_use_the_orm(self):
        committed = []

        @database.step("withdraw", compensate=lambda amount, _: add(1, amount))
        def withdraw(amount):
            with transaction.atomic():
                add(1, -amount)
                transaction.on_commit(lambda: committed.append(amount))
                transaction.on_commit(connections.close_all)  # PostgreSQL cannot drop a database that is in use
            if amount > 50:
                raise vow.Refused("too much")

        client.saga("pay")(lambda saga, amount: saga.step("withdraw", f"{database.name}/withdraw", amount))
        reserve = database.tcc("reserve", lambda amount: add(1, -amount), lambda amount: add(2, amount))
        with client:
            states = [client.wait_for_saga(client.start_saga("pay", amount)).state for amount in (60, 1)]
            with client.transaction():
                reserve(10)
        self.assertEqual((states, committed, balances()), (["compensated", "completed"], [1], [89, 110]))


class SnapshotTest(TransactionTestCase):
    databases = "__all__"

    def setUp(self):
        Account.objects.bulk_create([Account(1, 100), Account(2, 100)])
        Entry.objects.create(id=1, account_id=1)

    def snapshot(self):
        return client.snapshot(vow.django.Reader(database.name), pause_limit=1.5, allow_unknown=True)

    def credit(self):
        with vow.without_transaction():
            add(1, 10)
            Entry.objects.create(id=Entry.objects.count() + 1, account_id=1)

    def assert_block_fails(self, remedy, read):
        with self.assertRaisesRegex(vow.Misuse, remedy), self.snapshot(), contextlib.suppress(vow.Misuse):
            read()

    def test_queries_read_the_snapshot(self):
        earlier = Account.objects.order_by("id")
        called = []

        with self.snapshot(), vow.ContextExecutor(1) as threads:
            self.credit()
            with transaction.atomic():
                self.assertEqual(balances(), [100, 100])
                transaction.on_commit(lambda: called.append(balances()))
            connection.close()

            self.assertEqual([account.balance for account in earlier.iterator(1)], [100, 100])
            self.assertEqual(earlier[0].entries.count(), 1)
            self.assertEqual(Entry.objects.get().account.balance, 100)
            self.assertEqual(Account.objects.raw("select id from ledger_account where id = 1")[0].balance, 100)
            self.assertEqual(threads.submit(balances).result(), [100, 100])

        self.assertEqual(called, [[110, 100]])
        self.assertEqual(earlier[0].balance, 110)

    def test_asynchronous_queries_read_the_snapshot(self):
        async def report():
            async with self.snapshot():
                await sync_to_async(self.credit)()
                return await asyncio.gather(sync_to_async(balances, thread_sensitive=False)(), Entry.objects.acount())

        self.assertEqual(async_to_sync(report)(), [[100, 100], 1])

    def test_cursor_does_not_close_during_the_statement_of_another_thread(self):
        def close_meanwhile(execute, *arguments):
            closing = threads.submit(cursor.close)
            self.assertFalse(futures.wait([closing], timeout=0.2).done)
            return execute(*arguments)

        with self.snapshot(), vow.ContextExecutor(1) as threads:
            cursor = connection.cursor()
            cursor.execute("select 1")
            with connection.execute_wrapper(close_meanwhile):
                self.assertEqual(balances(), [100, 100])

    def test_lazy_queries_fail_after_the_block(self):
        with self.snapshot():
            lazy = Account.objects.all()
            raw = Account.objects.raw("select * from ledger_account")
            loaded = Account.objects.only("id").order_by("id")
            account, _ = loaded
            entry = Entry.objects.get()
            unfinished = Account.objects.iterator(2)
            next(unfinished)
            wrapper = connections["default"]

        self.assertEqual(len(loaded), 2)
        for read in (
            lazy.count,
            lazy.using("other").count,
            lambda: list(raw),
            lambda: account.balance,
            account.entries.count,
            lambda: entry.account,
            lambda: next(unfinished),
            wrapper.cursor,
        ):
            self.assertRaisesRegex(vow.Misuse, "inside the (snapshot's )?block", read)

    def test_prefetch_leaves_a_shared_queryset_usable(self):
        entries = Entry.objects.order_by("id")
        prefetch = Prefetch("entries", entries)

        with self.snapshot():
            self.credit()
            account = Account.objects.prefetch_related(prefetch).get(id=1)
            plain = Account.objects.get(id=1)

        self.assertEqual(len(account.entries.all()), 1)
        self.assertRaisesRegex(vow.Misuse, "outside the snapshot", prefetch_related_objects, [plain], prefetch)
        self.assertEqual(entries.count(), 2)

    def test_other_connections_fail_in_the_block(self):
        with connection.cursor() as cursor:
            self.assert_block_fails("create cursors inside", lambda: cursor.execute("select 1"))

        self.assert_block_fails("add its vow.django.Reader", lambda: connections["other"].cursor().callproc("now"))
        with override_settings(DATABASE_ROUTERS=[ReplicaRouter("other")]):
            self.assert_block_fails("add its vow.django.Reader", balances)

        with self.snapshot():
            self.assertEqual(Account.objects.using("audit").count(), 0)
