"""The projects whose tests run, and their pinned releases."""
import collections
import json
import os
import re
import shutil
from pathlib import Path

from processes import BUILD, ROOT
from upstream.harness import DATABASE, Project
from upstream.verdict import Results

DRIVERS = Path(__file__).parent / "drivers"
PYTHON = BUILD / "venv/bin/python"


def replaced(text, old, new):
    assert old in text, f"the release does not contain {old!r}"
    return text.replace(old, new)


class PythonProject(Project):
    """A project whose tests import it from the same source distribution, and the SDK from build/clients/venv."""

    version: str

    @property
    def archive(self):
        return f"{self.name}-{self.version}.tar.gz"

    def download(self, run, directory):
        requirement = f"{self.name}=={self.version}"
        options = ["--no-deps", f"--no-binary={self.name}"]
        run.step("download", [PYTHON, "-m", "pip", "download", *options, requirement], directory)

    def python(self, run, library):
        """Returns the start of a command. It caches the bytecode, which saves many seconds, outside the repository."""
        run.environment["PYTHONPATH"] = os.pathsep.join(map(str, (library, DRIVERS)))
        run.environment["PYTHONPYCACHEPREFIX"] = str(BUILD / "cache/upstream")
        run.environment.pop("PYTHONDONTWRITEBYTECODE", None)
        return [PYTHON]


class Django(PythonProject):
    name, version = "django", "5.2.20"
    sha256 = "37a2895b4039ad388ffc8fb62603aba497b0c2fe884eb40ead3e8ad7a3ccad57"
    min_tests, min_commits = 2800, 2200
    selection = (
        "aggregation", "annotations", "async", "backends", "basic", "bulk_create", "constraints", "custom_pk", "db_utils",
        "defer", "delete", "delete_regress", "expressions", "fixtures", "force_insert_update", "get_or_create", "lookup",
        "many_to_many", "many_to_one", "model_fields", "model_inheritance", "multiple_database", "one_to_one",
        "prefetch_related", "queries", "raw_query", "select_for_update", "select_related", "signals", "transaction_hooks",
        "transactions", "update", "update_only_fields")

    def prepare(self, run, selection):
        return [*self.python(run, run.source), "tests/runtests.py", "--settings=django_settings", "--parallel=1",
                "--noinput", *selection]


class Sqlalchemy(PythonProject):
    name, version = "sqlalchemy", "2.1.11"
    sha256 = "79243305a8c49248c7b133913920b325192efb249f4cda80b5402c0bcb817a51"
    min_tests, min_commits = 3200, 3100
    selection = (
        "test/dialect/postgresql/test_dialect.py", "test/dialect/postgresql/test_query.py", "test/dialect/test_suite.py",
        "test/engine/test_transaction.py", "test/orm/test_bind.py", "test/orm/test_lockmode.py", "test/orm/test_session.py",
        "test/orm/test_transaction.py", "test/orm/test_versioning.py", "test/sql/test_resultset.py",
        # These drop their table through a second engine, which does not see it in a transaction. It would break others.
        "-k", "not (ServerSideCursorsTest and test_roundtrip)")

    def prepare(self, run, selection):
        run.postgres.query(DATABASE, "CREATE SCHEMA test_schema; CREATE SCHEMA test_schema_2; CREATE SCHEMA vow")
        url = run.postgres.url(DATABASE).replace("postgresql:", "postgresql+psycopg:").replace("@", ":unused@")
        return [*self.python(run, run.source / "lib"), "-m", "pytest", "-p", "sqlalchemy_plugin", "-p", "no:cacheprovider",
                "-p", "no:vow.testing.pytest_plugin", "--maxfail=0", "--durations=10", f"--dburi={url}", *selection]


class Gorm(Project):
    """GORM 1. The tests of GORM 2 are a module of their own, which has no releases."""

    name, module, archive = "gorm", "github.com/jinzhu/gorm@v1.9.16", "v1.9.16.zip"
    sha256 = "184c07d8b52d5e3aeef4468a79d94d6ca3a5a70c642e62217d1f58896c058c2c"
    min_tests, min_commits = 195, 145
    selection = ("-run=.",)

    def download(self, run, directory):
        output = run.step("download", ["go", "mod", "download", "-json", self.module], directory)
        shutil.copy(re.search(r'"Zip": "(.*)"', output)[1], directory)

    def root_of(self, unpacked):
        return unpacked / self.module

    def prepare(self, run, selection):
        run.directory = shutil.copytree(DRIVERS / "gorm", run.sandbox.directory() / "gorm")
        for path in run.source.glob("*_test.go"):
            text = path.read_text()
            if "package gorm_test" in text:  # The others test GORM's internals, without a database.
                (run.directory / path.name).write_text(self._adapted(path.name, text))

        run.step("build", ["go", "mod", "edit", f"-replace=vow.invalid/vow={ROOT}/participant-sdk/go"], run.directory)
        run.environment |= {"GORM_DIALECT": "postgres", "GORM_DSN": "sslmode=disable"}
        return ["go", "test", "-mod=mod", "-vet=off", "-json", "-count=1", *selection]

    def _adapted(self, name, text):
        """Makes a file call the functions of vow_test.go."""
        if name == "main_test.go":
            text = replaced(text, 'gorm.Open("postgres", dbDSN)', 'open("postgres", dbDSN)')
            text = re.sub(r'\t_ "github.com/jinzhu/gorm/dialects/\w+"\n', "", text)  # the drivers of other databases

        # Many tests first drop a table that does not exist, and ignore the error, which would fail their transaction.
        text = text.replace(".DropTable(", ".DropTableIfExists(")

        wrapper = r"func \1(t *testing.T) { runTest(t, upstream\1) }; func upstream\1("
        return re.sub(r"^func (Test\w+)\(", wrapper, text, flags=re.MULTILINE)

    def read_results(self, run):
        """Reads the events of `go test`, because a test cannot read its own errors."""
        results, output = Results(set(), {}), collections.defaultdict(str)
        for line in run.log.read_text().splitlines():
            event = json.loads(line) if line.startswith("{") else {}
            if test := event.get("Test"):
                output[test] += event.get("Output", "")
                if event["Action"] == "pass":
                    results.passed.add(test)
                elif event["Action"] == "fail":
                    results.failed[test] = output[test]
        return results


class Pgjdbc(Project):
    """The classes of PostgreSQL's JDBC driver that test connections, statements and results through java.sql."""

    name, version = "pgjdbc", "42.7.7"  # as in drivers/pgjdbc/pom.xml
    archive = f"postgresql-{version}-jdbc-src.tar.gz"
    sha256 = "216e8ff44559bf1094f671c43d71f65863bff381fa8e0ec6934da5d59f5a112e"
    needs_agent = True
    min_tests, min_commits = 245, 600
    selection = (
        "jdbc2.CallableStmtTest", "jdbc2.ConnectionTest", "jdbc2.DateTest", "jdbc2.EnumTest", "jdbc2.MiscTest",
        "jdbc2.OuterJoinSyntaxTest", "jdbc2.PreparedStatementTest", "jdbc2.ResultSetTest", "jdbc2.StatementTest",
        "jdbc2.UpdateableResultTest", "jdbc2.UpsertTest", "jdbc3.GeneratedKeysTest", "jdbc3.ParameterMetaDataTest",
        "jdbc3.TypesTest", "jdbc4.JsonbTest", "jdbc4.UUIDTest", "jdbc4.WrapperTest", "jdbc4.jdbc41.CloseOnCompletionTest")

    def _maven(self, run, goal, *arguments):
        plugin = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1"
        run.step("maven", ["mvn", "--batch-mode", f"{plugin}:{goal}", *arguments], DRIVERS / "pgjdbc")

    def download(self, run, directory):
        self._maven(run, "copy", f"-Dartifact=org.postgresql:postgresql:{self.version}:tar.gz:jdbc-src",
                    f"-DoutputDirectory={directory}")

    def prepare(self, run, selection):
        classes = run.sandbox.directory()
        self._maven(run, "build-classpath", f"-Dmdep.outputFile={classes}/libraries")
        # The SDK comes last, because its directory has another release of the driver.
        sdk = ROOT / "build/java/vow-conformance/dependency/*"
        class_path = os.pathsep.join(map(str, (classes, (classes / "libraries").read_text(), sdk)))

        tests = run.source / "src/test/java"
        sources = [DRIVERS / "pgjdbc/Upstream.java"]
        for name in ("TestUtil", *selection):
            sources.append(classes / f"{name.rpartition('.')[2]}.java")
            text = (tests / "org/postgresql/test" / f"{name.replace('.', '/')}.java").read_text()
            sources[-1].write_text(self._adapted(name, text))
        run.step("build", ["javac", "-J-XX:TieredStopAtLevel=1", "-encoding", "UTF-8", "-nowarn", "-proc:none",
                           "-d", classes, "-cp", class_path, "-sourcepath", tests, *sources], classes)

        user = run.postgres.superuser
        settings = {"build.properties.relative.path": ".", "test.url.PGHOST": "127.0.0.1", "test.url.PGDBNAME": DATABASE,
                    "test.url.PGPORT": run.postgres.port, "user": user, "privilegedUser": user, "user.timezone": "UTC"}
        properties = [f"-D{key}={value}" for key, value in settings.items()]
        return ["java", "-XX:TieredStopAtLevel=1", "-cp", class_path, *properties, "upstream.Upstream", *selection]

    def _adapted(self, name, text):
        if name == "TestUtil":
            text = replaced(text, "DriverManager.getConnection(getURL(propsWithDefaults),",
                            "upstream.Upstream.open(getURL(propsWithDefaults),")
            # The fixtures first drop their tables, and add IF EXISTS only in autocommit mode.
            text = replaced(text, "if (con.getAutoCommit())", "if (true)")
            text = replaced(text, "con instanceof PgConnection", "true")

        # PostgreSQL cannot prepare a transaction that has used a temporary table.
        text = text.replace("TestUtil.createTempTable(", "TestUtil.createTable(")

        # Vow's connections and statements are proxies, like those of any pool, so the driver's classes need unwrap().
        cast = r"\(((?:org\.postgresql\.)?(?:P[Gg]|Base)(?:Connection|Statement))\) (\w+)(?=[);])"
        return re.sub(cast, r"upstream.Upstream.unwrap(\2, \1.class)", text)


class NodeProject(Project):
    """A package whose tests run with Mocha, through the file of its name in drivers/node."""

    package: str
    needs_agent = True

    def download(self, run, directory):
        run.step("download", ["npm", "pack", self.package], directory)

    def prepare(self, run, selection):
        run.directory = shutil.copytree(DRIVERS / "node", run.sandbox.directory() / "node")
        shutil.copytree(run.source, run.directory / "upstream")
        run.step("install", ["npm", "ci", "--prefer-offline"], run.directory)
        run.environment["UPSTREAM_SDK"] = ROOT / "participant-sdk/typescript"
        return ["node", "run.js", self.name, *selection]


class PgPool(NodeProject):
    """The tests of the last release of pg-pool that has them, against the release that the SDK supports."""

    name, package, archive = "pg_pool", "pg-pool@3.8.0", "pg-pool-3.8.0.tgz"
    sha256 = "bca144d3c1a22492425dbc9b5d683f6a88378d7efd329bac79fec7019b087f78"
    min_tests = 60
    selection = tuple(f"upstream/test/{name}.js" for name in (
        "connection-strings", "connection-timeout", "ending", "error-handling", "events", "index", "logging", "max-uses",
        "releasing-clients", "sizing", "submittable", "verify"))


class Feathers(NodeProject):
    name, package, archive = "feathers", "@feathersjs/adapter-tests@5.0.50", "feathersjs-adapter-tests-5.0.50.tgz"
    sha256 = "bf3d72d10a103aa27e37815b91dfc4c1d292fcf08e0288c714ad70c65ebb9d81"
    min_tests, min_commits = 155, 130
    selection = ()


PROJECTS = {project.name: project() for project in (Django, Sqlalchemy, Gorm, Pgjdbc, PgPool, Feathers)}
