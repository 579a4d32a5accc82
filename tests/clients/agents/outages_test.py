"""A database that fails delays no other database of the agent."""
import socket
from concurrent.futures import ThreadPoolExecutor

from agent import Agent
from agents.fixture import AgentTest, create_tables, shared
from conformance.fixture import nightly
from conformance.program import Database
from processes import free_port, wait_until
from replication import Pair
from servers import Mariadb, Postgres

RECOVERY_LOCK = int.from_bytes(b"vow.recv", "big")


class Outages(AgentTest):
    def test_unreachable_databases_do_not_delay_the_start(self):
        # The listener never responds. Each of its databases takes 5 s to fail, and their names sort first.
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=1000)).getsockname()[1]
        urls = {f"a{number}": f"{scheme}://test@127.0.0.1:{silent}/orders"
                for number, scheme in enumerate(["postgresql", "mysql"] * 2)}
        urls["absent"] = f"postgresql://test@127.0.0.1:{free_port()}/orders"
        stock = Database(shared(Postgres))

        agent = Agent(self.sandbox, self.cluster, urls | {stock.name: stock.url})
        agent.wait_until_serving(stock.name, timeout=4)
        self.assert_commits(stock, timeout=4)
        for url in urls.values():
            self.wait_for_error(agent, url, "VOW-5230")
        self.assertEqual(agent.announced_resources(), {stock.name})

    def test_frozen_database_is_withdrawn_and_delays_no_other(self):
        orders, stock = Database(Mariadb(self.sandbox, durable=True)), Database(shared(Postgres))
        agent = self.agent(orders, stock)
        stuck = [self.prepare(orders).vote() for _ in range(20)]  # more than the agent has threads for a database

        def is_withdrawn():
            self.assert_commits(stock, timeout=4)
            return agent.announced_resources() == {stock.name}

        with orders.server.process.paused():
            for branch in stuck:
                branch.commit()
            wait_until("the frozen database is withdrawn", is_withdrawn, interval=0.2)
            self.assert_commits(stock, timeout=4)
            self.wait_for_error(agent, orders.url, "writes fail")

        agent.wait_until_serving()
        wait_until("its branches commit", lambda: all(branch.has_committed() for branch in stuck), interval=0.5)

    def test_withdrawal_of_one_resource_never_leaves_another_unserved(self):
        orders, stock = Database(shared(Postgres)), Database(shared(Postgres))
        agent = self.agent(orders, stock)

        def serves_orders():
            announced = agent.announced_resources()
            self.assertIn(stock.name, announced)
            return orders.name in announced

        # Each change replaces the agent's session.
        for _ in range(3):
            orders.query("UPDATE vow_branch SET nonce = nonce + 1 WHERE branch = 'id'")
            wait_until("the resource is withdrawn", lambda: not serves_orders(), interval=0)
            orders.query("UPDATE vow_branch SET nonce = nonce - 1 WHERE branch = 'id'")
            wait_until("the resource is served again", serves_orders, interval=0)

    def test_frozen_scan_of_another_process_delays_no_rollback(self):
        database = Database(shared(Postgres))
        self.agent(database)

        # A process that freezes during a scan keeps this lock.
        hold_lock = f"SELECT pg_advisory_lock({RECOVERY_LOCK}), pg_sleep(120)"
        pool = self.enterContext(ThreadPoolExecutor(1))
        self.addCleanup(database.query, f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query = '{hold_lock}'")
        pool.submit(database.query, hold_lock)
        wait_until("the lock is held", lambda: database.query(
            f"SELECT 1 FROM pg_stat_activity WHERE query = '{hold_lock}' AND wait_event = 'PgSleep'"))

        branch = self.prepare(database)
        wait_until("the branch is rolled back", lambda: not branch.is_prepared(), interval=0.2)

    def test_branches_are_finished_although_a_table_lock_blocks_the_start(self):
        database = Database(shared(Postgres))
        create_tables(database)
        branch = self.prepare(database, prologue="SELECT count(*) FROM vow_branch;").vote().commit()

        pool = self.enterContext(ThreadPoolExecutor(1))
        self.addCleanup(branch.discard)  # before the pool waits for the vacuum
        vacuum = pool.submit(database.query, "VACUUM FULL vow_branch")
        wait_until("the vacuum waits for the branch", lambda: database.query("SELECT 1 FROM pg_locks WHERE NOT granted"))

        self.agent(database)
        vacuum.result()
        self.assertTrue(branch.has_committed())

    @nightly
    def test_database_without_its_standby_is_reported_and_withdrawn(self):
        pair = Pair(self.sandbox, "postgres")
        agent = self.agent(Database(pair))

        pair.stop_standby()
        wait_until("`vow status` shows the database", lambda: "database_failing" in self.finding_kinds(), interval=0.5)
        wait_until("the resource is withdrawn", lambda: not agent.announced_resources())

        pair.start_standby()
        agent.wait_until_serving()
        wait_until("the finding ends", lambda: "database_failing" not in self.finding_kinds(), interval=0.5)
