"""The backend beneath that of django-tenants."""

import contextlib
import threading

from django.db import connection, connections, transaction
from django.test import TransactionTestCase, override_settings
from django_tenants.utils import schema_context

import vow

from .checks import add, balances, client, rolled_back
from .models import Account

SCHEMAS = ("public", "east", "west")


def first_balances():
    return [schema_context(schema)(balances)()[0] for schema in SCHEMAS]


class TenantTest(TransactionTestCase):
    def setUp(self):
        Account.objects.create(id=1, balance=100)
        for schema in SCHEMAS[1:]:
            with connection.cursor() as cursor:
                cursor.execute(f"drop schema if exists {schema} cascade; create schema {schema}")
                cursor.execute(f"create table {schema}.ledger_account as table public.ledger_account")

    def test_callbacks_of_a_called_service_have_the_tenant_of_their_registration(self):
        finished = threading.Event()

        with client.transaction() as caller:
            call = caller.call()
            with client.serve("credit", call.headers) as served:
                with schema_context("east"), transaction.atomic():
                    add(1, 10)
                    transaction.on_commit(lambda: add(1, 1))
                with schema_context("west"):
                    vow.after_commit(lambda: add(1, 2))
                transaction.on_commit(lambda: add(1, 4))

                vow.after_commit(connections.close_all)  # PostgreSQL cannot drop a database that is in use
                vow.after_commit(finished.set)
            call.complete(served.response_headers)

        self.assertTrue(finished.wait(30))
        self.assertEqual(first_balances(), [104, 111, 102])

    def test_callback_of_an_initiator_has_the_tenant_of_its_registration(self):
        with client.transaction(), schema_context("east"):
            transaction.on_commit(lambda: add(1, 1))

        self.assertEqual(connection.schema_name, "public")
        self.assertEqual(first_balances(), [100, 101, 100])

    @override_settings(TENANT_LIMIT_SET_CALLS=True)
    def test_cached_search_path_follows_the_connection(self):
        with schema_context("east"):
            with rolled_back():
                add(1, 10)
            add(1, 1)

        with schema_context("west"), client.transaction():
            balances()
            with vow.without_transaction(), contextlib.closing(connection):
                add(1, 2)
            add(1, 4)

        self.assertEqual(first_balances(), [100, 101, 106])
