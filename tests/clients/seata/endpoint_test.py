"""`vow check endpoint --seata`."""
import http.server
import threading

from conformance.endpoint.fixture import FAILED, PASSED, check
from seata.fixture import SeataTest, nightly


@nightly
class Endpoint(SeataTest):
    def check(self, handle, *flags):
        """Checks an HTTP endpoint that passes the header TX_XID to `handle`. The Java service has no HTTP server."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                handle(self.headers["TX_XID"])
                self.send_response(204)
                self.end_headers()

            def log_message(self, *arguments):
                pass

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)

        databases = [database.server.url(database.name) for database in self.databases]
        return check(self.cluster, f"http://127.0.0.1:{server.server_port}/", databases, "--seata", *flags)

    def test_all_modes_pass(self):
        report = self.check(lambda xid: self.debit_everywhere(self.service.enter("join", xid), 10), "--commit")
        report.expect(PASSED)
        self.assert_debited(10, *self.databases)

    def test_write_outside_the_transaction_fails(self):
        def handle(xid):
            self.service.enter("join", xid).debit(self.at, 10)
            self.service.call("sql", self.at.name, "INSERT INTO ledger VALUES (1)")

        report = self.check(handle).expect(FAILED, after_rollback="bypassed the transaction")
        self.assertEqual(report.tables("after_rollback"), {"ledger": (1, 0, 0)})

    def test_service_that_ignores_the_header_fails(self):
        report = self.check(lambda _: self.service.call("sql", self.at.name, "INSERT INTO ledger VALUES (2)"))
        report.expect(FAILED, joined="binds the header TX_XID", before_rollback="not joined")
