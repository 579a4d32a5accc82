"""Processes on copies of the services' databases. They keep running during later faults, and must never do any work."""
from agent import Agent
from conformance.program import Program
from conformance.transfers import Transfer
from processes import wait_until


class Strays:
    def __init__(self, system, environment):
        self._system, self._environment = system, environment
        self._agent = self._service = None
        self._copies = []  # each database with the effects that it was copied with

    def start_agent(self, service):
        """Replaces the stray agent with one on a new copy of this service's database."""
        self._stop(self._agent)
        self._agent = agent = Agent(self._system.sandbox, self._system.cluster, {service.name: self._copy(service).url},
                                    name="stray-agent", environment=self._environment)
        wait_until("the stray agent is rejected", lambda: "VOW-5170" in agent.errors(), interval=0.3)

    def start_service(self, service, peer):
        """Replaces the stray service likewise. Runs transfers through it, none of which may commit."""
        self._stop(self._service)
        self._service = stray = Program(self._system.sandbox, service.sdk, self._system.cluster, self._copy(service),
                                        self._environment | {"BANK_NAME": service.name}, is_proxied=False)

        for programs in ([stray, peer], [peer, stray]) * 3:
            transfer = Transfer(programs, [program.modes[0] for program in programs], account=len(self._copies))
            response = transfer.run(timeout_ms=4000)
            assert response["outcome"] != "committed", f"{transfer.id} has committed in a copy: {response}"

    def stop(self):
        for stray in (self._agent, self._service):
            self._stop(stray)
        self._agent = self._service = None

    def strays(self, system, history, options):
        """Checks that no copy has changed."""
        for copy, effects in self._copies:
            if copy.effects() != effects:
                yield f"a stray process has worked in the copy {copy.name}"

    def _copy(self, service):
        service.database.wait_for_positions(1)
        copy = service.database.copy()
        self._copies.append((copy, copy.effects()))
        service.database.wait_for_positions()
        return copy

    @staticmethod
    def _stop(stray):
        if stray:
            stray.process.kill()
