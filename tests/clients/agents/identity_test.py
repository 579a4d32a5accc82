"""Copies, restores and moves of a database, with the commands of docs/operate/runbooks/replace-a-database.md."""
import contextlib
import itertools
import json
import os
import re
import statistics
import subprocess
import textwrap
import threading
import time
from pathlib import Path

from address import Address
from agent import Agent
from agents.fixture import AgentTest, Branch, shared
from conformance.branches import post
from conformance.fixture import QUICK, nightly
from conformance.program import Database
from processes import ROOT, wait_until
from replication import Pair
from servers import SERVICE, VOW, Cluster, Mysql, Node, Postgres

RUNBOOK = ROOT / "docs/operate/runbooks/replace-a-database.md"
# The quick run shares its machine with other work.
NOTICED_WITHIN_S = 30 if QUICK else 10
SERVERS = (Postgres,) if QUICK else (Postgres, Mysql)


def runbook_commands(heading):
    section = RUNBOOK.read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(r"```sh\n(.*?) *```", section, re.DOTALL)]


class IdentityTest(AgentTest):
    def run_command(self, command, resource, cluster=None, exit_codes=(0,), **variables):
        """Runs a command of the runbook, and returns its output. Raises OSError for another exit code."""
        environment = os.environ | variables | {"PATH": f"{Path(VOW).parent}:{os.environ['PATH']}",
                                                "VOW_ENDPOINTS": (cluster or self.cluster).addresses("http.listen")}
        result = subprocess.run(["sh", "-ec", command.replace("orders-db", resource)], env=environment, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120, check=False)
        if result.returncode not in exit_codes:
            raise OSError(f"{command} has exited with {result.returncode}: {result.stdout}")
        return result.stdout

    def served(self, server):
        """Returns a database with a commit and a position, and its agent."""
        database = Database(server)
        agent = self.agent(database)
        self.commit(database)
        database.wait_for_positions(1)
        return database, agent

    def commit(self, database):
        branch = self.prepare(database).vote_as_stateless().commit()
        wait_until(f"the branch in {database.name} commits", branch.has_committed)
        return branch

    def await_finding(self, kind, resource):
        def find():
            return next((item for item in self.findings() if (item["kind"], item.get("resource")) == (kind, resource)), None)

        wait_until(f"the status has {kind}", find, NOTICED_WITHIN_S, interval=0.2)
        return find()

    def await_no_finding(self, resource):
        def is_clear():
            if remaining := [item for item in self.findings() if item.get("resource") == resource]:
                raise OSError(remaining)
            return True

        wait_until(f"{resource} has no finding", is_clear, NOTICED_WITHIN_S, interval=0.2)


class Copies(IdentityTest):
    def test_agent_on_a_copy_is_rejected_even_while_the_original_is_unattended(self):
        for server in SERVERS:
            original, agent = self.served(shared(server))
            copy = original.copy()
            original.wait_for_positions()

            clone = Agent(self.sandbox, self.cluster, {original.name: copy.url})
            self.wait_for_error(clone, "VOW-5170", "is connected to a copy")
            self.assertFalse(self.await_finding("database_mismatch", original.name)["critical"])
            self.commit(original)

            branch = self.prepare(original).vote_as_stateless()
            agent.process.kill()
            branch.roll_back()
            self.assertTrue(self.await_finding("database_behind", original.name)["critical"])
            self.assertEqual((clone.announced_resources(), clone.total("vow_agent_rollbacks_total")), (set(), 0))
            self.assertEqual(self.cluster.get(f"/v1/transactions/{branch.xid}")["state"], "rolling_back")

            agent.start()
            wait_until("the real branch is rolled back", lambda branch=branch: not branch.is_prepared())
            clone.process.kill()

    def test_adoption_of_a_copy_is_refused_while_the_original_is_in_use(self):
        original, _ = self.served(shared(Postgres))
        copy = original.copy()
        original.wait_for_positions()
        before = copy.query("SELECT * FROM vow_branch")

        with self.assertRaisesRegex(OSError, "has used another database"):
            self.cluster.vow("database", "adopt", f"--db={original.name}={copy.url}", "--reason=mistake")
        with self.assertRaisesRegex(OSError, f"it is the database of {original.name}"):
            self.cluster.vow("database", "adopt", f"--db=misspelled={copy.url}", "--reason=mistake")
        self.assertEqual(copy.query("SELECT * FROM vow_branch"), before)
        self.commit(original)

    def test_runbook_refreshes_staging(self):
        review, adopt = runbook_commands("Refresh staging from production")
        production_id = str(self.cluster.get("/v1/cluster")["cluster_id"])

        for name in ("postgres",) if QUICK else ("postgres", "mysql"):
            pair = Pair(self.sandbox, name)
            production, _ = self.served(pair)
            production.query("INSERT INTO vow_outbox (id, xid, topic, message_key, payload, headers, created_at) "
                             "VALUES ('m', '', 'orders', 'k', 'x', '', 0)")

            # Staging has had a database of its own before.
            staging = Cluster(self.sandbox, 1, new_node=lambda _, tls, name=name: Node(f"staging-{name}", tls))
            earlier = Agent(self.sandbox, staging, {production.name: Database(pair).url})
            earlier.wait_until_serving()
            earlier.process.kill()

            branch = self.prepare(production, "UPDATE account SET balance = 0 WHERE id = 0;", timeout_s=45).vote_as_stateless()
            server = pair.independent_copy()
            branch.commit()
            wait_until("production's branch commits", branch.has_committed)

            url = server.url(production.name, SERVICE)
            variables = {"cluster": staging, "PRODUCTION_CLUSTER_ID": production_id}

            def run(command, database_url, variables=variables, production=production):
                return self.run_command(command, production.name, DATABASE_URL=database_url, **variables)

            plan = wait_until("staging's old database is out of use", lambda run=run, url=url: run(review, url), interval=1)
            self.assertIn(f"roll back the copied branch {branch.name}", plan)
            self.assertIn(f"--copy-of {production_id}", plan)
            with self.assertRaisesRegex(OSError, f"cluster {production_id} is using it"):
                run(adopt, production.url)
            with self.assertRaisesRegex(OSError, "add `--copy-of"):
                run(adopt.replace('--copy-of "$PRODUCTION_CLUSTER_ID"', ""), url)
            self.assertTrue(server.prepared_branches())

            run(adopt, url)
            self.assertEqual(server.prepared_branches(), [])
            self.assertEqual(server.query(production.name, "SELECT count(*) FROM vow_outbox; SELECT count(*) FROM vow_resource"),
                             ["0", "0"])
            Agent(self.sandbox, staging, {production.name: url}).wait_until_serving()
            self.assertEqual(production.query("SELECT count(*) FROM vow_outbox"), ["1"])

    @nightly
    def test_idle_production_is_recognized_by_its_open_transaction(self):
        production, agent = self.served(shared(Postgres))
        agent.process.kill()
        branch = self.prepare(production)
        staging = Cluster(self.sandbox, 1, new_node=lambda _, tls: Node("staging", tls))

        # The participant finishes its branch after the shortest period of observation.
        participant = threading.Timer(12, branch.finish_manually, ["COMMIT"])
        participant.start()
        with self.assertRaisesRegex(OSError, "is using it"):
            staging.vow("database", "adopt", f"--db={production.name}={production.url}", "--reason=mistake",
                        f"--copy-of={self.cluster.get('/v1/cluster')['cluster_id']}")
        participant.join()
        self.assertTrue(branch.has_committed())

    @nightly
    def test_staging_beside_production_on_one_mysql_server_keeps_the_real_branches(self):
        production, _ = self.served(shared(Mysql))
        branch = self.prepare(production).vote_as_stateless()
        copy = production.copy()
        staging = Cluster(self.sandbox, 1, new_node=lambda _, tls: Node("staging", tls))

        staging.vow("database", "adopt", f"--db={production.name}={copy.url}", "--reason=refresh",
                    f"--copy-of={self.cluster.get('/v1/cluster')['cluster_id']}")
        self.assertTrue(branch.is_prepared())


class Restores(IdentityTest):
    def test_runbook_restores_one_database(self):
        audit, adopt, status = runbook_commands("Restore one database to an earlier time")
        for server in SERVERS:
            database, agent = self.served(shared(server))
            backup = database.copy()
            lost = self.commit(database)
            database.wait_for_positions()

            agent.process.kill()
            database.server.copy_tables(backup.name, database.name)
            agent.start()  # too early
            self.wait_for_error(agent, "VOW-5170")
            self.assertIn("vow audit", self.await_finding("database_behind", database.name)["remedy"])

            with self.assertRaisesRegex(OSError, "may have lost work"):
                self.cluster.vow("participants", "retire", database.name, "--reason=mistake")

            def run(command, database=database, **options):
                return self.run_command(command, database.name, DATABASE_URL=database.url, **options)

            wait_until("the audit names the lost transaction",
                       lambda run=run, lost=lost: lost.xid in run(audit, exit_codes=(0, 1, 2, 3)), interval=1)
            self.assertIn("are lost", run(adopt))
            agent.wait_until_serving()
            self.commit(database)
            wait_until("the status is clear", lambda run=run: run(status), NOTICED_WITHIN_S, interval=0.5)

    def test_asynchronous_failover_is_reported_until_the_database_is_adopted(self):
        for name, _ in itertools.product(("postgres",) if QUICK else ("postgres", "mysql"), range(1 if QUICK else 3)):
            pair = Pair(self.sandbox, name)
            database, _ = self.served(pair)
            stale = pair.stale_standby()
            database.wait_for_positions()

            pair.fail_over_to(stale)
            finding = self.await_finding("database_behind", database.name)
            self.assertRegex(finding["message"], r"lacks the commits from 20.* UTC up to 20.* UTC")
            wait_until("work continues", lambda database=database: self.commit(database), interval=0.5)

            # A missing branch may have been lost, or may be prepared in the original.
            missing = self.prepare(database).vote_as_stateless()
            missing.finish_manually("ROLLBACK")
            missing.roll_back()
            self.assertIn("VOW-5170", self.await_finding("resource_failing", database.name)["error"])

            with self.assertRaisesRegex(OSError, "is still behind"):
                self.cluster.vow("database", "acknowledge", database.name, "--reason=seen")
            self.cluster.vow("database", "adopt", f"--db={database.name}={database.url}", "--reason=repaired")
            self.await_no_finding(database.name)

    @nightly
    def test_runbook_moves_a_database(self):
        check, adopt = runbook_commands("Move a database")
        for server, is_empty in itertools.product(SERVERS, (False, True)):
            old, agent = self.served(shared(server))
            self.run_command(check, old.name, OLD_DATABASE_URL=old.url)
            agent.process.kill()
            new = Database(old.server) if is_empty else old.copy()

            wait_until("the new database is adopted",
                       lambda old=old, new=new: self.run_command(adopt, old.name, DATABASE_URL=new.url), interval=1)
            Agent(self.sandbox, self.cluster, {old.name: new.url}).wait_until_serving()
            new.wait_for_positions()

            agent.start()
            self.wait_for_error(agent, "VOW-5170")
            agent.process.kill()

    def test_development_node_accepts_a_recreated_database(self):
        database = Database(shared(Postgres))
        self.cluster.nodes[0].process.kill()
        self.cluster = Cluster(self.sandbox, 1, ["--dev", f"--db={database.name}={database.url}"])

        for _ in range(2):
            wait_until("the resource is registered", lambda: database.query("SELECT 1 FROM vow_resource"), interval=0.3)
            wait_until("a branch commits", lambda: self.commit(database), interval=0.5)
            database.server.query("postgres", f"DROP DATABASE {database.name} WITH (FORCE)")
            database.server.create(database.name)


class StuckBranches(IdentityTest):
    def test_resource_stops_before_it_fills_the_server(self):
        database, other = Database(shared(Postgres)), Database(shared(Postgres))
        self.agent(database, other)
        database.wait_for_positions(1)  # In its first seconds, a leader rejects no vote for good.
        role = f"owner_{database.name}"
        database.query(f"CREATE ROLE {role} IN ROLE {SERVICE}")

        # These participants do not check their role, like those of release 0.2.0.
        def vote():
            branch = self.prepare(database, f"SET LOCAL ROLE {role};")
            return branch, post(self.cluster, f"/v1/transactions/{branch.xid}/votes", branch="00000000a1", nonce=7,
                                resource=database.name, vote_kind="prepared")

        accepted = []
        while (result := vote())[1]["verdict"] == "accepted":
            accepted.append(result[0].commit())
            self.assertLess(len(accepted), 40)
        self.assertEqual(result[1]["reason"], "resource_unserved")
        self.commit(other)

        for branch in accepted:
            branch.finish_manually("COMMIT")
        wait_until("the resource takes branches again", lambda: vote()[1]["verdict"] == "accepted", interval=0.5)


class SlowAgent(IdentityTest):
    def median_commit_s(self, database, count=40):
        durations = []
        for _ in range(count):
            branch = Branch(self.cluster, database).vote()
            start = time.monotonic()
            response = post(self.cluster, f"/v1/transactions/{branch.xid}/commit", wait_finished_ms=10_000,
                            preparations=[{"branch": "00000000a1", "nonce": 7}])
            durations.append(time.monotonic() - start)
            self.assertEqual((response["verdict"], response["unfinished"]), ("committed", 0))
        return statistics.median(durations), max(durations)

    @nightly
    def test_frozen_or_slow_agent_hardly_delays_commits(self):
        database = Database(shared(Postgres))
        self.agent(database)
        proxy = self.enterContext(contextlib.closing(Address()))
        proxy.lead_to(database.server.port)
        second = Agent(self.sandbox, self.cluster, {database.name: database.url.replace(str(database.server.port), str(proxy.port))})
        second.wait_until_serving()
        self.commit(database)

        both, _ = self.median_commit_s(database)
        proxy.request_delay_seconds = 0.5
        slow, slowest = self.median_commit_s(database)
        proxy.request_delay_seconds = 0
        with second.process.paused():
            frozen, longest = self.median_commit_s(database)

        print(json.dumps({"both": both, "slow": slow, "frozen": frozen, "longest": max(slowest, longest)}))
        self.assertLess(max(slow, frozen), 2 * both)
        self.assertLess(max(slowest, longest), 1)
        self.assertNotRegex(second.process.log.read_text(), "VOW-522[23]")
