"""Runs the tests of one project in one mode, on servers of their own."""
import hashlib
import re
import shutil

from agent import Agent
from conformance.program import inherited_environment
from processes import BUILD, wait_until
from servers import Cluster, Postgres, Sandbox
from upstream.verdict import Results

WITHOUT_VOW, ENLISTED, IN_TRANSACTION = MODES = ("without_vow", "enlisted", "in_transaction")
DATABASE = "upstream"
# The SDKs that need an agent commit a transaction on one database without the coordinator. Their drivers therefore add a
# write to this one, and the node then counts a commit exactly if the test's own database has joined.
WITNESS = "witness"
TIMEOUT = 1800


class Project:
    """A pinned release of another project, and the way to run its tests."""

    name: str
    archive: str  # the file that `download` creates
    sha256: str
    needs_agent = False
    selection: tuple[str, ...]  # the arguments that select the tests
    min_tests: int  # that pass, or fail as listed
    min_commits: int  # with each test in a transaction

    def download(self, run, directory):
        """Downloads the archive with the registry's own client."""
        raise NotImplementedError

    def root_of(self, unpacked):
        (root,) = unpacked.iterdir()
        return root

    def prepare(self, run, selection):
        """Builds the tests and prepares their database. Returns the command that runs them in `run.directory`."""
        raise NotImplementedError

    def read_results(self, run):
        return Results.read(run.environment["UPSTREAM_RESULTS"])


class Run:
    """One finished run, with its `results` and the number of its `commits`. The logs remain in PROJECT-MODE."""

    def __init__(self, project, mode, selection=()):
        with Sandbox(f"{project.name}-{mode}") as self.sandbox:
            self.environment = inherited_environment() | {
                "UPSTREAM_MODE": mode, "UPSTREAM_RESULTS": self.sandbox.logs / "results.jsonl"}
            self.environment["UPSTREAM_RESULTS"].touch()
            self.source = self.directory = self._unpack(project)
            self._start_servers(project)

            # Ignore the exit status, which only says that some test has failed. After a crash, tests are missing.
            command = project.prepare(self, selection or project.selection)
            self.log = self._execute("tests", command, self.directory).log
            self.results = project.read_results(self)

            wait_until("no branch remains prepared", lambda: not self.postgres.prepared_branches())
            metrics = self.cluster.leader().metrics()
            self.commits = int(re.search(r'^vow_transactions_total{outcome="committed"} (\d+)', metrics, re.MULTILINE)[1])

    def step(self, name, command, directory):
        """Runs a command that must succeed, and returns its output."""
        process = self._execute(name, command, directory)
        assert process.wait() == 0, f"{command[0]} failed; see {process.log}"
        return process.log.read_text()

    def _execute(self, name, command, directory):
        process = self.sandbox.spawn(name, command, directory=directory, environment=self.environment)
        wait_until(f"{command[0]} has ended; see {process.log}", lambda: not process.is_running(), TIMEOUT, interval=0.2)
        return process

    def _unpack(self, project):
        """Returns the directory of the project's release, which is downloaded only once."""
        directory = BUILD / "upstream" / project.name
        source = directory / project.sha256[:12]
        if source.exists():
            return source

        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        project.download(self, directory)
        archive = directory / project.archive
        digest = hashlib.sha256(archive.read_bytes()).hexdigest()
        assert digest == project.sha256, f"{archive} has the SHA-256 {digest}, instead of {project.sha256}"

        # Rename it last, so that an interrupted run leaves no incomplete directory under the final name.
        shutil.unpack_archive(archive, directory / "unpacked")
        project.root_of(directory / "unpacked").rename(source)
        return source

    def _start_servers(self, project):
        self.cluster = Cluster(self.sandbox, size=1)
        self.postgres = Postgres(self.sandbox, durable=project.needs_agent)  # An agent rejects a server without fsync.
        self.postgres.create(DATABASE)
        self.environment |= {"VOW_ENDPOINTS": self.cluster.addresses("http.listen"), "PGHOST": "127.0.0.1",
                             "PGPORT": str(self.postgres.port), "PGUSER": self.postgres.superuser, "PGDATABASE": DATABASE}

        if project.needs_agent:
            self.postgres.create(WITNESS)
            self.postgres.query(WITNESS, "CREATE TABLE witness ()")
            urls = {name: self.postgres.url(name) for name in (DATABASE, WITNESS)}
            Agent(self.sandbox, self.cluster, urls).wait_until_serving()
