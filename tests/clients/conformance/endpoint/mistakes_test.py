"""`vow check endpoint` with the mistakes of service.py, and with its own errors."""
import json
import signal
import subprocess
import threading
from pathlib import Path

from conformance.endpoint.fixture import FAILED, INCONCLUSIVE, PASSED, Report, check, command
from conformance.fixture import ConformanceTest, background, servers
from conformance.program import BALANCE, Database, inherited_environment
from processes import BUILD, free_port, wait_until
from servers import VOW, Sandbox, output_of

TOKEN = "--header=X-Service-Token: secret"
AFFORDABLE, TOO_MUCH = '--data={"amount": 1}', '--data={"amount": 5000}'


def start_service(sandbox, cluster, database, environment=(), **options):
    """Returns the address of a new process of service.py."""
    port = free_port()
    arguments = [Path(__file__).with_name("service.py"), database.url, json.dumps({"port": port, **options})]
    variables = inherited_environment() | {"VOW_ENDPOINTS": cluster.addresses("http.listen"), **dict(environment)}
    sandbox.spawn("service", [BUILD / "venv/bin/python", "-B", *arguments], environment=variables).wait_for_port(port)
    return f"127.0.0.1:{port}"


class EndpointMistakesPython(ConformanceTest):
    @classmethod
    def setUpClass(cls):
        cls.sandbox = cls.enterClassContext(Sandbox(cls.__name__))
        cls.cluster, cls.database = servers().cluster, Database(servers().database("postgres"))
        cls.address = start_service(cls.sandbox, cls.cluster, cls.database)

    def tearDown(self):
        # The transaction's deadline is more than a minute away.
        wait_until("the transaction is rolled back", lambda: not self.database.server.prepared_branches(), timeout=20)

    def command(self, path, *flags, data=AFFORDABLE, **options):
        return command(self.cluster, f"http://{self.address}{path}", [self.database.url], TOKEN, data, *flags, **options)

    def check(self, *arguments, **options):
        return Report(self.command(*arguments, **options))

    def test_only_commit_changes_the_database(self):
        gain = self.database.gain()
        self.assertRegex(output_of(*self.command("/charge")), r"add --commit.\s+Verdict: passed")
        self.assertEqual(self.database.gain(), gain)

        body = self.sandbox.directory() / "body.json"
        body.write_text('{"amount": 7}')
        self.check("/charge", "--commit", "-X", "post", data=f"--data=@{body}").expect(PASSED)
        self.assertEqual(self.database.gain(), gain - 7)

    def test_write_on_another_thread(self):
        gain = self.database.gain()
        report = self.check("/thread", "--commit").expect(FAILED, before_rollback="another thread")
        self.assertEqual(report.tables("before_rollback"), {"entry": (1, 0, 0)})
        self.assertEqual(self.database.gain(), gain, "a failed check has committed")

    def test_late_write_on_another_thread(self):
        report = self.check("/late-thread", wait="1s").expect(FAILED, after_rollback="after the response")
        self.assertEqual(report.tables("after_rollback"), {"account": (0, 1, 0)})

    def test_connection_that_is_not_enlisted(self):
        run = subprocess.run(self.command("/own-connection"), capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(run.returncode, 1, run)
        self.assertRegex(run.stdout, r"FAIL  tables changed before the rollback\n +entry: 1 row added .*\n.* not enlisted")
        self.assertRegex(run.stdout, r"Verdict: failed.\nNot checked: email")

    def test_message_that_escapes(self):
        report = self.check("/message").expect(FAILED, before_rollback="A message was published outside")
        self.assertEqual(report.tables("before_rollback"), {"vow_outbox": (1, 0, 0)})

    def test_missing_middleware(self):
        report = self.check("/charge?no-middleware").expect(FAILED, joined="Add Vow's middleware", before_rollback="not joined")
        self.assertEqual(report.tables("before_rollback"), {"account": (0, 1, 0)})

        self.check("/charge?no-middleware", "--expect=402", data=TOO_MUCH).expect(INCONCLUSIVE, joined="middleware is missing")

    def test_response_header_that_is_dropped(self):
        self.check("/charge?drops-header").expect(FAILED, joined="no valid header vow-branches")

    def test_refusal_that_is_turned_into_200(self):
        self.check("/charge", "--expect=402", data=TOO_MUCH).expect(PASSED)
        self.check("/charge?always-200", "--expect=402", data=TOO_MUCH).expect(FAILED, status="200 instead of 402")

    def test_refusal_does_not_show_that_the_service_can_commit(self):
        report = output_of(*self.command("/charge", "--expect=402", data=TOO_MUCH))
        self.assertRegex(report, r"without its agent. Check a successful request too.\s+Verdict: passed")

    def test_error_of_the_sdk_is_no_refusal(self):
        report = check(self.cluster, f"http://{self.address}/charge", [self.database.url], AFFORDABLE, "--expect=403")
        report.expect(FAILED, status="because of an error of Vow")

    def test_refusal_that_leaves_a_row(self):
        report = self.check("/thread", "--expect=402", data=TOO_MUCH).expect(FAILED, before_rollback="another thread")
        self.assertEqual(report.tables("before_rollback"), {"entry": (1, 0, 0)})

    def test_unexpected_status_shows_the_response(self):
        self.check("/charge", data=TOO_MUCH).expect(FAILED, status="insufficient funds")
        self.check("/charge/").expect(FAILED, status="does not follow redirects")
        check(self.cluster, f"http://{self.address}/charge", [self.database.url], AFFORDABLE).expect(FAILED, status="VOW-5063")

    def test_database_that_is_not_quiet(self):
        def write():
            while not stop.is_set():
                self.database.query("INSERT INTO entry VALUES ('job', '', '')")

        stop = threading.Event()
        writer = background.submit(write)
        try:
            report = self.check("/charge", wait="2s").expect(INCONCLUSIVE, quiet="without a request")
            self.assertEqual([list(report.tables("quiet")), len(report.checks)], [["entry"], 1])
            self.check("/charge", "--ignore-table=entry").expect(PASSED)
        finally:
            stop.set()
            writer.result()

    def test_table_that_hides_rows_is_an_error(self):
        self.database.query("CREATE SCHEMA tenant; CREATE TABLE tenant.note (id int);"
                            "ALTER TABLE tenant.note ENABLE ROW LEVEL SECURITY")
        self.addCleanup(self.database.query, "DROP SCHEMA tenant CASCADE")

        self.check("/charge").expect_error("cannot read table tenant.note")
        self.check("/charge", "--ignore-table=tenant.*").expect(PASSED)
        self.check("/charge", "--ignore-table=*").expect_error("no tables to compare")

    def test_service_that_does_not_respond(self):
        self.check("/charge?hangs", "--timeout=1s").expect(FAILED, status="has not responded")
        check(self.cluster, f"http://127.0.0.1:{free_port()}/", [self.database.url]).expect_error("cannot reach the service")

    def test_interrupt_rolls_back(self):
        gain = self.database.gain()
        process = self.sandbox.spawn("interrupted", self.command("/charge?hangs", "--commit"))
        wait_until("the service has prepared its branch", self.database.server.prepared_branches)

        process.signal(signal.SIGINT)
        self.assertEqual(process.wait(), 1)
        self.assertIn("interrupted", process.log.read_text())
        self.tearDown()
        self.assertEqual(self.database.gain(), gain)

    def test_invalid_arguments(self):
        self.check("/charge", "--header=Authorization secret").expect_error("expected 'Name: value'")
        self.check("/charge", data="--data=@missing.json").expect_error("cannot read missing.json")
        self.check("/charge", "--method=GET").expect_error("a GET has no body")
        self.check("/charge", "--expect=402", "--commit").expect_error("cannot commit")
        check(self.cluster, self.address, [self.database.url]).expect_error("expected http://")

    def test_tls_and_a_token_with_only_the_role_initiator(self):
        bank, database = self.private_bank("secure", secure=True), Database(self.database.server)
        cluster, files = bank.cluster, bank.cluster.certificates
        address = start_service(bank.sandbox, cluster, database, cluster.admit_services(), ssl_cert_reqs=2,
                                ssl_ca_certs=str(cluster.ca_file), ssl_certfile=f"{files}/node.crt", ssl_keyfile=f"{files}/node.key")
        token = json.loads(cluster.vow("token", "create", "check", "--reason=test", "--output=json"))["secret"]
        cluster.vow("grant", "set", "token:check", "--role=initiator", f"--uses={database.name}", "--reason=test")

        environment = {"VOW_ENDPOINTS": cluster.addresses("http.listen"), "VOW_CA_FILE": str(cluster.ca_file), "VOW_TOKEN": token}
        arguments = [VOW, "check", "endpoint", f"https://{address}/charge", f"--db={database.url}", "--wait=0", "--commit", TOKEN,
                     AFFORDABLE, f"--service-cert-file={files}/admin.crt", f"--service-key-file={files}/admin.key"]
        Report(arguments, environment).expect_error("--service-ca-file")
        Report([*arguments, f"--service-ca-file={cluster.ca_file}"], environment).expect(PASSED)
        self.assertEqual(database.query("SELECT balance FROM account WHERE id = 0"), [str(BALANCE - 1)])
