"""The resources that `vow status` remembers across a restart of the leader."""
import signal
import struct

from conformance.branches import Branch
from conformance.containment.agent_test import start_agent
from conformance.containment.scenarios import ContainmentTest, nightly_except
from conformance.fixture import for_each_sdk, nightly, servers
from conformance.health_test import resources_with
from conformance.program import Database, inherited_environment
from conformance.sdks import CPP, PYTHON
from processes import wait_until

REMEMBERED_RESOURCES = 15  # a ChunkKind of thrift/records.thrift

# Runs one transaction. After SIGUSR1, it exits normally, without closing its client.
SCRIPT = """
import signal
import sys

import vow
from vow.postgres import Postgres

signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
client = vow.Client()
database = Postgres(client, "script", sys.argv[1])
client.run(lambda _: database.connection().execute("UPDATE account SET reserved = 0"), "script")
signal.sigwait([signal.SIGUSR1])
"""

# Closes its client while a transaction has a TCC branch that has not voted.
HASTY_SCRIPT = """
import os
import sys
import threading

import vow
from vow.postgres import Postgres

client = vow.Client()
reserve = Postgres(client, "hasty", sys.argv[1]).tcc("reserve", *[lambda connection, payload: None] * 3)
has_tried = threading.Event()

def work(_):
    reserve(1)
    has_tried.set()
    threading.Event().wait()

threading.Thread(target=client.run, args=(work, "hasty"), daemon=True).start()
has_tried.wait()
client.close(timeout=0.1)
os._exit(0)
"""


def abandon_branch(bank, service):
    """Returns an undecided branch, which is prepared, and whose only service has died."""
    committed = Branch(bank, service).prepare()  # The resource's name precedes this commit in the log.
    committed.commit()
    committed.await_confirmation()

    branch = Branch(bank, service).prepare()
    service.kill()
    return branch


def restart_leader(bank):
    leader = bank.cluster.leader()
    leader.process.kill()
    leader.process.start()
    bank.cluster.leader()


def snapshot_chunks(snapshot):
    """Yields the content of each chunk. docs/internals/formats/raft-snapshot.md has the layout."""
    [configuration_length] = struct.unpack_from("<I", snapshot, 32)
    position = 36 + configuration_length + 8

    while snapshot[position] == 1:
        [length] = struct.unpack_from("<I", snapshot, position + 1)
        yield snapshot[position + 5:position + 5 + length]
        position += 5 + length + 8


def is_replicated(bank, resource):
    """Returns true if the next leader would remember the resource. Only a backup shows the replicated records."""
    backup = bank.sandbox.directory() / "backup"
    bank.cluster.vow("backup", "save", backup)
    chunks = snapshot_chunks(backup.read_bytes())
    return any(chunk[0] == REMEMBERED_RESOURCES and resource.encode() in chunk for chunk in chunks)


def abandoned_resources(bank):
    return resources_with(bank, "resource_abandoned")


def await_abandonment(bank, service):
    """Returns all resources with the finding, once the service's resource has it."""
    def find():
        found = abandoned_resources(bank)
        return service.name in found and found

    return wait_until(f"{service.name} is reported as abandoned", find, interval=0.3)


@for_each_sdk
class Abandoned(ContainmentTest):
    @nightly_except(CPP)
    def test_finding_outlasts_the_leader_until_an_agent_scans(self):
        def scenario(bank, service):
            branch = abandon_branch(bank, service)
            restart_leader(bank)
            await_abandonment(bank, service)

            branch.roll_back()
            start_agent(bank, service.name, service.database)
            wait_until("the finding has cleared", lambda: service.name not in abandoned_resources(bank), interval=0.3)

        self.on_servers(scenario, ["postgres"])


@nightly
class NotAbandonedPython(ContainmentTest):
    """A resource that is abandoned shows when the new leader has begun to report such resources."""

    sdk = PYTHON

    def assert_only_witness_is_abandoned(self, bank, witness):
        branch = abandon_branch(bank, witness)
        restart_leader(bank)
        self.assertEqual(await_abandonment(bank, witness), {witness.name})

        branch.roll_back()
        witness.start()

    def test_retired_resource_stays_forgotten(self):
        def scenario(bank, witness):
            service = bank.add(self.sdk, "postgres")
            branch = abandon_branch(bank, service)
            restart_leader(bank)
            await_abandonment(bank, service)

            branch.roll_back()
            branch.finish_manually("ROLLBACK")
            bank.cluster.vow("participants", "retire", service.name, "--reason=the service is gone")
            wait_until("the finding has cleared", lambda: service.name not in abandoned_resources(bank), interval=0.3)

            wait_until("the witness has a session", witness.sessions)
            self.assert_only_witness_is_abandoned(bank, witness)
            service.start()  # The first leader may have died before it logged the end of the service's commit.

        self.on_servers(scenario, ["postgres"])

    def start_script(self, bank, script):
        database = Database(servers().database("postgres"))
        environment = inherited_environment() | {"VOW_ENDPOINTS": bank.cluster.addresses(self.sdk.listener)}
        return bank.sandbox.spawn("script", [self.sdk.command[0], "-c", script, database.url], environment=environment)

    def test_close_during_a_transaction_is_a_finding(self):
        def scenario(bank, _):
            self.assertEqual(self.start_script(bank, HASTY_SCRIPT).wait(), 0)
            wait_until("the resource is abandoned", lambda: "hasty" in resources_with(bank, "resource_abandoned"),
                       interval=0.5)

        self.on_servers(scenario, ["postgres"])

    def test_normal_exit_leaves_no_finding(self):
        def scenario(bank, witness):
            script = self.start_script(bank, SCRIPT)
            wait_until("the resource is remembered", lambda: is_replicated(bank, "script"), interval=0.3)
            script.signal(signal.SIGUSR1)
            self.assertEqual(script.wait(), 0)

            # After the session's close, one sweep of the leader releases the resource, and the next one proposes to
            # forget it. A leader that is killed in between leaves a record, which its successor reports as abandoned.
            wait_until("the resource is forgotten", lambda: not is_replicated(bank, "script"), interval=0.3)
            self.assert_only_witness_is_abandoned(bank, witness)

        self.on_servers(scenario, ["postgres"])
