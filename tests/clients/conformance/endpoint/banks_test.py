"""`vow check endpoint` with the program of each SDK, on each of its databases."""
import json

from conformance.calls import fixed_response
from conformance.endpoint.fixture import FAILED, INCONCLUSIVE, PASSED, check
from conformance.fixture import ConformanceTest, for_each_sdk, on_postgres

TRANSFER = "UPDATE account SET balance = balance + CASE id WHEN 0 THEN -1 ELSE 1 END WHERE id IN (0, 1)"
RESERVATION = {"try": ["UPDATE account SET reserved = reserved + 1 WHERE id = 0"],
               "confirm": ["UPDATE account SET reserved = reserved - 1 WHERE id = 0", TRANSFER],
               "cancel": ["UPDATE account SET reserved = reserved - 1 WHERE id = 0"]}


def check_work(bank, service, work, *flags, databases=None, route=""):
    urls = [database.url for database in databases or [service.database]]
    return check(bank.cluster, service.url + route, urls, f"--data={json.dumps(work)}", *flags)


@for_each_sdk
class Endpoint(ConformanceTest):
    def test_xa_branch_with_message_passes(self):
        def scenario(bank, service, _):
            work = {"xa": [TRANSFER, '-- publish {"topic": "t", "key": "k", "payload": "text"}']}
            report = check_work(bank, service, work, "--commit").expect(PASSED)
            self.assertEqual(report.tables("after_commit"), {"account": (0, 2, 0), "vow_outbox": (1, 0, 0)})

            check_work(bank, service, work | {"status": 402}, "--expect=402").expect(PASSED)

        self.on_banks(scenario, self.sdk.xa_databases)

    def test_tcc_action_passes_if_its_cancel_restores_the_tables(self):
        def scenario(bank, service, _):
            report = check_work(bank, service, {"tcc": RESERVATION}, "--commit").expect(PASSED)
            self.assertEqual(report.tables("before_rollback"), {"account": (0, 1, 0)})
            self.assertEqual(report.tables("after_commit"), {"account": (0, 2, 0)})

            work = {"tcc": RESERVATION | {"try": [*RESERVATION["try"], "INSERT INTO entry VALUES ('a', 'try', '')"]}}
            report = check_work(bank, service, work).expect(FAILED, after_rollback="cancel")
            self.assertEqual(report.tables("after_rollback"), {"entry": (1, 0, 0)})
            check_work(bank, service, work, "--ignore-table=ent*").expect(PASSED)

        self.on_banks(scenario)

    def test_myisam_table_fails(self):
        def scenario(bank, service, _):
            service.database.query("CREATE TABLE `audit log` (id int) ENGINE=MyISAM")
            report = check_work(bank, service, {"xa": [TRANSFER, "INSERT INTO `audit log` VALUES (1)"]})
            service.database.query("DROP TABLE `audit log`")

            report.expect(FAILED, before_rollback="ENGINE=InnoDB")
            self.assertEqual(report.tables("before_rollback"), {"audit log": (1, 0, 0)})

        self.on_banks(scenario, [name for name in self.sdk.xa_databases if name in ("mysql", "mariadb")])

    @on_postgres
    def test_request_without_effect_is_inconclusive(self, bank, service, _):
        check_work(bank, service, {}, route="/unused").expect(INCONCLUSIVE, joined="wrote nothing")

        work = {"xa": ["UPDATE account SET balance = balance WHERE id = 0"]}
        check_work(bank, service, work, "--commit").expect(INCONCLUSIVE, after_commit="changed no table")

    def test_each_database_of_a_nested_call_must_be_given(self):
        def scenario(bank, first, second):
            work = {"xa": [TRANSFER], "call": second.call({"xa": [TRANSFER]})}
            check_work(bank, first, work).expect(INCONCLUSIVE, joined="Add --db")

            report = check_work(bank, first, work, "--commit", databases=[first.database, second.database]).expect(PASSED)
            self.assertEqual([table["database"] for table in report.checks[-1]["tables"]],
                             sorted([first.database.url, second.database.url]))

        self.on_banks(scenario, self.sdk.xa_databases)

    @on_postgres
    def test_route_that_shares_with_the_previous_release_passes(self, bank, service, _):
        report = check_work(bank, service, {"xa": [TRANSFER]}, "--commit", route="/shared").expect(PASSED)
        self.assertEqual(report.tables("after_commit"), {"account": (0, 2, 0)})

    @on_postgres
    def test_read_is_inconclusive(self, bank, service, _):
        # The C++ SDK prepares the branch, so only the commit reveals that it has not written.
        problems = {"joined": "wrote nothing"} if self.sdk.is_ambient else {}
        report = check_work(bank, service, {"xa": ["SELECT count(*) FROM account"]}, "--commit")
        report.expect(INCONCLUSIVE, after_commit="changed no table", **problems)

    @on_postgres
    def test_failure_with_a_successful_status_must_be_expected(self, bank, service, _):
        with fixed_response(200, headers={"vow-failed": "1"}) as (url, received):
            arguments = bank.cluster, url, [service.database.url]
            check(*arguments).expect(FAILED, status="--expect 200")
            check(*arguments, "--expect=200", "--commit").expect(FAILED, status="without --commit")
            check(*arguments, "--expect=200").expect(PASSED)

        self.assertEqual([received[0][name] for name in ("vow-calls", "vow-resources", "TX_XID")], [None, "1", None])

    @on_postgres
    def test_table_lock_sequence_and_row_order_are_no_escape(self, bank, service, _):
        service.database.query("CREATE TABLE receipt (id serial)")
        work = {"xa": ["LOCK TABLE entry", "INSERT INTO receipt DEFAULT VALUES"]}
        check_work(bank, service, work).expect(PASSED)

        # The try and the cancel move the row to the end of the table.
        service.database.query("UPDATE account SET reserved = 0 WHERE id > 0")
        check_work(bank, service, {"tcc": RESERVATION}).expect(PASSED)
