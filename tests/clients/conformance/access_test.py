"""Recovery on a cluster with access control."""
import functools
import json
import ssl

from conformance.branches import JSON
from conformance.fixture import ConformanceTest, nightly
from conformance.sdks import SDKS
from conformance.transfers import MESSAGES
from processes import wait_until
from servers import request


def new_token(cluster, name, serves):
    token = json.loads(cluster.vow("token", "create", name, "--reason=test", "--output=json"))
    cluster.vow("grant", "set", f"token:{name}", "--role=initiator,participant", f"--serves={serves}", "--reason=test")
    return token["secret"]


def find_preparation(database, mode, xid):
    if mode == "tcc":
        branch, nonce = database.query(f"SELECT branch, nonce FROM vow_branch WHERE xid = '{xid}'")
        return {"branch": branch, "nonce": int(nonce)}

    [(_, _, branch, nonce)] = [name.split(".") for name in database.server.prepared_branches() if xid in name]
    return {"branch": branch, "nonce": int(nonce, 32)}


class AllLanguages(ConformanceTest):
    @nightly
    def test_recovery_does_not_commit_a_branch_that_was_listed_under_another_resource(self):
        """The attacker may not use the service, so it votes for the service's branch in the name of another resource."""
        def post(path, **fields):
            headers = JSON | {"Authorization": f"Bearer {attacker}"}
            port, tls = cluster.nodes[0].ports["http.listen"], ssl.create_default_context(cafile=cluster.ca_file)
            return json.loads(request(port, "POST", path, json.dumps(fields).encode(), headers, tls=tls)[1])

        def call(transfer, xid):
            headers = JSON | {"vow-context": f"1.{xid}.{1:016x}"}
            response, _ = request(transfer.programs[0].port, "POST", "/serve", json.dumps(transfer.work()).encode(), headers)
            self.assertNotEqual(response.status, 200)

        def commit_as(resource, database, mode, xid):
            branch = find_preparation(database, mode, xid)
            post(f"/v1/transactions/{xid}/votes", resource=resource, vote_kind="prepared", **branch)
            verdicts[xid] = post(f"/v1/transactions/{xid}/commit", preparations=[branch]).get("verdict")
            return True

        def attack(service):
            # The decision precedes the service's vote, whose denial would let recovery roll the transaction back.
            for account, (mode, resource) in enumerate([("xa", "own"), ("xa", "shared"), ("tcc", "own"), ("tcc", "shared")]):
                xid = post("/v1/transactions", timeout_s=60)["xid"]
                prepare = MESSAGES["prepare" if mode == "xa" else "try_commit"]
                trap = service.trap("after", prepare, functools.partial(commit_as, resource, service.database, mode, xid))
                call(bank.transfer(mode, [service], account), xid)
                trap.wait()
                self.assertEqual(verdicts[xid], "committed")

            # Once recovery has cancelled this later try, it has also seen the decided branches.
            later = bank.transfer("tcc", [service], 4)
            call(later, post("/v1/transactions", timeout_s=5)["xid"])
            wait_until("the try is cancelled", lambda: "cancel" in service.database.effects()[later.id], interval=0.3)

            self.assertEqual(service.database.query("SELECT * FROM entry WHERE effect IN ('update', 'confirm')"), [])

        bank = self.private_bank("postgres", secure=True)
        self.addCleanup(bank.abandon)
        cluster, verdicts = bank.cluster, {}
        attacker = new_token(cluster, "attacker", "own,shared")
        environment = {"VOW_CA_FILE": str(cluster.ca_file), "VOW_TOKEN": new_token(cluster, "victim", "bank*,saga:bank*,shared")}
        services = {sdk.name: bank.add(sdk, "postgres", environment) for sdk in SDKS}
        self.in_parallel(lambda name: attack(services[name]), services)
