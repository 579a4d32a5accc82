"""Transfers that each pass through all the banks of examples/frameworks."""
import collections
import functools
import itertools
import json
import re
from dataclasses import dataclass

from chaos.checkers import CHECKERS
from chaos.faults import one_round
from chaos.frameworks import ACCOUNTS, BALANCE_CENTS, FRAMEWORKS, MISSING_ACCOUNT, Service, start_proxy
from chaos.history import Operation
from chaos.nemesis import inject_faults
from chaos.system import System
from conformance.branches import JSON
from conformance.fixture import ERRORS
from servers import request

HOT_ACCOUNTS = 4
# The faults that occur more than once in a round. There are 32 workers to kill.
REPEATS = {"worker_kill": 14, "service_kill": 6, "leader_kill": 4}
# No fault explains these errors. The last one means that a response has lost its branches.
UNEXPECTED_CODES = {error.code for error in ERRORS if error.error_class == "misuse"} | {"VOW-5009"}
# The faults that can make a primary read-only.
READ_ONLY_FAULTS = ("read_only", "double_failover")


@dataclass
class Credit:
    service: Service
    account: int
    amount_cents: int
    opens: bool  # creates the account and reads it back, in a shared branch


@dataclass
class Transfer:
    id: str
    initiator: Service
    account: int
    credits: list
    status: int = None  # stays None without a response
    body: str = ""

    def __str__(self):
        names = ", ".join(credit.service.name for credit in self.credits)
        return f"{self.id} from {self.initiator.name} to {names}, with the response {self.status} {self.body[:300]}"

    @property
    def must_fail(self):
        return any(credit.account == MISSING_ACCOUNT for credit in self.credits)

    @property
    def code(self):
        """The code of the response's problem, or None."""
        found = re.search(r'"code": ?"(VOW-\d+)"', self.body)
        return found and found[1]

    @property
    def outcome(self):
        """The outcome that the customer was told."""
        if self.status == 201:
            return "committed"
        if self.status in (402, 422) or self.code not in (None, "VOW-2008"):
            return "rolled_back"
        return "unknown"

    def send(self, port):
        credits = [{"bank": credit.service.name, "account": credit.account, "amount_cents": credit.amount_cents,
                    "open": credit.opens} for credit in self.credits]
        body = json.dumps({"id": self.id, "account": self.account, "credits": credits}).encode()

        try:
            response, content = request(port, "POST", "/transfers", body, JSON)
            self.status, self.body = response.status, content.decode()
        except OSError as error:  # If the worker has died, the outcome stays unknown.
            assert not isinstance(error, TimeoutError), "the initiator never responded"

    def entries(self):
        """Returns the sorted entries of a committed transfer."""
        debit = (self.initiator.name, self.account, -sum(credit.amount_cents for credit in self.credits))
        return sorted([debit, *((credit.service.name, credit.account, credit.amount_cents) for credit in self.credits)])

    def opened_accounts(self):
        return [{"id": credit.account, "balance_cents": credit.amount_cents} for credit in self.credits if credit.opens]


class Frameworks:
    defaults = {"databases": ["postgres", "mysql"], "faults": one_round(REPEATS)}

    def __init__(self, sandbox, options):
        # A short pause of a service outlasts this session timeout.
        self.system = system = System(sandbox, options, ["--sessions.timeout=3s"])
        self.checkers = (self.transfers, self.total, self.balances, self.reads, self.errors, *CHECKERS)
        self._transfers = []
        self._numbers = itertools.count(1)

        # The services of one framework, on each database.
        self._groups = [[Service(sandbox, framework, server) for server in system.servers.values()]
                        for framework in FRAMEWORKS if framework.sdk in options.sdks]
        system.services.extend(itertools.chain(*self._groups))

        environment = system.cluster.admit_services() | system.service_environment
        for service in system.services:
            service.configure(system.cluster, environment, system.services)
            service.deploy()
        self._proxy = start_proxy(sandbox, system.services)

    def drive(self, system, history, options):
        inject_faults(system, history, options, before_fault=self._prepare_workers)

    def _prepare_workers(self, fault):
        """Makes each worker use its database before that becomes read-only.

        A worker whose first use finds a read-only server rightly reports a misconfiguration, and no response shows which
        worker has failed. If no worker is new, the checker `errors` can reject every such report.
        """
        if fault.name in READ_ONLY_FAULTS:
            for service in self.system.services:
                service.use_database_in_each_worker()
        return True

    def next_operation(self, chooser):
        # With only one framework, a transfer passes through its services on all databases.
        services = [chooser.choice(group) for group in self._groups] if len(self._groups) > 1 else self._groups[0]
        initiator = chooser.choice([service for service in services if service.framework.can_initiate])
        number = next(self._numbers)
        account = chooser.randint(1, HOT_ACCOUNTS if chooser.random() < 0.05 else ACCOUNTS)

        credits = []
        for service in services:
            if service is not initiator:
                opens = chooser.random() < 0.15
                credits.append(Credit(service, ACCOUNTS + number if opens else account, chooser.randint(1, 99), opens))

        # The last bank rejects some transfers, when all the others have done their work.
        if chooser.random() < 0.05:
            credits[-1].account, credits[-1].opens = MISSING_ACCOUNT, False

        transfer = Transfer(f"transfer{number}", initiator, account, credits)
        kind = "create_then_get" if transfer.opened_accounts() else "deposits"
        modes = ["initiator", *("shared" if credit.opens else "xa" for credit in credits)]
        run = functools.partial(self._run, transfer, chooser.choice(initiator.ports))
        return Operation(kind, [initiator, *(credit.service for credit in credits)], modes, run)

    def _run(self, transfer, port):
        self._transfers.append(transfer)
        transfer.send(port)
        return transfer.outcome

    def transfers(self, system, history, options):
        """Checks that each transfer is whole or absent, as its customer was told, and that no entry is repeated."""
        entries = collections.defaultdict(list)
        for service in system.services:
            for transfer_id, account, amount_cents in service.database.entries():
                entries[transfer_id].append((service.name, account, amount_cents))

        for transfer in self._transfers:
            found = sorted(entries[transfer.id])
            outcome = "committed" if found else "rolled_back"
            if found and found != transfer.entries():
                yield f"not atomic: the entries are {found} for {transfer}"
            elif transfer.outcome not in (outcome, "unknown"):
                yield f"the outcome is {outcome} for {transfer}"

    def total(self, system, history, options):
        total_cents = sum(sum(service.database.balances().values()) for service in system.services)
        if gain := total_cents - len(system.services) * ACCOUNTS * BALANCE_CENTS:
            yield f"the sum of all balances has changed by {gain}"

    def balances(self, system, history, options):
        """Checks each account against its entries, because errors could cancel each other in the total."""
        for service in system.services:
            expected = collections.Counter(dict.fromkeys(range(1, ACCOUNTS + 1), BALANCE_CENTS))
            for _, account, amount_cents in service.database.entries():
                expected[account] += amount_cents

            actual = service.database.balances()
            for account in sorted(expected.keys() | actual.keys()):
                if actual.get(account) != expected.get(account):
                    yield f"account {account} of {service.name} has {actual.get(account)}, not {expected.get(account)}"

    def reads(self, system, history, options):
        """Checks that each new account was read back, and that no bank has reported a false 404."""
        for transfer in self._transfers:
            if transfer.status == 201 and json.loads(transfer.body)["opened"] != transfer.opened_accounts():
                yield f"wrong accounts were read back in {transfer}"
            if transfer.status in (402, 422) and not transfer.must_fail:
                yield f"a valid transfer was rejected: {transfer}"

    def errors(self, system, history, options):
        """Checks that every other failure has a code, and that neither it nor its cause blames the application."""
        for transfer in self._transfers:
            if transfer.status in (None, 201, 402, 422):
                continue

            unexpected = UNEXPECTED_CODES.intersection(re.findall(r"VOW-\d+", transfer.body))
            if unexpected or not transfer.code:
                yield f"unexpected failure of {transfer}"

    def statistics(self, history):
        committed = [transfer for transfer in self._transfers if transfer.outcome == "committed"]
        return {"kills": len(history.kills()),
                "accounts_read_back": sum(len(transfer.opened_accounts()) for transfer in committed),
                "proxy_retries": self._proxy.retried_requests(),
                "errors_by_code": collections.Counter(sorted(filter(None, (each.code for each in self._transfers))))}
