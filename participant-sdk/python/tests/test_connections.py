"""The deadlines of connections, and the threads that watch them."""

import contextlib
import os
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest
from conftest import ACCOUNTS, CREDIT, Bank, balance, databases, fork
from processes import free_port, wait_until
from servers import SERVICE

import vow
from vow.adapter import Adapter, EnlistedDatabase, Loan
from vow.mysql import MySQL


@databases("postgres", "mysql")
def test_deadline_ends_a_running_statement(client, database):
    sleep = "sleep" if isinstance(database, MySQL) else "pg_sleep"
    with pytest.raises(vow.RolledBack, match=r"VOW-5006.*cannot continue"), client.transaction(timeout=2):
        database.connection().cursor().execute(f"select {sleep}(20)")


def test_connection_that_is_not_restored_is_dead_even_if_its_pool_keeps_it(client, mysql):
    mysql.create("careless")
    mysql.query("careless", ACCOUNTS)

    class CarelessPool(Adapter):
        driver = "pymysql"

        def connect(self):
            return pymysql.connect(
                host="127.0.0.1", port=mysql.port, user=SERVICE, database="careless", autocommit=True
            )

        def borrow(self):
            return Loan(pooled, give_back=lambda is_reusable: None, notes={})

    pooled = CarelessPool().connect()
    database = EnlistedDatabase(client, "careless", CarelessPool())
    with pytest.raises(KeyboardInterrupt), client.transaction():
        database.session().execute(CREDIT)
        raise KeyboardInterrupt

    # The connection would still be in the branch, so this write would appear to succeed, and never commit.
    with pytest.raises(pymysql.OperationalError):
        pooled.cursor().execute(CREDIT)


@databases("mariadb")
def test_local_statement_has_no_deadline(database):
    with database.local() as connection:
        connection.cursor().execute("select sleep(5.5)")
        connection.cursor().execute(CREDIT)
    assert balance(database) == 110


def test_handshake_with_a_frozen_server_times_out(client, mariadb):
    with ThreadPoolExecutor() as threads, mariadb.process.paused():
        error = threads.submit(MySQL(client, "frozen", mariadb.url("mysql"), connect_timeout=1).check).exception(20)
    assert (error.code, error.retryable) == ("VOW-5230", True)


def test_attempts_to_connect_to_mysql_share_a_tls_context(client, monkeypatch):
    database = MySQL(client, "absent", f"mysql://root@127.0.0.1:{free_port()}/absent")
    with pytest.raises(vow.Error, match="connecting"):
        database.check()

    monkeypatch.setattr(ssl, "create_default_context", lambda **_: pytest.fail("the certificates were loaded again"))
    with pytest.raises(vow.Error, match="connecting"):
        database.check()


def test_caught_failure_of_the_first_connection_prevents_the_commit(bank):
    absent = MySQL(bank.client, "absent", f"mysql://root@127.0.0.1:{free_port()}/absent")
    with pytest.raises(vow.Error, match="connecting") as raised, bank.client.transaction():
        bank.add(bank.east, 10)
        with contextlib.suppress(vow.Error):
            absent.connection()

    assert raised.value.retryable
    assert bank.balances() == [100, 100]


def test_retention_has_a_minimum(client):
    with pytest.raises(vow.Misuse, match="retention of short is below 60 s"):
        MySQL(client, "short", "mysql://root@127.0.0.1/short", retention=59)


def test_socket_detects_a_silent_host(bank):
    with bank.east.local() as connection, socket.socket(fileno=os.dup(connection.fileno())) as duplicate:
        options = (socket.TCP_USER_TIMEOUT, socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL)
        assert [duplicate.getsockopt(socket.IPPROTO_TCP, option) for option in options] == [5000, 2, 1]


@databases("mariadb")
def test_autocommit_does_not_reach_the_next_transaction(database):
    with pytest.raises(vow.Misuse, match="VOW-5217"), database.local() as connection:
        connection.cursor().execute("set autocommit = 1")

    with pytest.raises(KeyError), database.local() as connection:
        connection.cursor().execute(CREDIT)
        raise KeyError
    assert balance(database) == 100


def test_forked_child_replaces_its_old_connections(bank):
    def session():
        with bank.east.local() as connection:
            return connection.info.backend_pid

    def child():
        vow._resource.pools._MAX_GENERATION_AGE = 1
        first = session()
        wait_until("the connection is replaced", lambda: session() != first, 20)

    assert os.waitpid(fork(child), 0)[1] == 0


def threads_of(database):
    return [thread for thread in threading.enumerate() if thread.name.endswith(database.name)]


def test_close_ends_the_threads_of_a_database(bank):
    wait_until("the monitor, the watchdog and recovery run", lambda: len(threads_of(bank.east)) == 3)
    bank.client.close()
    wait_until("the threads have ended", lambda: not threads_of(bank.east), 20)


def test_scan_that_outlasts_close_does_not_reopen_the_database(idle_client, postgres, monkeypatch):
    bank = Bank(idle_client, postgres)
    is_scanning, is_closed = threading.Event(), threading.Event()

    def list_prepared():
        is_scanning.set()
        is_closed.wait()
        return []

    monkeypatch.setattr(bank.east._resource, "list_prepared", list_prepared)
    idle_client.start()
    assert is_scanning.wait(20)

    idle_client.close()
    is_closed.set()
    wait_until("the threads have ended", lambda: not threads_of(bank.east), 20)
