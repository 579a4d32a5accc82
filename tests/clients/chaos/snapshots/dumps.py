"""Runs of `vow dump` during the faults, and their restoration after the load."""
import json
from dataclasses import dataclass
from pathlib import Path

from chaos.snapshots.ledger import Contents
from chaos.snapshots.readers import resource_of
from chaos.system import SINGLE_SERVERS
from servers import DUMPER, output_of, postgres_binaries


@dataclass
class Dump:
    directory: Path
    position: int  # of the ledger, before the command began

    def manifest(self):
        return json.loads((self.directory / "manifest.json").read_text())


class Dumps:
    def __init__(self, system, ledger):
        self._system, self._ledger = system, ledger
        self._directory = system.sandbox.directory()
        self.complete = []
        self.failures = []  # the output of each failed command
        self._violations = []

    def take(self):
        dump = Dump(self._directory / f"dump{len(self.complete) + len(self.failures)}", self._ledger.position())
        try:
            self._system.cluster.vow("dump", *map(self._option, self._system.services), "--timeout=20s",
                                     "--allow-unknown", dump.directory)
        except OSError as error:
            self.failures.append(str(error).partition(" failed: ")[2])
            if (dump.directory / "manifest.json").exists():
                self._violations.append(f"{dump.directory.name} has failed, but has a manifest: {self.failures[-1]}")
        else:
            self.complete.append(dump)

    def violations(self):
        """Restores every set into new databases on scratch servers, and yields the errors of their contents."""
        yield from self._violations

        servers = {name: SINGLE_SERVERS[name](self._system.sandbox) for name in self._system.servers}
        for dump in self.complete:
            contents = {service.name: restore(dump, service, servers[service.database.server.name])
                        for service in self._system.services}
            for error in self._ledger.errors(contents, dump.position).values():
                yield f"in {dump.directory.name}, {error}"

    def _option(self, service):
        # The URL bypasses PgBouncer, because `vow dump` rejects a pooler.
        server = self._system.servers[service.database.server.name]
        return f"--db={resource_of(service)}={server.url(service.name, DUMPER)}"


def restore(dump, service, server):
    """Returns the contents of a service's database in a dump."""
    [entry] = [entry for entry in dump.manifest()["databases"] if resource_of(service) in entry["resources"]]
    file, database = dump.directory / entry["file"], f"{dump.directory.name}_{service.name}"

    server.create(database)
    if server.name == "postgres":
        output_of(postgres_binaries() / "pg_restore", "--single-transaction", "--dbname", server.url(database), file)
    else:
        server.query(database, f"source {file}")
    return Contents.query(server, database)
