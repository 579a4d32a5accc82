"""Browser tests of the console against a three-node cluster. Run them with `./dev test console`."""

import json
import os
import pathlib
import re
import signal
import statistics
import subprocess
import time
import unittest

from browser import Browser
from cluster import BUILD, SERVICE, Cluster, Service, Steps, start, until
from servers import VOW, Sandbox


def setUpModule():
    global page
    page = Browser()
    unittest.addModuleCleanup(page.driver.quit)


class ClusterTestCase(unittest.TestCase):
    """Opens the console on a follower."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(cls.enterClassContext(Sandbox(f"console/{cls.__name__}")))

    def setUp(self):
        page.requests()
        self.node = self.cluster.followers()[0]
        page.open(self.node)
        page.expect_text("leader in term")

    def tearDown(self):
        page.driver.get("about:blank")
        self.assertEqual(page.errors(), [])
        origins = tuple(f"http://{item.http}/" for item in self.cluster.nodes)
        self.assertEqual([item for item in page.requests() if not item.startswith(origins)], [])

    def expect_recovery(self):
        page.click("Overview")
        page.expect_text("No problems found.")

    def run_in_shell(self, command):
        path = f"{os.path.dirname(VOW)}:{os.environ['PATH']}"
        subprocess.run(
            ["bash", "-c", command],
            env={"PATH": path},
            cwd=self.cluster.directory,
            check=True,
            stdout=subprocess.DEVNULL,
        )


class Faults(ClusterTestCase):
    """Each fault appears on the overview without a reload and links to its details."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.shop = Service(cls.cluster, "shop")
        cls.bank_database = cls.shop.do("database bank")
        cls.start_bank()
        cls.shop.do("customers calm")

    @classmethod
    def start_bank(cls):
        cls.bank = Service(cls.cluster, "payments", cls.bank_database)

    def purchase(self, when_prepared=lambda: None):
        xid, context = self.shop.do("begin 70").split(" ", 1)
        response = self.bank.do("70 " + context)
        when_prepared()
        self.shop.do("commit " + response)
        return xid

    def test_database_rejects_connections(self):
        def block_connections():
            self.shop.do("sql ALTER DATABASE bank ALLOW_CONNECTIONS false")
            self.shop.do("sql SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE datname = 'bank'")

        xid = self.purchase(block_connections)
        page.expect_text(
            "bank-db is failing to finish transactions: 1 branch has waited", "not currently accepting connections"
        )
        page.click("Participants")
        page.expect_text("bank-db", "failing", selector="tbody tr:first-child")
        page.inspect("participants")
        page.click("Overview")
        page.click("Oldest transaction", beside="bank-db")
        page.expect_text(
            xid,
            "Transaction purchase",
            "Committed.",
            "committing, failing",
            "the next retry is in",
            "not currently accepting",
        )
        page.inspect("transaction-failing")
        self.run_in_shell(page.text(".action:first-child code"))
        page.click("Retry now")
        page.type(operator_name="ada", reason="the database is back")
        page.inspect("action")
        page.type(reason="the database is back\n")
        page.expect_text("Action completed.")
        page.click("Close")
        self.shop.do("sql ALTER DATABASE bank ALLOW_CONNECTIONS true")
        self.cluster.leader().request(f"transactions/{xid}/retry", {"operator_name": "ada", "reason": "it is back"})
        self.expect_recovery()

    def test_hot_row(self):
        self.shop.do("customers crossed")
        until(lambda: self.cluster.request("status")["deadlocks"], lambda: "there was no deadlock")
        self.shop.do("customers hot")
        first, second = self.cluster.lease("settlement-1"), self.cluster.lease("settlement-2")
        first(1, "ledger", note="the nightly settlement")
        second(1, "export")
        second(2, "ledger", holding=[1])
        self.assertEqual(first(2, "export", holding=[1])["state"], "deadlock")
        page.expect_text("transactions are waiting for the row of item with id = 42 in stock-db.")
        page.click("Lock waits")
        page.expect_text(
            "stock-db\tthe row of item with id = 42",
            "the nightly settlement",
            "\tdatabases\t",
            "named locks\tsettlement-1\tledger\texport",
        )
        page.inspect("locks")
        self.shop.do("customers calm")
        page.run_action("Revoke", reason="it hangs", beside="export")
        page.expect_text("revoked ada: it hangs")
        self.expect_recovery()

    def test_node_lags(self):
        slow = self.cluster.followers()[1]
        slow.network.request_delay_seconds = 3
        page.expect_text(f"Node {slow.http} is lagging", "entries behind\t")
        slow.network.request_delay_seconds = 0
        self.expect_recovery()

    def test_healthy_cluster(self):
        xid = self.purchase()
        page.expect_text("No problems found.")
        until(lambda: re.match("[1-9][0-9,]* commits", page.text(".lead")), page.text)
        self.assertEqual(
            subprocess.run([VOW, "status", "--endpoints", self.node.http], stdout=subprocess.DEVNULL).returncode, 0
        )
        page.inspect("overview-healthy")
        page.click("Transactions")
        page.click("History")
        page.expect_text("purchase\tcommitted", "Before ")
        page.inspect("history")
        page.type(name="purchase\n")
        page.expect_text("Before ", selector="a[href*='?ended=1&name=purchase&until_ms=']")
        page.type(id=xid + "\n")
        page.expect_text("Transaction purchase committed", "before vote", "prepared", "committing, confirmed")
        page.inspect("transaction")

    def test_retry_button_skips_backoff(self):
        Steps.failing["/weigh"] = "the scale is offline"
        saga = self.cluster.start_saga("parcel", ["weigh"], backoff=("1h", "1h"))
        page.open(self.node, f"sagas/{saga}")
        page.expect_text("the scale is offline")
        del Steps.failing["/weigh"]
        page.run_action("Retry now")
        page.expect_text("All steps completed.")

    def test_participant_is_down_and_step_fails(self):
        Steps.failing["/print-label"] = "the printer has no paper"
        saga = self.cluster.start_saga("delivery", ["reserve-courier", "pack", "print-label", "send-mail"])
        xid = self.purchase(self.bank.process.kill)
        messages = (
            "No process serves bank-db: 1 branch has waited",
            "Start payments",
            "Step print-label of delivery has failed",
            "has no paper",
        )
        page.expect_text(*messages)
        page.inspect("overview")
        status = subprocess.run([VOW, "status", "--endpoints", self.node.http], capture_output=True, text=True)
        self.assertEqual((status.returncode, [item for item in messages if item not in status.stdout]), (2, []))

        page.click("Blocked transactions")
        page.expect_text(xid[-8:], "no process that serves bank-db is connected")
        page.inspect("transactions")
        self.start_bank()
        page.expect_text("No matching active transactions.")

        page.click("Sagas")
        page.expect_text("delivery\trunning\t2 of 4")
        page.inspect("sagas")
        page.click("Overview")
        page.click("Oldest saga")
        page.expect_text(saga, "failed: ", "backoff")
        page.inspect("saga")
        page.click("Show", beside="reserve-courier")
        page.expect_text("9007199254740993")
        page.run_action("Pause")
        page.expect_text("Waiting for an operator to resume it.")
        page.run_action("Resume")
        page.run_action("Skip print-label", reason="written manually")
        page.expect_text("All steps completed.", "skip print-label\tada\twritten manually")
        self.expect_recovery()


class RegisteredTransactions(ClusterTestCase):
    def test_blocked_rollback_names_its_rows_and_is_resolved(self):
        cluster = self.cluster
        xid = cluster.request("registered", {"timeout_ms": 600000, "name": "checkout"})["xid"]
        branch = {"branch_id": "9223372036854775807", "protocol": "at", "resource": "shop-db", "application": "orders"}
        cluster.request(f"registered/{xid}/branches", {**branch, "rows": "a" * 16, "row_summary": "account:7"})
        page.click("Locks")
        page.expect_text("Global row locks", "account:7 (1 row)", "checkout")
        page.inspect("row-locks")

        # The session is open only briefly, because its expiry would be a finding.
        cluster.request(f"registered/{xid}/conclude", {"commit": False})
        participant = {"application": "orders", "resources": ["shop-db"]}
        session = cluster.request("sessions", {"process": "orders", "participant": participant})["session"]
        command = cluster.request(f"sessions/{session}/poll", {})["commands"][0]
        report = {name: command[name] for name in ("xid", "preparation", "action")}
        report.update(completed=False, failure="permanent", error="dirty row")
        cluster.request(f"sessions/{session}/reports", {"reports": [report]})
        cluster.request(f"sessions/{session}", method="DELETE")

        page.click("Overview")
        page.expect_text("account:7", "dirty row", "vow tx retry")
        page.open(self.node, f"transactions/{xid}")
        page.expect_text("Transaction checkout rolling back", "AT\torders\taccount:7 (1 row)")
        page.inspect("registered-transaction")
        page.run_action("Force")
        self.expect_recovery()


class DatabaseFindings(ClusterTestCase):
    def test_past_damage_is_acknowledged(self):
        def report(working_tables):
            binlog = {"working_tables": working_tables, "readers": ""}
            self.cluster.request("reconcile", {"resource": "money", "process": "agent", "is_agent": True, "binlog": binlog})

        report("_account_gho")
        report("")
        page.expect_text("money has had working tables", "_account_gho")
        page.inspect("finding-to-acknowledge")

        page.run_action("Acknowledge")
        page.expect_text("No problems found.")


class Sagas(ClusterTestCase):
    def start(self, key, steps, **more):
        saga = {"name": "order", "steps": steps, **more}
        return self.cluster.request("sagas", {"saga": saga, "key": key, "labels": [f"order={key}"]})["saga"]

    def post(self, path):
        return "POST http://%s:%d%s" % (*self.cluster.steps.server_address, path)

    def test_waiting_saga_is_found_and_signaled(self):
        steps = [
            {"name": "wrap", "sleep": "1h", "when": {"path": "$.input.gift", "present": True}},
            {"name": "decision", "wait_for": {"signal": "approval", "timeout": "2h"}},
            {"name": "rest", "sleep": "1h"},
        ]
        saga = self.start("4711", steps, result="$.steps.decision", on_end=self.post("/ended"))
        page.click("Search")
        page.type(q="order=4711\n")
        page.expect_text("saga order\tawaiting signal")
        page.inspect("search")
        self.expect_recovery()
        page.open(self.node, f"sagas/{saga}")
        page.expect_text("Waiting for the signal approval", "wrap\tskipped")
        page.inspect("saga-waiting")
        page.click("Send signal approval")
        page.type(output='{"limit": 1.000000000000000001}\n')
        page.expect_text("Signal accepted.")
        page.click("Close")
        page.expect_text("rest\tsleeping", "Signals")
        page.run_action("Skip rest")
        page.expect_text("All steps completed.", saga[-8:] + ".end")
        page.click("Show", beside="approval")
        page.expect_text("1.000000000000000001")
        page.open(self.node, "search?q=4711")
        page.expect_text("saga order\tcompleted")

    def test_rejected_step_gets_a_new_key(self):
        steps = [{"name": "pay", "call": self.post("/pay"), "pivot": True}, {"name": "ship", "call": self.post("/ship")}]
        self.start("4712", steps)
        page.expect_text("Step ship of order is rejected after the pivot.")
        page.click("Oldest saga")
        page.run_action("Retry ship with a new key")
        page.expect_text("All steps completed.", "new key ship")

    def test_saga_without_a_process(self):
        self.cluster.request("sagas", {"saga": "refund"})
        page.expect_text("No process defines the saga refund")
        page.click("Oldest saga")
        page.expect_text("Saga refund unassigned", "Waiting for a process that defines refund")
        page.run_action("Abort")
        self.expect_recovery()

    def test_attempts_of_one_run_are_shown_together(self):
        first, second = self.cluster.begin(), self.cluster.begin()
        self.cluster.request(f"transactions/{first}/rollback", {"reason": "a deadlock"})
        self.cluster.request(f"transactions/{second}/rollback", {"reason": "no stock", "labels": [f"retry_of={first}"]})
        for xid in first, second:
            page.open(self.node, f"transactions/{xid}")
            page.expect_text(xid, "Attempts of the same run", "a deadlock", "no stock")


class UntrustedInput(ClusterTestCase):
    MARKUP = "<img src=//x.invalid onerror=top.harm=1>\u202e\u05d0\U0001f4a3"
    DISPLAYED = MARKUP.replace("\u202e", "‹U+202E›")
    SCRIPT = "</td><script>top.harm=1</script>" + "W" * 150

    def test_names_are_not_markup(self):
        cluster, name = self.cluster, self.MARKUP
        session = cluster.request("sessions", {"process": name + self.SCRIPT, "resources": [{"resource": name}]})[
            "session"
        ]
        xid = cluster.begin(name)
        branch = {"branch": "a", "nonce": 1}
        cluster.request(f"transactions/{xid}/commit", {"preparations": [branch], "name": name})
        cluster.request(f"sessions/{session}/poll", {})
        report = {"xid": xid, "preparation": branch, "action": "commit", "completed": False, "error": self.SCRIPT}
        cluster.request(f"sessions/{session}/reports", {"reports": [report]})
        cluster.request(f"transactions/{cluster.begin()}/rollback", {"name": name, "reason": self.SCRIPT})
        cluster.lease(self.SCRIPT)(1, name, owner=name, note=name)
        Steps.failing["/hostile"] = name + self.SCRIPT
        saga = cluster.start_saga("hostile", ["first", "hostile"], {name: self.SCRIPT})
        for view in (
            "participants",
            "",
            "transactions",
            "transactions?ended=1",
            f"transactions/{xid}",
            "locks",
            f"sagas/{saga}",
        ):
            page.open(self.node, view)
            page.expect_text(self.DISPLAYED, "" if view == "transactions" else self.SCRIPT[:40], selector="main")
            self.assertFalse(page.run("return top.harm || document.querySelector('main img, main script')"))
            self.assertNotIn("\u202e", page.text())
            for width in 390, 1280:
                page.emulate(width, "light")
                self.assertLessEqual(page.run("return document.documentElement.scrollWidth"), width, view)
        page.run_action("Abort")
        page.expect_text("All executed steps were compensated.")
        page.open(self.node, f"transactions/{xid}")
        page.run_action("Force", reason="<b>manually")
        page.expect_text("marked as committed\tada\t<b>manually")

    def test_commands_quote_names(self):
        acquire = self.cluster.lease("p")
        for number, name in enumerate(["a $(touch harm)", "-b'; touch harm; '\\ \u202e\U0001f4a3"], 1):
            acquire(number, name)
            page.open(self.node, "locks?prefix=" + name[0])
            page.click("Revoke", beside=name[:2])
            self.run_in_shell(page.text("dialog code"))
            page.click("Cancel")
            page.expect_text("revoked")
        self.assertNotIn("harm", os.listdir(self.cluster.directory))

    def test_csp_blocks_markup_and_other_hosts(self):
        self.assertTrue(page.run("try { document.body.innerHTML = '<p>' } catch { return true }"))
        other_url = "http://%s:%d/v1/status" % self.cluster.steps.server_address
        self.assertTrue(
            page.run("return fetch(arguments[0], { mode: 'no-cors' }).then(() => false, () => true)", other_url)
        )
        self.assertNotEqual(page.errors(), [])

    def test_relays_calls_to_members(self):
        request, leader = self.node.request, self.cluster.request("cluster")["node"]
        self.assertEqual(
            [request("cluster", headers={"Vow-Member": item})["node"] for item in ("leader", leader)], [leader] * 2
        )
        self.assertIn("no usable HTTP address", request("cluster", headers={"Vow-Member": "7"})["message"])
        self.assertIn("expected a node ID", request("cluster", headers={"Vow-Member": self.node.http})["message"])
        self.assertIn("xid", request("transactions", {"timeout_s": 1}))
        action = {"name": "a", "operator_name": "b", "reason": "c"}
        self.assertIn(
            "cross-origin",
            request("locks/revoke", action, {"Vow-Member": "leader", "Origin": "http://x.invalid"})["message"],
        )


class Outages(ClusterTestCase):
    def test_idle_page_only_long_polls(self):
        page.open(self.node, "transactions")
        page.expect_text("No active transactions.")

        def only_long_polls():
            page.requests()
            time.sleep(3.5)
            urls = page.requests()
            return 1 <= len(urls) <= 2 and all("/v1/status?after=" in item for item in urls)

        until(only_long_polls, lambda: "the page keeps sending requests", 20)
        page.expect_text(self.cluster.begin("db")[-8:])

    def test_has_no_login_without_tls(self):
        self.assertEqual((page.text(".account, .login"), page.driver.get_cookies()), ("", []))

    def test_warns_about_different_cluster(self):
        page.driver.get(f"http://{self.node.http}/?from=a:1&to=7")
        page.expect_text("This is a different cluster")

    def test_fails_over_when_node_is_killed(self):
        view = "transactions?ended=1&text=funds"
        self.cluster.request(f"transactions/{self.cluster.begin()}/rollback", {"reason": "insufficient funds"})
        for role, choose in ("follower", lambda: self.cluster.followers()[0]), ("leader", self.cluster.leader):
            node = choose()
            page.open(node, view)
            page.expect_text("insufficient funds")
            killed = time.monotonic()
            node.process.kill()
            page.expect_text(f"{node.http} stopped responding. Switched to", "Outcome")
            elapsed = time.monotonic() - killed
            print(f"from a {role} in {elapsed:.2f} s ... ", end="", flush=True)
            self.assertLess(elapsed, 2 if os.environ.get("VOW_FULL") else 10)
            self.assertTrue(page.driver.current_url.endswith("/#/" + view))
            page.expect_text(f"{node.http} did not respond.")
            self.assertNotIn("different cluster", page.text())
            node.process.start()
            self.cluster.await_all()
        page.expect_text("insufficient funds")  # known only to the former leader

    def test_never_looks_healthy_without_quorum(self):
        others = [item for item in self.cluster.nodes if item is not self.node]
        for item in others:
            item.process.signal(signal.SIGSTOP)
        page.expect_text("The cluster has no leader, so transactions cannot commit.")
        page.click("Transactions")
        page.expect_text("This view may be stale")
        self.assertNotIn("No active transactions", page.text())
        page.click("Overview")
        self.node.process.kill()
        page.expect_text("no other member is reachable", "Cluster status is unknown")
        for item in others:
            item.process.signal(signal.SIGCONT)
        page.expect_text("Switched to", f"Node {self.node.http} is unreachable.")
        self.node.process.start()


class Paging(ClusterTestCase):
    def collect_ids(self, view):
        """Returns the IDs on all pages of the view."""
        page.driver.get("about:blank")
        page.open(self.node, view)
        page.expect_text("…", selector="tbody")
        ids = page.run("return [...document.querySelectorAll('tbody a')].map((it) => it.title)")
        following = page.run("return document.querySelector('main .links a')?.hash")
        return ids + (self.collect_ids(following[2:]) if following else [])

    def test_pagination_is_complete(self):
        transactions = [self.cluster.begin("db") for _ in range(60)]
        self.assertEqual(self.collect_ids("transactions"), transactions)
        Steps.failing["/wait"] = "not now"
        sagas = [self.cluster.start_saga("many", ["wait"]) for _ in range(60)]
        self.assertEqual(self.collect_ids("sagas"), sagas)
        # Sagas that end between two commits share a timestamp in the history.
        for item in sagas:
            self.cluster.request(
                f"sagas/{item}/actions", {"action": "force", "operator_name": "ada", "reason": "a test"}
            )
        for node in self.cluster.nodes:
            until(lambda: len(node.request("history?kind=saga")["sagas"]) == 60, lambda: "not all have ended")
        self.assertEqual(set(self.collect_ids("sagas?ended=1")), set(sagas))


class Files(unittest.TestCase):
    def test_size_budget(self):
        files = [item.read_bytes() for item in pathlib.Path("coordinator/api/console").iterdir()]
        self.assertLessEqual(sum(map(len, files)), 200_000)
        self.assertLessEqual(sum(item.count(b"\n") for item in files), 2_550)


class Demo(unittest.TestCase):
    def test_recovers_from_killed_processes(self):
        demo = start(
            f"{BUILD}/examples/order-payment/demo/demo",
            "--watch",
            "--dir",
            os.path.abspath("build/console/demo"),
            stdout=subprocess.PIPE,
        )
        self.addCleanup(demo.kill)
        page.driver.get(next(found[1] for line in demo.stdout if (found := re.search(r"control panel: (\S+)", line))))
        placed = lambda: int(page.text("#placed") or 0)
        until(lambda: placed() > 10, page.text)
        page.expect_text("sold = 1,000,000 units")
        page.click("Kill", beside="payments")
        page.expect_text("No process serves payments-db")
        page.inspect("demo")
        page.click("Kill", beside="leader")
        page.click("Start", beside="payments")
        before = placed()
        until(lambda: placed() > before + 10, page.text)
        demo.send_signal(signal.SIGINT)
        output = demo.communicate()[0]
        page.driver.get("about:blank")
        self.assertEqual(
            (demo.returncode, json.loads(output.splitlines()[-1])["conserved"], page.errors()), (0, True, []), output
        )


@unittest.skipUnless(os.environ.get("VOW_FULL"), "timing test: requires --full")
class Load(ClusterTestCase):
    # Measures from the URL change until the first frame after the text appears.
    OPEN = """const [view, text] = arguments, main = document.querySelector("main"), begun = performance.now();
        const frame = () => new Promise(requestAnimationFrame);
        return new Promise((done) => { onhashchange = done; location.hash = "#/" + view; }).then(async () => {
          while (main.ariaBusy !== "false" || !main.textContent.includes(text)) await frame();
          await frame();
          return performance.now() - begun;
        })"""
    SCROLL = """return (async () => {
          const frames = [];
          for (let i = 0; i < 120; ++i) { scrollBy(0, 10); frames.push(await new Promise(requestAnimationFrame)); }
          return [scrollY, Math.max(...frames.slice(1).map((at, i) => at - frames[i]))];
        })()"""

    def test_pages_load_within_200_ms(self):
        page.driver.get("about:blank")
        saga = self.cluster.start_saga("delivery", ["pack"])
        subprocess.run([SERVICE, str(self.cluster.leader().ports["client.listen"]), "1000000", "100000"], check=True)
        page.open(self.node)
        page.expect_text("100,000 transactions")
        oldest = self.cluster.request("transactions?limit=1")["transactions"][0]["xid"]
        samples = self.cluster.request("samples")["samples"]
        self.assertGreaterEqual(sum(item["commits"] for item in samples), 1_000_000)
        early = next(item["at_ms"] for item in samples if item["commits"] > 1) + 1000
        old = self.cluster.request(f"history?name=purchase&limit=1&until_ms={early}")["transactions"][0]["xid"]
        views = {
            "transactions": oldest[-8:],
            f"transactions?resource=stock-db&after={oldest}": "Newer",
            f"transactions/{oldest}": "its initiator",
            "transactions?ended=1": "purchase",
            f"transactions?ended=1&until_ms={early}": "purchase",
            "transactions?ended=1&text=nowhere": "No results",
            f"transactions/{old}": "purchase",
            "sagas?ended=1": "delivery",
            f"sagas/{saga}": "Duration",
            "participants": "stock-db",
            "locks": "No lock",
            "": "100,000",
        }
        times = {view: [] for view in views}
        for _ in range(7):
            for view, text in views.items():
                times[view].append(page.run(self.OPEN, view, text))
                time.sleep(0.3)
        for view, all in times.items():
            print(f"\n  median {statistics.median(all):4.0f} ms, slowest {max(all):4.0f} ms  #/{view}", end="")
        page.run(self.OPEN, "transactions", "Newer")
        scrolled, longest_frame = page.run(self.SCROLL)
        print(f"\n  the longest frame while scrolling: {longest_frame:.0f} ms")
        self.assertGreater(scrolled, 500)
        self.assertLess(longest_frame, 200)
        self.assertEqual([view for view, all in times.items() if statistics.median(all) > 200], [])
