"""What the console promises, in a real browser before three real nodes. `./dev console-test` runs it."""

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
from cell import SERVICE, VOW, Cell, Service, Steps, start, until


def setUpModule():
    global page
    page = Browser()
    unittest.addModuleCleanup(page.driver.quit)


class WithCell(unittest.TestCase):
    """The page is open at a node that does not lead."""

    @classmethod
    def setUpClass(cls):
        cls.cell = cls.enterClassContext(Cell())

    def setUp(self):
        page.requests()
        self.node = self.cell.followers()[0]
        page.open(self.node)
        page.sees("leader in term")

    def tearDown(self):
        page.driver.get("about:blank")
        self.assertEqual(page.errors(), [])
        inside = tuple(f"http://{each.http}/" for each in self.cell.nodes)
        self.assertEqual([each for each in page.requests() if not each.startswith(inside)], [])

    def heals(self):
        page.click("Now")
        page.sees("All is well.")

    def run_in_shell(self, command):
        path = f"{os.path.dirname(VOW)}:{os.environ['PATH']}"
        subprocess.run(
            ["bash", "-c", command], env={"PATH": path}, cwd=self.cell.folder, check=True, stdout=subprocess.DEVNULL
        )


class Faults(WithCell):
    """Each has its own sentence on the first page, without a reload, and its details are one click away."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.shop = Service(cls.cell, "shop")
        cls.bank_database = cls.shop.do("database bank")
        cls.start_bank()
        cls.shop.do("customers calm")

    @classmethod
    def start_bank(cls):
        cls.bank = Service(cls.cell, "payments", cls.bank_database)

    def purchase(self, when_prepared=lambda: None):
        xid, context = self.shop.do("begin 70").split(" ", 1)
        answer = self.bank.do("70 " + context)
        when_prepared()
        self.shop.do("commit " + answer)
        return xid

    def test_database_refuses(self):
        def shut_out():
            self.shop.do("sql ALTER DATABASE bank ALLOW_CONNECTIONS false")
            self.shop.do("sql SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE datname = 'bank'")

        xid = self.purchase(shut_out)
        page.sees("bank-db is failing to finish transactions: 1 branch has waited", "not currently accepting connections")
        page.click("Participants")
        page.sees("bank-db", "failing", of="tbody tr:first-child")
        page.inspect("participants")
        page.click("Now")
        page.click("The oldest transaction", beside="bank-db")
        page.sees(
            xid,
            "Transaction purchase",
            "It is committed.",
            "committing fails",
            "the next retry is in",
            "not currently accepting",
        )
        page.inspect("transaction-failing")
        self.run_in_shell(page.text(".action:first-child code"))
        page.click("Retry now")
        page.type(who="ada", why="the database is back")
        page.inspect("action")
        page.type(why="the database is back\n")
        page.sees("It is done.")
        page.click("Close")
        self.shop.do("sql ALTER DATABASE bank ALLOW_CONNECTIONS true")
        self.cell.leader().ask(f"transactions/{xid}/retry", {"who": "ada", "why": "it is back"})
        self.heals()

    def test_hot_row(self):
        self.shop.do("customers crossed")
        until(lambda: self.cell.ask("status")["deadlocks"], lambda: "there was no deadlock")
        self.shop.do("customers hot")
        first, second = self.cell.lease("settlement-1"), self.cell.lease("settlement-2")
        first(1, "ledger", note="the nightly settlement")
        second(1, "export")
        second(2, "ledger", holding=[1])
        self.assertEqual(first(2, "export", holding=[1])["state"], "deadlock")
        page.sees("transactions are waiting for the row of item with id = 42 in stock-db.")
        page.click("Who waits where")
        page.sees(
            "stock-db\tthe row of item with id = 42",
            "the nightly settlement",
            "\tdatabases\t",
            "named locks\tsettlement-1\tledger\texport",
        )
        page.inspect("locks")
        self.shop.do("customers calm")
        page.act("Release", why="it hangs", beside="export")
        page.sees("revoked ada: it hangs")
        self.heals()

    def test_node_lags(self):
        slow = self.cell.followers()[1]
        slow.network.delay = 3
        page.sees(f"Node {slow.http} is lagging", "entries behind\t")
        slow.network.delay = 0
        self.heals()

    def test_nothing_is_wrong(self):
        xid = self.purchase()
        page.sees("All is well.")
        until(lambda: re.match("[1-9][0-9,]* commits", page.text(".lead")), page.text)
        self.assertEqual(
            subprocess.run([VOW, "status", "--endpoints", self.node.http], stdout=subprocess.DEVNULL).returncode, 0
        )
        page.inspect("now-well")
        page.click("Transactions")
        page.click("Ended")
        page.sees("purchase\tcommitted", "Before ")
        page.inspect("history")
        page.type(name="purchase\n")
        page.sees("Before ", of="a[href*='?ended=1&name=purchase&until_ms=']")
        page.type(id=xid + "\n")
        page.sees("Transaction purchase committed", "until it voted", "prepared", "committing, until it confirmed")
        page.inspect("transaction")

    def test_participant_is_down_and_step_fails(self):
        Steps.failing["/print-label"] = "the printer has no paper"
        saga = self.cell.start_saga("delivery", ["reserve-courier", "pack", "print-label", "send-mail"])
        xid = self.purchase(self.bank.process.kill)
        sentences = (
            "No process serves bank-db: 1 branch has waited",
            "Start payments",
            "Step print-label of delivery has failed",
            "has no paper",
        )
        page.sees(*sentences)
        page.inspect("now")
        status = subprocess.run([VOW, "status", "--endpoints", self.node.http], capture_output=True, text=True)
        self.assertEqual((status.returncode, [each for each in sentences if each not in status.stdout]), (2, []))

        page.click("All that wait")
        page.sees(xid[-8:], "no process that serves bank-db is connected")
        page.inspect("transactions")
        self.start_bank()
        page.sees("No such transaction is under way.")

        page.click("Sagas")
        page.sees("delivery\trunning\t2 of 4")
        page.inspect("sagas")
        page.click("Now")
        page.click("The oldest saga")
        page.sees(saga, "failed: ", "until the next attempt")
        page.inspect("saga")
        page.click("Show", beside="reserve-courier")
        page.sees("9007199254740993")
        page.act("Pause")
        page.sees("It waits for an operator to resume it.")
        page.act("Resume")
        page.act("Skip print-label", why="written by hand")
        page.sees("All of its steps are done.", "skip print-label\tada\twritten by hand")
        self.heals()


class Strangers(WithCell):
    MARKUP = "<img src=//x.invalid onerror=top.harm=1>\u202e\u05d0\U0001f4a3"
    SHOWN = MARKUP.replace("\u202e", "‹U+202E›")
    SCRIPT = "</td><script>top.harm=1</script>" + "W" * 150

    def test_names_are_text(self):
        cell, name = self.cell, self.MARKUP
        session = cell.ask("sessions", {"process": name + self.SCRIPT, "serves": [{"resource": name}]})["session"]
        xid = cell.begin(name)
        branch = {"branch": "a", "nonce": 1}
        cell.ask(f"transactions/{xid}/commit", {"preparations": [branch], "name": name})
        cell.ask(f"sessions/{session}/poll", {})
        report = {"xid": xid, "preparation": branch, "action": "commit", "done": False, "error": self.SCRIPT}
        cell.ask(f"sessions/{session}/reports", {"reports": [report]})
        cell.ask(f"transactions/{cell.begin()}/rollback", {"name": name, "why": self.SCRIPT})
        cell.lease(self.SCRIPT)(1, name, owner=name, note=name)
        Steps.failing["/hostile"] = name + self.SCRIPT
        saga = cell.start_saga("hostile", ["first", "hostile"], {name: self.SCRIPT})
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
            page.sees(self.SHOWN, "" if view == "transactions" else self.SCRIPT[:40], of="main")
            self.assertFalse(page.run("return top.harm || document.querySelector('main img, main script')"))
            self.assertNotIn("\u202e", page.text())
            for width in 390, 1280:
                page.emulate(width, "light")
                self.assertLessEqual(page.run("return document.documentElement.scrollWidth"), width, view)
        page.act("Abort")
        page.sees("What it had done is undone.")
        page.open(self.node, f"transactions/{xid}")
        page.act("Resolve", why="<b>by hand")
        page.sees("counts as committed\tada\t<b>by hand")

    def test_names_in_commands_are_no_commands(self):
        take = self.cell.lease("p")
        for number, name in enumerate(["a $(touch harm)", "-b'; touch harm; '\\ \u202e\U0001f4a3"], 1):
            take(number, name)
            page.open(self.node, "locks?prefix=" + name[0])
            page.click("Release", beside=name[:2])
            self.run_in_shell(page.text("dialog code"))
            page.click("Cancel")
            page.sees("revoked")
        self.assertNotIn("harm", os.listdir(self.cell.folder))

    def test_the_policy_forbids_markup_and_other_hosts(self):
        self.assertTrue(page.run("try { document.body.innerHTML = '<p>' } catch { return true }"))
        elsewhere = "http://%s:%d/livez" % self.cell.steps.server_address
        self.assertTrue(
            page.run("return fetch(arguments[0], { mode: 'no-cors' }).then(() => false, () => true)", elsewhere)
        )
        self.assertNotEqual(page.errors(), [])

    def test_only_calls_of_operators_are_passed_on_and_only_to_members(self):
        ask, leader = self.node.ask, self.cell.ask("cluster")["node"]
        self.assertEqual(
            [ask("cluster", headers={"Vow-Member": each})["node"] for each in ("leader", leader)], [leader] * 2
        )
        self.assertIn("knows no HTTP address", ask("cluster", headers={"Vow-Member": "7"})["why"])
        self.assertIn("expected a node's id", ask("cluster", headers={"Vow-Member": self.node.http})["why"])
        self.assertIn(
            "only the calls of operators", ask("transactions", {"timeout_s": 1}, {"Vow-Member": "leader"})["why"]
        )
        act = {"name": "a", "who": "b", "why": "c"}
        self.assertIn(
            "not taken from pages",
            ask("locks/revoke", act, {"Vow-Member": "leader", "Origin": "http://x.invalid"})["why"],
        )


class Outages(WithCell):
    def test_a_quiet_page_waits_and_asks_for_no_list(self):
        page.open(self.node, "transactions")
        page.sees("No transaction is under way.")

        def only_waits():
            page.requests()
            time.sleep(3.5)
            asked = page.requests()
            return 1 <= len(asked) <= 2 and all("/v1/status?after=" in each for each in asked)

        until(only_waits, lambda: "the page asks again and again", 20)
        page.sees(self.cell.begin("db")[-8:])

    def test_the_page_says_so_if_it_arrives_in_another_cell(self):
        page.driver.get(f"http://{self.node.http}/?from=a:1&to=7")
        page.sees("This is another cell")

    def test_the_page_moves_when_its_node_is_killed(self):
        view = "transactions?ended=1&text=coins"
        self.cell.ask(f"transactions/{self.cell.begin()}/rollback", {"why": "too few coins"})
        for role, choose in ("follower", lambda: self.cell.followers()[0]), ("leader", self.cell.leader):
            node = choose()
            page.open(node, view)
            page.sees("too few coins")
            killed = time.monotonic()
            node.kill()
            page.sees(f"{node.http} stopped answering, so this page has moved", "Outcome")
            took = time.monotonic() - killed
            print(f"from a {role} in {took:.2f} s ... ", end="", flush=True)
            self.assertLess(took, 2 if os.environ.get("VOW_FULL") else 10)
            self.assertTrue(page.driver.current_url.endswith("/#/" + view))
            page.sees(f"{node.http} could not be asked.")
            self.assertNotIn("another cell", page.text())
            node.start()
            self.cell.await_all()
        page.sees("too few coins")  # of which only the earlier leader knows

    def test_without_a_majority_nothing_looks_well(self):
        others = [each for each in self.cell.nodes if each is not self.node]
        for each in others:
            each.process.send_signal(signal.SIGSTOP)
        page.sees("The cluster has no leader, so transactions cannot commit.")
        page.click("Transactions")
        page.sees("This view is not up to date")
        self.assertNotIn("No transaction", page.text())
        page.click("Now")
        self.node.kill()
        page.sees("this browser reaches no other member", "How things are is not known")
        for each in others:
            each.process.send_signal(signal.SIGCONT)
        page.sees("has moved", f"Node {self.node.http} is unreachable.")
        self.node.start()


class Paging(WithCell):
    def ids_in(self, view):
        """Of all pages."""
        page.driver.get("about:blank")
        page.open(self.node, view)
        page.sees("…", of="tbody")
        ids = page.run("return [...document.querySelectorAll('tbody a')].map((it) => it.title)")
        following = page.run("return document.querySelector('main .links a')?.hash")
        return ids + (self.ids_in(following[2:]) if following else [])

    def test_pages_leave_nothing_out(self):
        transactions = [self.cell.begin("db") for _ in range(60)]
        self.assertEqual(self.ids_in("transactions"), transactions)
        Steps.failing["/wait"] = "not now"
        sagas = [self.cell.start_saga("many", ["wait"]) for _ in range(60)]
        self.assertEqual(self.ids_in("sagas"), sagas)
        # Sagas that end between two commits have the same time in the history.
        for each in sagas:
            self.cell.ask(f"sagas/{each}/act", {"act": "force", "who": "ada", "why": "a test"})
        for node in self.cell.nodes:
            until(lambda: len(node.ask("history?kind=saga")["sagas"]) == 60, lambda: "not all have ended")
        self.assertEqual(set(self.ids_in("sagas?ended=1")), set(sagas))


class Files(unittest.TestCase):
    def test_the_console_is_small(self):
        files = [each.read_bytes() for each in pathlib.Path("coordinator/api/console").iterdir()]
        self.assertLessEqual(sum(map(len, files)), 200_000)
        self.assertLessEqual(sum(each.count(b"\n") for each in files), 2_500)


class Demo(unittest.TestCase):
    def test_what_a_button_kills_heals(self):
        demo = start(
            "build/release/tests/demo/demo",
            "--watch",
            "--dir",
            os.path.abspath("build/console/demo"),
            stdout=subprocess.PIPE,
        )
        self.addCleanup(demo.kill)
        page.driver.get(next(found[1] for line in demo.stdout if (found := re.search(r"control panel: (\S+)", line))))
        booked = lambda: int(page.text("#placed") or 0)
        until(lambda: booked() > 10, page.text)
        page.click("Kill", beside="payments")
        page.sees("No process serves payments-db")
        page.inspect("demo")
        page.click("Kill", beside="leader")
        page.click("Start", beside="payments")
        before = booked()
        until(lambda: booked() > before + 10, page.text)
        demo.send_signal(signal.SIGINT)
        said = demo.communicate()[0]
        page.driver.get("about:blank")
        self.assertEqual(
            (demo.returncode, json.loads(said.splitlines()[-1])["conserved"], page.errors()), (0, True, []), said
        )


@unittest.skipUnless(os.environ.get("VOW_FULL"), "it measures time: --full")
class Crowded(WithCell):
    # From the change of the address until the frame after the text is there.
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

    def test_each_page_answers_within_200_ms(self):
        page.driver.get("about:blank")
        saga = self.cell.start_saga("delivery", ["pack"])
        subprocess.run([SERVICE, self.cell.leader().client.split(":")[1], "1000000", "100000"], check=True)
        page.open(self.node)
        page.sees("100,000 transactions")
        oldest = self.cell.ask("transactions?limit=1")["transactions"][0]["xid"]
        samples = self.cell.ask("samples")["samples"]
        self.assertGreaterEqual(sum(each["commits"] for each in samples), 1_000_000)
        early = next(each["at_ms"] for each in samples if each["commits"] > 1) + 1000
        old = self.cell.ask(f"history?name=purchase&limit=1&until_ms={early}")["transactions"][0]["xid"]
        views = {
            "transactions": oldest[-8:],
            f"transactions?resource=stock-db&after={oldest}": "Younger",
            f"transactions/{oldest}": "its initiator",
            "transactions?ended=1": "purchase",
            f"transactions?ended=1&until_ms={early}": "purchase",
            "transactions?ended=1&text=nowhere": "Nothing was found",
            f"transactions/{old}": "purchase",
            "sagas?ended=1": "delivery",
            f"sagas/{saga}": "Answered",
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
        page.run(self.OPEN, "transactions", "Younger")
        scrolled, longest_frame = page.run(self.SCROLL)
        print(f"\n  the longest frame while scrolling: {longest_frame:.0f} ms")
        self.assertGreater(scrolled, 500)
        self.assertLess(longest_frame, 200)
        self.assertEqual([view for view, all in times.items() if statistics.median(all) > 200], [])


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
