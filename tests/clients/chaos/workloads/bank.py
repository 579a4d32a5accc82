"""Transfers through one to three services, as `xa` and TCC transactions, sagas and single-database commits."""
import collections
import functools
import itertools

from chaos import retentions
from chaos.agents import Agents
from chaos.checkers import CHECKERS
from chaos.history import Operation
from chaos.lock_time import lock_time, longest_prepared
from chaos.nemesis import inject_faults
from chaos.strays import Strays
from chaos.system import System, describe
from conformance.program import ACCOUNTS, Database, Program
from conformance.sdks import JAVA, PYTHON, STATELESS_SDKS, TYPESCRIPT
from conformance.transfers import Transfer
from servers import VOW

# The branches of a dead process keep their rows locked for a while. With few accounts, that would stop the load.
ALL_ACCOUNTS = 1000
HOT_ACCOUNTS = 4

STATELESS_TIMEOUT_MS = 10_000

# Faults alone cannot fail so many calls between two SDKs without one success.
CONCLUSIVE_CALLS = 30


class Bank:
    defaults = {}
    has_standbys = True
    saga_share = 0.2
    vow = VOW
    drive = staticmethod(inject_faults)

    def __init__(self, sandbox, options):
        # A short pause of a service outlasts this session timeout.
        self.system = system = System(sandbox, options, ["--sessions.timeout=3s"], self.has_standbys, vow=self.vow)
        self._environment = self._admit(system.cluster) | system.service_environment
        self._services = system.services
        self._has_short_retentions = options.short_retentions
        self._transfers = []
        self._failing = set()  # the transfers that the application fails on purpose
        self.checkers = (self.transfers, self.total, self.calls, *CHECKERS)

        placements = self._place(options.sdks, list(system.servers.values()))
        if len(placements) == 1:
            placements *= 2
        if options.agents:
            placements += self._place(self._stateless_sdks(options), system.agent_servers())
        for sdk, server in placements:
            database = Database(server)
            add_accounts(database)
            program = self._program_type(sdk)(sandbox, sdk, system.cluster, database, self._environment, is_proxied=False)
            system.services.append(program)

        if options.agents:
            settings = retentions.AGENT_SETTINGS if options.short_retentions else {}
            system.agents = Agents(system, self._environment, settings)
            system.strays = Strays(system, self._environment)
            self.checkers += (lock_time, system.strays.strays)

    def next_operation(self, chooser):
        services = self._choose_participants(chooser, self._services)
        account = choose_account(chooser)
        fails = chooser.random() < 0.1

        if chooser.random() < self.saga_share and serve_steps(services):
            return self._saga_operation(services, account, fails, chooser)

        transfer = Transfer(services, [chooser.choice(service.modes) for service in services], account)
        send = functools.partial(run_transaction, timeout_ms=choose_timeout_ms(transfer, chooser))
        return Operation(kind_of(transfer.modes), services, transfer.modes, functools.partial(self._run, send, transfer, fails))

    def _saga_operation(self, services, account, fails, chooser):
        transfer = Transfer(services, ["saga"] * len(services), account)
        kind = chooser.choice(("saga", "saga_as_code"))
        send = functools.partial(self._run_saga, is_code=kind == "saga_as_code")
        return Operation(kind, services, transfer.modes, functools.partial(self._run, send, transfer, fails))

    def _admit(self, cluster):
        """Returns the environment with the credentials of the services."""
        return cluster.admit_services()

    def _stateless_sdks(self, options):
        """Returns those that join the agents. The reference participant needs the packages of the Python SDK."""
        return STATELESS_SDKS if PYTHON in options.sdks else [JAVA, TYPESCRIPT]

    def _program_type(self, sdk):
        return Program

    def _place(self, sdks, servers):
        """Returns the SDK and the server of each service."""
        return [(sdk, server) for server in servers for sdk in sdks]

    def _choose_participants(self, chooser, services):
        count = min(chooser.choice((1, 2, 2, 2, 3, 3)), len(services))
        # One order of databases avoids deadlocks, which some SDKs resolve only by a timeout.
        return sorted(chooser.sample(services, count), key=services.index)

    def _run(self, send, transfer, fails):
        self._transfers.append(transfer)
        if fails:
            self._failing.add(transfer)

        send(transfer, fails)
        return transfer.outcome

    def _run_saga(self, transfer, fails, is_code):
        starter = transfer.programs[0]
        saga, saga_input = (starter.name, transfer.steps(fails)) if is_code else (transfer.definition(fails), None)
        # A chosen idempotency key stays for a day, and one that the SDK generates for ten minutes.
        key = "" if self._has_short_retentions else transfer.id

        try:
            transfer.response = starter.post("/start", saga=saga, input=saga_input, key=key)
            if "id" in transfer.response:
                transfer.wait(starter, transfer.response["id"])
            else:
                transfer.outcome = transfer.response["outcome"]
        except OSError as error:  # If the starter has died, the outcome stays unknown.
            assert not isinstance(error, TimeoutError), "the starter never responded"

    def transfers(self, system, history, options):
        """Checks that each transfer is whole or absent, as its caller was told, and that no effect is repeated."""
        effects = {service.name: service.database.effects() for service in system.services}
        for transfer in self._transfers:
            try:
                outcome = transfer.verify(effects)
                assert outcome == "rolled_back" or transfer not in self._failing, f"{transfer.id} committed failed work"
            except AssertionError as error:
                yield f"{error}, through {', '.join(map(describe, transfer.programs))}"

    def total(self, system, history, options):
        if gain := sum(service.database.gain() for service in system.services):
            yield f"the sum of all balances has changed by {gain}"

    def calls(self, system, history, options):
        """Finds two SDKs that cannot call each other. Their transfers would all roll back, which violates nothing else."""
        attempts, commits = collections.Counter(), collections.Counter()
        for operation in history.operations:
            if "saga" not in operation.modes:
                pairs = set(itertools.pairwise(service.sdk.name for service in operation.services))
                attempts.update(pairs)
                commits.update(pairs if operation.outcome == "committed" else ())

        for (caller, callee), count in attempts.items():
            if count >= CONCLUSIVE_CALLS and not commits[caller, callee]:
                yield f"none of the {count} transfers in which {caller} called {callee} has committed"

    def statistics(self, history):
        pauses = [injection.pause for injection in history.failovers()]
        statistics = {"failovers": len(pauses),
                      "failovers_by_kind": collections.Counter(sorted(map(str, history.failovers()))),
                      "longest_pause_seconds": round(max(pauses, default=0), 1)}
        if history.prepared_spans:
            statistics["longest_prepared_s"] = round(longest_prepared(history), 1)
        return statistics


def add_accounts(database):
    empty_accounts = ", ".join(f"({account}, 0, 0)" for account in range(ACCOUNTS, ALL_ACCOUNTS))
    database.query(f"INSERT INTO account VALUES {empty_accounts}")


def serve_steps(services):
    return all(service.sdk.has_callbacks for service in services)


def kind_of(modes):
    return "single_database" if len(modes) == 1 else "+".join(sorted(set(modes)))


def choose_account(chooser, hot_share=0.1):
    return chooser.randrange(HOT_ACCOUNTS if chooser.random() < hot_share else ALL_ACCOUNTS)


def choose_timeout_ms(transfer, chooser):
    """Returns a timeout that is too long to hide a hang, unless only the deadline would release an abandoned branch."""
    databases = [service.database.server.name for service in transfer.programs]
    if ("sqlite", "xa") in zip(databases, transfer.modes):  # It locks the whole file.
        return 4000
    if transfer.programs[0].sdk.is_stateless:  # No session tells the leader that the initiator has died.
        return STATELESS_TIMEOUT_MS
    return chooser.randint(30_000, 60_000)


def run_transaction(transfer, fails, timeout_ms):
    transfer.run(transfer.work() | ({"fail": True} if fails else {}), timeout_ms)
