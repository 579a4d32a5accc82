"""The SDKs under test. tools/dev/clients.sh builds their programs."""
import os
from dataclasses import dataclass, replace

from processes import BUILD, ROOT

DATABASES = ("postgres", "mysql", "mariadb", "sqlite")


@dataclass(frozen=True)
class Sdk:
    name: str
    command: tuple
    listener: str = "http.listen"  # the port of a node that the SDK uses
    xa_databases: tuple = ("postgres", "mysql")
    is_stateless: bool = False  # an agent finishes its `xa` branches
    has_callbacks: bool = True  # it has TCC, served steps, sagas as code and named locks
    quick_databases: tuple = ("postgres", "mysql")  # the quick run repeats a scenario only on these
    is_ambient: bool = True  # the transaction travels in a context, and not in an argument of its own
    control_option: str = ""  # the option that BANK_CONTROL_DATABASE sets

    @property
    def xa_servers(self):
        """The databases on which the SDK's branches have markers."""
        return [database for database in self.xa_databases if database != "sqlite"]

    def modes(self, database):
        if not self.has_callbacks:
            return ("xa",)
        return ("xa", "tcc") if database in self.xa_databases else ("tcc",)


CPP_BANK = os.environ.get("VOW_CPP_BANK", ROOT / "build/dev/tests/clients/conformance/conformance_bank")

PYTHON_BANK = (BUILD / "venv/bin/python", ROOT / "participant-sdk/python/conformance/main.py")

CPP = Sdk("Cpp", (CPP_BANK,), "client.listen", DATABASES, quick_databases=("postgres", "mariadb"), is_ambient=False,
          control_option="phase_two_connect")
PYTHON = Sdk("Python", PYTHON_BANK, control_option="phase_two_connect")
GO = Sdk("Go", (BUILD / "conformance-go",), control_option="PhaseTwoDSN")
SDKS = (CPP, PYTHON, GO)

# The Python program with an enlisted SQLAlchemy engine. The arguments are the drivers for PostgreSQL and for MySQL.
ADAPTERS = (
    Sdk("Psycopg2Python", (*PYTHON_BANK, "psycopg2", "mysqldb")),
    Sdk("AsyncpgPython", (*PYTHON_BANK, "asyncpg", "aiomysql")),
)

# These flags shorten a start, which the tests repeat many times.
JVM_FLAGS = ("-Xms256m", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:+UnlockDiagnosticVMOptions",
             "-XX:-BytecodeVerificationRemote")
JAVA_BANK = os.environ.get("VOW_JAVA_BANK", ROOT / "build/java/vow-conformance")
JAVA = Sdk("Java", ("java", *JVM_FLAGS, "-cp", f"{JAVA_BANK}/*:{JAVA_BANK}/dependency/*", "vow.conformance.Bank"),
           is_stateless=True, quick_databases=("postgres",))

TYPESCRIPT_BANK = os.environ.get("VOW_TYPESCRIPT_BANK", ROOT / "participant-sdk/typescript/build/conformance/bank.js")
TYPESCRIPT = Sdk("Typescript", ("node", "--enable-source-maps", TYPESCRIPT_BANK), is_stateless=True)

# These run only the scenarios in stateless/.
STATELESS_SDKS = (
    Sdk("StatelessPython", (BUILD / "venv/bin/python", "-B", ROOT / "tests/clients/conformance/stateless/bank.py"),
        is_stateless=True, has_callbacks=False, is_ambient=False),
    JAVA,
    TYPESCRIPT,
)

RELEASED_SDKS = (*SDKS, JAVA, TYPESCRIPT)

# tools/dev/previous_release.sh builds these.
PREVIOUS = ROOT / "build/previous"
PREVIOUS_JAVA_BANK = PREVIOUS / "build/java/vow-conformance"
PREVIOUS_COMMANDS = {
    CPP: (os.environ.get("VOW_PREVIOUS_CPP_BANK", PREVIOUS / "build/dev/tests/clients/conformance/conformance_bank"),),
    PYTHON: ("env", f"PYTHONPATH={PREVIOUS}/participant-sdk/python/src", BUILD / "venv/bin/python",
             PREVIOUS / "participant-sdk/python/conformance/main.py"),
    GO: (PREVIOUS / "build/clients/conformance-go",),
    JAVA: ("java", *JVM_FLAGS, "-cp", f"{PREVIOUS_JAVA_BANK}/*:{PREVIOUS_JAVA_BANK}/dependency/*", "vow.conformance.Bank"),
    TYPESCRIPT: ("node", "--enable-source-maps", PREVIOUS / "participant-sdk/typescript/build/conformance/bank.js"),
}


def previous(sdk):
    return replace(sdk, command=PREVIOUS_COMMANDS[sdk], has_callbacks=not sdk.is_stateless)


PREVIOUS_SDKS = {sdk: previous(sdk) for sdk in SDKS}
