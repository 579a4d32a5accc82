"""TLS and tokens, and the errors of a wrong setup, which are the same in every SDK."""
import functools
import json
import time
from concurrent.futures import ThreadPoolExecutor

from conformance.fixture import VECTORS, ConformanceTest, for_each_sdk, servers
from conformance.program import Database
from conformance.sdks import DATABASES
from processes import free_port, suite_scope, wait_until
from servers import VOW, Cluster, Sandbox, output_of, request


@functools.cache
def secure_cluster():
    """Returns a cluster with TLS, and the environment of a program that may use it."""
    cluster = Cluster(suite_scope.enter_context(Sandbox("tls")), 1, secure=True)
    return cluster, cluster.admit_services()


def expected_error(vectors, setting, value):
    """Returns the error of the first test vector with this setting."""
    return next(vector for vector in VECTORS[vectors] if vector["settings"].get(setting) == value)


@for_each_sdk
class Setup(ConformanceTest):
    def failed_transfer(self, bank, database="postgres", environment=(), mode=None):
        """Returns the response to a transfer that must have no effect. A call makes it need the coordinator."""
        program = bank.add(self.sdk, database, environment)
        transfer = bank.transfer(mode or program.modes[0], [program])
        response = transfer.run(transfer.work() | {"call": {"url": program.url, "work": {}}}, timeout_ms=2000)
        self.assert_outcome(response, "rolled_back")
        self.assertEqual(program.database.effects(), {})
        return response

    def test_token_over_tls(self):
        cluster, environment = secure_cluster()

        def scenario(database):
            bank = self.new_bank(f".{database}", cluster)
            with bank.sandbox:
                initiator, _ = (bank.add(self.sdk, database, environment) for _ in range(2))
                for mode in initiator.modes:
                    self.assert_outcome(bank.transfer(mode).run(), "committed")
                saga = bank.transfer("saga")
                self.assertEqual(saga.wait(initiator, saga.start(initiator, saga.definition())).get("state"), "completed")
                self.assertIn("token", initiator.post("/lock", name=initiator.name, wait_ms=30_000))
                bank.check()

        self.in_parallel(scenario)

    def test_session_survives_burst_while_handshakes_are_slow(self):
        cluster, environment = secure_cluster()
        program = self.new_bank(cluster=cluster).add(self.sdk, "sqlite", environment)

        def sessions():
            return [item["session"] for item in cluster.get("/v1/sessions")["sessions"]
                    if item["polling"] and program.name in json.dumps(item["resources"])]

        def delay(channel, connection, data, is_request):
            if channel == "coordinator" and is_request:
                time.sleep(0.05)  # so that the requests overlap
            return data

        def start_saga(number):
            saga = {"name": "burst", "steps": [{"name": "one", "value": 1}]}
            return program.post("/start", saga=saga, input=None, key=f"{program.name}-{number}")

        self.assertIn("id", start_saga(0))
        before = wait_until("the program has a session", sessions)

        # One connection for each request would take three call timeouts.
        program.network.accept_slowly(0.15)
        program.network.filter = delay
        with ThreadPoolExecutor(40) as pool:
            responses = list(pool.map(start_saga, range(1, 41)))

        self.assertEqual([response for response in responses if "id" not in response], [])
        self.assertEqual(wait_until("the program has a session", sessions), before)

    def test_wrong_token(self):
        cluster, environment = secure_cluster()
        token = environment["VOW_TOKEN"]
        wrong = {"VOW_TOKEN": token[:-8] + ("1" if token.endswith("0") else "0") * 8}
        self.assert_error(self.failed_transfer(self.new_bank(cluster=cluster), environment=environment | wrong),
                          "VOW-5046")

    def test_wrong_authority(self):
        cluster, environment = secure_cluster()
        bank = self.new_bank(cluster=cluster)
        directory = bank.sandbox.directory()
        output_of(VOW, "cert", "create-ca", "--dir", directory)
        response = self.failed_transfer(bank, environment=environment | {"VOW_CA_FILE": f"{directory}/ca.crt"})
        self.assert_error(response, "VOW-5001")
        self.assertIn("certificate", response["message"])

    def test_unreachable_cluster(self):
        address = f"127.0.0.1:{free_port()}"
        response = self.failed_transfer(self.new_bank(), environment={"VOW_ENDPOINTS": address})
        self.assert_error(response, "VOW-5001")
        self.assertIn(address, response["message"])

    def test_log_is_not_flushed_at_commit(self):
        def scenario(database):
            server = servers().database(database)
            server.query("mysql", "SET GLOBAL innodb_flush_log_at_trx_commit = 2")
            try:
                response = self.failed_transfer(self.new_bank(f".{database}"), database)
            finally:
                server.query("mysql", "SET GLOBAL innodb_flush_log_at_trx_commit = 1")
            expected = expected_error("mysql_settings", "innodb_flush_log_at_trx_commit", "2")
            self.assert_error(response, expected["code"], expected["remedy"])

        self.in_parallel(scenario, ["mysql", "mariadb"])

    def test_unsupported_xa_suggests_tcc(self):
        def scenario(database):
            response = self.failed_transfer(self.new_bank(f".{database}"), database, mode="xa")
            self.assert_error(response, "VOW-5061")
            self.assertIn("tcc", response["remedy"])

        unsupported = [database for database in DATABASES if database not in self.sdk.xa_databases]
        if not unsupported:
            self.skipTest("the SDK supports xa on every database")
        self.in_parallel(scenario, unsupported)

    def test_malformed_context_is_rejected(self):
        service = self.new_bank().add(self.sdk, "postgres")
        response, body = request(service.port, "POST", "/serve", b"{}", {"vow-context": "1.malformed"})
        self.assertEqual((response.status, response.headers.get_content_type()), (400, "application/problem+json"))
        self.assert_error({"outcome": "rolled_back"} | json.loads(body), "VOW-5008")

    def test_transaction_of_another_cluster_is_rejected(self):
        bank = self.new_bank()
        service = bank.add(self.sdk, "postgres")
        work = json.dumps(bank.transfer(service.modes[0]).work()).encode()
        foreign = {"vow-context": VECTORS["contexts"][0]["header"]}
        response, body = request(service.port, "POST", "/serve", work, foreign)
        self.assertGreaterEqual(response.status, 400)
        self.assertEqual(json.loads(body).get("code"), "VOW-2010", body)
        self.assertEqual(service.database.effects(), {})

    def test_locks_and_keys_need_the_home_cluster(self):
        if self.sdk.listener != "http.listen":
            self.skipTest("the SDK routes between clusters")
        sandbox = self.enterContext(Sandbox(f"foreign-home.{self.sdk.name}"))
        bank = self.new_bank(cluster=Cluster(sandbox, 1, ["--cluster.home=7"]))
        program = bank.add(self.sdk, "postgres")
        self.assert_error(program.post("/lock", name="a", wait_ms=30_000), "VOW-5004",
                          "set the endpoints to the nodes of the home cluster")
        response = program.post("/start", saga=bank.transfer("saga").definition(), input=None, key="a")
        self.assert_error(response, "VOW-5036")
        self.assertIn("home", response["message"])


class DoctorCpp(ConformanceTest):
    def test_documented_privileges_suffice(self):
        def scenario(server):
            url = Database(servers().database(server)).url
            output_of(VOW, "doctor", "--fix", "--db", url, exit_codes=(0, 2))

            # Some settings of the tests' servers cause warnings.
            [report] = json.loads(output_of(VOW, "doctor", "--db", url, "--output=json", exit_codes=(0, 2)))["databases"]
            self.assertEqual([check for check in report["checks"] if "grant " in check["remedy"].lower()], [])

        self.in_parallel(scenario, ["postgres", "mysql", "mariadb"])
