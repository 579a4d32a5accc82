"""Runs the JUnit tests of participant-sdk/java against private database servers."""
import os
import subprocess
import unittest

from processes import ROOT
from servers import SERVICE, VOW, Mysql, Postgres, Sandbox

QUICK = "VOW_QUICK" in os.environ
nightly = unittest.skipIf(QUICK, "nightly")


class JavaSdk(unittest.TestCase):
    def maven(self, *arguments, environment=()):
        command = ["mvn", "--batch-mode", "--quiet", "--file", ROOT / "participant-sdk/java/pom.xml", *arguments]
        variables = os.environ | {"MAVEN_OPTS": "-XX:TieredStopAtLevel=1", "VOW_BINARY": str(VOW)} | dict(environment)
        result = subprocess.run(command, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                timeout=1800, check=False)
        if result.returncode != 0:
            self.fail(f"mvn {' '.join(arguments)} failed:\n{result.stdout[-20_000:]}")

    def run_tests(self, server_type, *arguments, module="tests"):
        sandbox = self.enterContext(Sandbox(self._testMethodName))
        server, environment = server_type(sandbox, durable=True), {}
        for database in ("orders", "stock"):
            server.create(database)
            server.query(database, "CREATE TABLE item (name varchar(40) PRIMARY KEY, quantity int NOT NULL)")
            if server_type is Postgres:
                server.query(database, f"GRANT TRIGGER ON item TO {SERVICE}")
            else:  # for the schema of Spring Batch
                server.query(database, f"GRANT REFERENCES ON {database}.* TO '{SERVICE}'")
            environment[f"{database.upper()}_DATABASE"] = server.url(database, SERVICE)

        # The phase `test` leaves the archives alone, which the conformance program may be reading.
        self.maven("-P", "development", "--projects", module, "--also-make", *arguments, "test", environment=environment)

    def test_spring_boot_3_on_postgres(self):
        self.run_tests(Postgres, *([] if QUICK else ["-Dtransactions=10000"]))

    @nightly
    def test_spring_boot_3_on_mysql(self):
        self.run_tests(Mysql, "-Dtransactions=10000")

    @nightly
    def test_spring_boot_4_on_postgres(self):
        self.run_tests(Postgres, "-P", "spring-boot-4")

    def test_spring_boot_4_on_mysql(self):
        self.run_tests(Mysql, "-P", "spring-boot-4")

    @nightly
    def test_stacks_with_spring_boot_3_on_postgres(self):
        self.run_tests(Postgres, module="stacks")

    @nightly
    def test_stacks_with_spring_boot_3_on_mysql(self):
        self.run_tests(Mysql, module="stacks")

    @nightly
    def test_stacks_with_spring_boot_4_on_mysql(self):
        self.run_tests(Mysql, "-P", "spring-boot-4", module="stacks")

    @nightly
    def test_javadoc(self):
        self.maven("compile", "javadoc:javadoc")
