"""Browser tests of the console's login against a three-node cluster with TLS."""

import http.client
import http.server
import os
import ssl
import subprocess
import tempfile
import unittest

from browser import Browser
from cluster import Cluster, in_background, until
from servers import VOW, Sandbox, client_context, output_of


class Proxy(http.server.BaseHTTPRequestHandler):
    """Terminates TLS and replaces the Host header, as nginx does by default. It has no client certificate."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        del self.headers["host"]
        node = http.client.HTTPSConnection(self.server.node.http, context=client_context(cluster.certificates))
        try:
            node.request(self.command, self.path, body, dict(self.headers))
            response = node.getresponse()
        except OSError:
            return self.send_error(502)
        self.send_response_only(response.status)
        for header in response.getheaders():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(response.read())
        self.close_connection = True

    do_GET = do_POST = forward

    def log_message(self, *_):
        pass


def setUpModule():
    global cluster, proxy
    proxy = unittest.enterModuleContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy))
    proxy.handle_error = lambda *_: None  # the browser abandons long polls
    proxy.url = f"https://proxy.test:{proxy.server_port}"
    sandbox = unittest.enterModuleContext(Sandbox("console/login"))
    cluster = Cluster(sandbox, [f"--http.allowed_hosts=proxy.test:{proxy.server_port}"], secure=True)
    cluster.request("grants", {"principal": "cert:admin", "roles": ["initiator", "participant"], "serves": ["*"]})

    output_of(VOW, "cert", "create-node", "proxy.test", "--name", "proxy", "--dir", cluster.certificates)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*certificate_files("proxy"))
    proxy.socket = context.wrap_socket(proxy.socket, server_side=True, do_handshake_on_connect=False)
    in_background(proxy.serve_forever)
    unittest.addModuleCleanup(proxy.shutdown)


def certificate_files(name):
    return cluster.certificates / f"{name}.crt", cluster.certificates / f"{name}.key"


def start_browser(certificate=None):
    """Starts a browser that trusts the cluster's authority and may have a client certificate."""
    home = tempfile.mkdtemp(dir=cluster.directory)
    os.makedirs(f"{home}/.pki/nssdb")
    database = ["-d", f"sql:{home}/.pki/nssdb"]
    commands = [
        ["certutil", *database, "-N", "--empty-password"],
        ["certutil", *database, "-A", "-n", "vow", "-t", "C,,", "-i", cluster.ca_file],
    ]
    if certificate:
        cert_file, key_file = certificate_files(certificate)
        commands += [
            ["openssl", "pkcs12", "-export", "-in", cert_file, "-inkey", key_file, "-out", "p12", "-passout", "pass:"],
            ["pk12util", *database, "-i", "p12", "-W", ""],
        ]
    for command in commands:
        subprocess.run(command, cwd=home, check=True, stdout=subprocess.DEVNULL)
    return Browser(home)


def create_token(name, role, **more):
    """Returns the secret and ID of a token that all nodes know."""
    cluster.request("grants", {"principal": f"token:{name}", "roles": [role]})
    created = cluster.request("tokens", {"name": name, **more})
    headers = {"Authorization": f"Bearer {created['secret']}"}
    until(lambda: all("grant" in item.request("caller", None, headers) for item in cluster.nodes), lambda: "no token")
    return created["secret"], created["token"]["id"]


def hold_lock(name):
    cluster.lease("reports")(1, name)


def audit_log():
    return "".join(item.read_text() for item in cluster.directory.glob("*-audit.log"))


class LoginTestCase(unittest.TestCase):
    """Uses a follower, which forwards the calls."""

    certificate = None

    @classmethod
    def setUpClass(cls):
        cls.page = start_browser(cls.certificate)
        cls.addClassCleanup(cls.page.driver.quit)

    def setUp(self):
        self.node = cluster.followers()[0]

    def tearDown(self):
        self.page.driver.get("about:blank")
        self.page.driver.execute_cdp_cmd("Network.clearBrowserCookies", {})
        self.assertEqual(self.page.errors(), [])
        self.assertNotIn("vow_", " ".join(self.page.requests()) + audit_log())

    def log_in(self, name, role, at=None, view="", **more):
        self.page.open(at or self.node, view)
        self.expect_login_form()
        secret, token_id = create_token(name, role, **more)
        self.page.type(token=secret + "\n")
        self.page.expect_text(f"token:{name}", role, "Log out", selector="header")
        return token_id

    def revoke_lock(self, name, principal):
        self.page.click("Revoke", beside=name)
        self.assertNotIn("Your name", self.page.text("dialog"))
        self.page.type(reason="it hangs\n")
        self.page.expect_text("Action completed.", selector="dialog")
        self.page.click("Close")
        self.page.expect_text(f"revoked {principal}: it hangs")

    def expect_login_form(self, message=""):
        self.page.expect_text("Log in to Vow", message, selector="main")
        self.assertEqual((self.page.text("header, dialog"), bool(self.page.text("[role=alert]"))), ("", bool(message)))


class TokenLogin(LoginTestCase):
    def test_operator_logs_in_and_out(self):
        hold_lock("nightly")
        self.page.open(self.node, "locks")
        self.expect_login_form()
        self.page.inspect("login")
        self.log_in("ada", "operator", view="locks")
        self.revoke_lock("nightly", "token:ada")
        self.page.inspect("logged-in")
        self.assertEqual(
            self.page.run("return [document.cookie, localStorage.length, sessionStorage.length]"), ["", 0, 0]
        )
        self.assertNotIn("vow_", self.page.driver.page_source)
        self.page.click("Log out")
        self.expect_login_form()
        self.assertEqual(self.page.driver.get_cookies(), [])

    def test_buttons_follow_the_role(self):
        hold_lock("export")
        xid = cluster.begin("db")
        cluster.request(f"transactions/{xid}/commit", {"preparations": [{"branch": "a", "nonce": 1}]})
        self.log_in("vera", "viewer")
        for view, text in ("locks", "export"), (f"transactions/{xid}", "Committed."):
            self.page.open(self.node, view)
            self.page.expect_text(text, selector="main")
            self.assertNotIn("Action", self.page.text("main"))
            self.assertNotIn("…", self.page.text("button"))
        cluster.request("grants", {"principal": "token:vera", "roles": ["operator"]})
        self.page.expect_text("Force db…", selector="button")
        cluster.request("grants/remove", {"principal": "token:vera"})
        self.expect_login_form("The console requires the role viewer, which token:vera does not have")

    def test_rejected_logins(self):
        self.page.open(self.node)
        self.page.type(token="vow_wrong\n")
        self.expect_login_form("The token is invalid or revoked")
        self.page.type(token=create_token("orders", "initiator")[0] + "\n")
        self.expect_login_form("vow grant add token:orders --role viewer")
        self.page.inspect("login-rejected")
        self.assertEqual(self.page.driver.get_cookies(), [])
        until(lambda: audit_log().count('"call":"/console/login"') == 2, audit_log)

    def test_revoked_token_returns_to_the_form(self):
        hold_lock("backup")
        token_id = self.log_in("rex", "operator", view="locks")
        self.page.click("Revoke", beside="backup")
        cluster.request(f"tokens/{token_id}", method="DELETE")
        self.expect_login_form("The token is invalid or revoked")

    def test_expired_token_returns_to_the_form(self):
        self.log_in("eve", "viewer", ttl_s=15)
        self.expect_login_form("The token has expired")

    def test_other_page_of_the_site_cannot_use_the_cookie(self):
        hold_lock("ledger")
        self.log_in("otto", "operator")
        # Another port is the same site, so SameSite does not apply. This response has no Content-Security-Policy.
        self.page.driver.get(f"{cluster.leader().url}/livez")
        self.page.run(
            "return fetch(arguments[0], { method: 'POST', mode: 'no-cors', credentials: 'include', body: arguments[1] })",
            f"{self.node.url}/v1/locks/revoke",
            '{"name": "ledger", "operator_name": "a", "reason": "forged"}',
        )
        is_rejection = lambda line: "token:otto" in line and "cross-origin" in line
        until(lambda: any(map(is_rejection, audit_log().splitlines())), audit_log)
        self.assertNotIn("forged", str(cluster.request("locks")))

    def test_fails_over_with_tls(self):
        self.log_in("finn", "viewer", view="locks")
        self.page.expect_text("Named locks")
        self.node.process.kill()
        self.addCleanup(cluster.await_all)
        self.addCleanup(self.node.process.start)
        self.page.expect_text(f"{self.node.http} stopped responding. Switched to", "token:finn", "Named locks")

    def test_behind_a_proxy(self):
        hold_lock("import")
        proxy.node = self.node
        self.log_in("pia", "operator", at=proxy, view="locks")
        self.revoke_lock("import", "token:pia")
        self.node.process.kill()
        self.addCleanup(cluster.await_all)
        self.addCleanup(self.node.process.start)
        self.page.expect_text("returned an error: HTTP status 502")
        self.page.click("Log out")
        self.page.expect_text("You are still logged in")
        proxy.node = cluster.leader()
        self.page.click("Log out")
        self.expect_login_form()


class CertificateLogin(LoginTestCase):
    certificate = "admin"

    def test_needs_no_login(self):
        hold_lock("payroll")
        self.page.open(self.node, "locks")
        self.revoke_lock("payroll", "cert:admin")
        self.assertEqual(self.page.text(".account"), "cert:admin admin")

    def test_invalid_cookie_does_not_lock_out_the_certificate(self):
        self.page.driver.get(f"{self.node.url}/livez")
        self.page.driver.add_cookie({"name": "__Host-vow_token", "value": "old", "path": "/", "secure": True})
        self.page.open(self.node)
        self.expect_login_form("The token is invalid or revoked")
        until(lambda: not self.page.driver.get_cookies(), lambda: "the cookie remains")
        self.page.driver.refresh()
        self.page.expect_text("cert:admin", selector="header")
