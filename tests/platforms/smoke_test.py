"""Usage: smoke_test.py DIRECTORY [EMULATOR...]. Tests a build of `./dev test platforms`.

A node commits a transaction on PostgreSQL, is killed, and must know the outcome after its restart.
"""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "clients"))
from servers import Cluster, Postgres, Sandbox, output_of

DATABASES = ("east", "west")
build, emulator = Path(sys.argv[1]).resolve(), sys.argv[2:]

with Sandbox(f"platform-{build.name}") as sandbox:
    postgres = Postgres(sandbox, durable=True)
    for database in DATABASES:
        postgres.create(database)
        postgres.query(database, "CREATE TABLE account (balance int CHECK (balance >= 0)); INSERT INTO account VALUES (100)")

    cluster = Cluster(sandbox, 1, vow=[*emulator, build / "installed/bin/vow"])
    [node] = cluster.nodes
    xid = output_of("env", f"VOW_ENDPOINTS={node.address('client.listen')}", *emulator, build / "application/transfer",
                    *map(postgres.url, DATABASES)).strip()
    balances = [postgres.query(database, "SELECT balance FROM account") for database in DATABASES]
    assert balances == [["70"], ["130"]], balances
    assert not postgres.prepared_branches()

    node.process.kill()
    node.process.start()
    cluster.wait_until_healthy()
    outcome = node.get(f"/v1/transactions/{xid}/outcome")
    assert outcome["verdict"] == "committed", outcome

    version = postgres.query("postgres", "SHOW server_version")[0]
    print(f"{build.name}: committed {xid} on PostgreSQL {version}, and knew it after a restart")
