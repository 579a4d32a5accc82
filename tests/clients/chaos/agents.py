"""Two agents, each of which serves the resources of all services on PostgreSQL and MySQL."""
from agent import Agent

NAMES = ("agent-0", "agent-1")


class Agents:
    def __init__(self, system, environment, settings):
        self._system, self._environment = system, environment
        self._settings = settings  # of each database
        self.by_name = {}
        for name in NAMES:
            self._deploy(name)

    def redeploy(self):
        """Restarts each agent with the databases' current URLs."""
        for name in NAMES:
            self.by_name[name].process.kill()
            self._deploy(name)

    def _deploy(self, name):
        system = self._system
        databases = {service.name: self._settings | {"url": service.database.url}
                     for server in system.agent_servers() for service in system.services_on(server)}
        self.by_name[name] = Agent(system.sandbox, system.cluster, databases, name=name, environment=self._environment)
        self.by_name[name].wait_until_serving()
