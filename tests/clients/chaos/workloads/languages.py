"""Transfers through Seata's Java client and the five SDKs, from each of them as the initiator."""
import collections
import functools
import random
from concurrent.futures import ThreadPoolExecutor

from chaos.faults import one_round
from chaos.haproxy import Haproxy, servers_at
from chaos.history import Operation
from chaos.lock_time import lock_time
from chaos.serverless import SERVERLESS, ServerlessProgram
from chaos.system import describe
from chaos.workloads.bank import Bank, add_accounts, choose_account
from conformance.program import Program
from conformance.sdks import JAVA, TYPESCRIPT, previous
from conformance.transfers import Transfer
from mixed.java import SEATA, TIMEOUT_MS, JavaDatabase, JavaProgram
from processes import free_port

# There are twelve services to kill, but only one leader.
REPEATS = {"service_kill": 8, "service_pause": 2, "leader_kill": 2}
# These failovers need the adapters of Vow's SDKs, which the Java bank lacks. ../README.md has the reasons.
BEYOND_SEATA = ("read_only", "renamed", "cancelled_waits", "killed_waits", "crashed_waits")
# Without it, a JDBC driver waits forever for a primary that is frozen or silent. The drivers differ in their units.
SOCKET_TIMEOUTS = {"postgres": "&socketTimeout=5", "mysql": "&socketTimeout=5000"}
# A request on a lost connection blocks its thread until it times out. Short timeouts leave time for more faults.
CLIENT_SETTINGS = {"transport.rpcTmRequestTimeout": 3000, "transport.rpcRmRequestTimeout": 3000}

# PostgreSQL runs a deferred trigger in the prepare, which usually follows the service's response.
TROUBLED_PREPARES = """
CREATE FUNCTION trouble() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF random() < 0.01 THEN RAISE check_violation; END IF;
    IF random() < 0.01 THEN RAISE serialization_failure; END IF;
    IF random() < 0.02 THEN PERFORM pg_sleep(random()); END IF;
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER trouble AFTER INSERT ON entry INITIALLY DEFERRED
    FOR EACH ROW WHEN (NEW.effect = 'update') EXECUTE FUNCTION trouble()"""

SAGA_SHARE, LOCKED_SHARE = 0.15, 0.15
LOCKS = 8

INSTANCES = 3  # of each service with an SDK, if the calls are shared
ROUND_ROBIN = """\
listen {name}
    mode http
    bind 127.0.0.1:{port}
    timeout server 60s
{servers}
"""


class DatabaseWithTimeout(JavaDatabase):
    @property
    def jdbc_url(self):
        return super().jdbc_url + SOCKET_TIMEOUTS[self.server.name]


class Languages(Bank):
    defaults = {"databases": ["postgres", "mysql"], "agents": True, "faults": one_round(REPEATS, without=BEYOND_SEATA)}

    def __init__(self, sandbox, options):
        self._shares = options.shared
        self._mixes_releases = options.previous
        super().__init__(sandbox, options)
        for service in self.system.services_on(self.system.servers.get("postgres")):
            service.database.query(TROUBLED_PREPARES)
        if self._shares:
            self._add_instances(sandbox)

        # Only the timeout ends a registered transaction whose initiator has died, so the agents' limit does not hold.
        self.checkers = (*(checker for checker in self.checkers if checker is not lock_time), self.undo_records, row_locks, named_locks)
        self._java_services = start_java_services(self.system, DatabaseWithTimeout)
        self._services.extend(self._java_services)

        for pair in self.system.servers.values():
            pair.double_failovers = [kind for kind in pair.double_failovers if kind not in BEYOND_SEATA]

    def next_operation(self, chooser):
        account = choose_account(chooser)
        services = self._choose_services(chooser, account)
        with_sdk = [service for service in services if service.sdk is not SEATA]
        if self._shares and len(with_sdk) > 1 and chooser.random() < 0.7:
            return self._shared_operation(with_sdk, account, chooser)

        with_callbacks = [service for service in with_sdk if service.sdk.has_callbacks]
        if len(with_callbacks) > 1 and (draw := chooser.random()) < SAGA_SHARE + LOCKED_SHARE:
            operation = self._saga_operation if draw < SAGA_SHARE else self._locked_operation
            return operation(with_callbacks, account, chooser.random() < 0.1, chooser)

        transfer = Transfer(services, [choose_mode(service, account, chooser) for service in services], account)

        # Native transactions compete for the same rows.
        is_registered = any(service.sdk is SEATA for service in services) or chooser.random() < 0.5
        kind = f"{services[0].sdk.name.lower()}_initiates" if is_registered else "native"

        send = functools.partial(run_transaction, is_registered=is_registered, culprit=chooser.randrange(len(services)))
        fails = chooser.random() < 0.1
        return Operation(kind, services, transfer.modes, functools.partial(self._run, send, transfer, fails))

    def _locked_operation(self, services, account, fails, chooser):
        """The fence is a part of the initiator's `xa` branch."""
        transfer = Transfer(services, ["xa", *(chooser.choice(service.modes) for service in services[1:])], account)
        send = functools.partial(run_under_lock, name=f"accounts-{account % LOCKS}")
        return Operation("locked", services, transfer.modes, functools.partial(self._run, send, transfer, fails))

    def _shared_operation(self, services, account, chooser):
        transfer = Transfer(services, ["xa"] * len(services), account)
        send = functools.partial(run_shared_calls, account=account, culprit=chooser.randrange(len(services)))
        return Operation("shared", services, transfer.modes, functools.partial(self._run, send, transfer, chooser.random() < 0.1))

    def _add_instances(self, sandbox):
        """Makes all calls pass through a proxy. The faults strike the first instance, which is also the initiator."""
        sections = []
        for service in self._services:
            others = [Program(sandbox, service.sdk, self.system.cluster, service.database, self._environment, is_proxied=False)
                      for _ in range(INSTANCES - 1)]
            self.system.further_processes[service] = others

            port = free_port()
            servers = servers_at(instance.port for instance in (service, *others))
            sections.append(ROUND_ROBIN.format(name=service.name, port=port, servers=servers))
            service.url = f"http://127.0.0.1:{port}/serve"

        Haproxy(sandbox, sections, port)

    def _stateless_sdks(self, options):
        return [JAVA, TYPESCRIPT]

    def _place(self, sdks, servers):
        """With --previous, each SDK has the previous release on one of the two servers."""
        def choose(sdk, server):
            is_previous = self._mixes_releases and (sdks.index(sdk) + servers.index(server)) % 2 == 1
            if is_previous:
                return previous(sdk)

            # A frozen process cannot keep a shared branch.
            is_frozen = sdk is TYPESCRIPT and server is servers[-1] and not self._shares
            return SERVERLESS if is_frozen else sdk

        return [(choose(sdk, server), server) for sdk, server in super()._place(sdks, servers)]

    def _program_type(self, sdk):
        return ServerlessProgram if sdk is SERVERLESS else super()._program_type(sdk)

    def _choose_services(self, chooser, account):
        """Returns one service of each client, or any two, in the order of the calls."""
        if chooser.random() < 0.7:
            shuffled = chooser.sample(self._services, len(self._services))
            services = {service.sdk.name: service for service in shuffled}.values()
        else:
            services = chooser.sample(self._services, 2)

        return in_lock_order(services, self._services, account)

    def undo_records(self, system, history, options):
        """Tolerates those of committed transfers, because Seata's client confirms a commit before it deletes them."""
        effects = {service.name: service.database.effects() for service in system.services}
        transfers = {transfer.id: transfer for transfer in self._transfers}
        for service in self._java_services:
            for transfer_id in service.database.undo_records():
                if not transfers[transfer_id].is_committed(effects):
                    yield f"{describe(service)} has an undo record of {transfer_id}, which has not committed"

    def statistics(self, history):
        committed = [operation for operation in history.operations if operation.outcome == "committed"]
        return super().statistics(history) | {
            "committed_by_kind": collections.Counter(sorted(operation.kind for operation in committed)),
            "committed_in_five_languages": sum(len(operation.services) > 2 for operation in committed),
            "committed_by_callee": collections.Counter(sorted(
                service.sdk.name.lower() for operation in committed for service in operation.services[1:])),
            "committed_by_sdk_and_feature": collections.Counter(sorted(
                feature for operation in committed for feature in features_of(operation))),
            "freezes": sum(service.freezes for service in self._services if isinstance(service, ServerlessProgram)),
            "kills_by_target": collections.Counter(sorted(injection.target for injection in history.kills()))}


def start_java_services(system, database_type=JavaDatabase):
    """Returns one Java bank for each server."""
    def start(server):
        database = database_type(server)
        add_accounts(database)
        return JavaProgram(system.sandbox, system.cluster, database, CLIENT_SETTINGS)

    with ThreadPoolExecutor() as pool:
        return list(pool.map(start, system.servers.values()))


def in_lock_order(participants, services, account):
    # Only transfers of the same account conflict, so one order for each account avoids deadlocks.
    order = random.Random(account).sample(services, len(services))
    return sorted(participants, key=order.index)


def row_locks(system, history, options):
    for xid in sorted(system.cluster.row_lock_holders()):
        yield f"{xid} still holds global row locks"


def named_locks(system, history, options):
    for lock in system.cluster.get("/v1/locks")["locks"]:
        yield f"the named lock {lock['name']} is still held"


def features_of(operation):
    """Yields the SDK and the feature of each service in a transfer. Only the first has the lock, or the saga's function."""
    if operation.kind in ("locked", "saga_as_code"):
        yield f"{operation.services[0].sdk.name.lower()} {operation.kind}"
    yield from (f"{service.sdk.name.lower()} {mode}" for service, mode in zip(operation.services, operation.modes))


def choose_mode(service, account, chooser):
    if service.sdk is not SEATA:
        return chooser.choice(service.modes)

    # A TCC action ignores global row locks, so its write to an account would block the rollback of an AT branch.
    return "tcc" if account % 4 == 0 else "at"


def run_transaction(transfer, fails, is_registered, culprit):
    work = transfer.work()
    if fails:
        add_failure(work, transfer.programs, culprit)
    transfer.run(work, TIMEOUT_MS, registered=is_registered)


def run_under_lock(transfer, fails, name):
    work = transfer.work() | ({"fail": True} if fails else {})
    transfer.run({"locked": {"name": name, "fence": True, "work": work}}, TIMEOUT_MS)


def run_shared_calls(transfer, fails, account, culprit):
    """Precedes each call with one that reserves its account. The second waits for that lock unless it has the same branch."""
    work = caller = transfer.work()
    if fails:
        add_failure(work, transfer.programs, culprit)

    while call := caller.get("call"):
        reserve, release = (f"UPDATE account SET reserved = reserved {sign} 1 WHERE id = {account}" for sign in "+-")
        caller |= {"call": call | {"work": {"xa": [reserve]}}, "then": {"call": call}}
        caller = call["work"]
        caller["xa"].append(release)

    transfer.run(work, TIMEOUT_MS, calls="shared")


def add_failure(work, programs, position):
    """Makes one program fail after its work and its call. A called Java service rolls back and responds normally."""
    for _ in range(position):
        work = work["call"]["work"]

    is_java_callee = position > 0 and programs[position].sdk is SEATA
    work["rollback" if is_java_callee else "fail"] = True
