"""Starts a durable coordinator for Seata's clients."""
from processes import BUILD, free_port
from servers import Cluster


def start_coordinator(sandbox, name, vow_nodes=1):
    """Starts "vow" or "seata". Returns its processes and the addresses for clients."""
    if name == "vow":
        cluster = Cluster(sandbox, vow_nodes)
        return [node.process for node in cluster.nodes], cluster.addresses("seata.listen")
    port, directory = free_port(), sandbox.directory()
    settings = {"server.address": "127.0.0.1", "server.port": free_port(), "seata.server.service-port": port,
                "seata.store.mode": "file", "seata.store.file.flush-disk-mode": "sync",
                "seata.store.file.dir": directory / "store", "logging.file.path": directory / "logs",
                "logging.level.root": "warn"}
    process = sandbox.spawn("seata-server", [
        "java", "-Xmx2g", *(f"-D{key}={value}" for key, value in settings.items()),
        "-cp", (BUILD / "seata-server/classpath").read_text(), "io.seata.server.ServerApplication"],
        directory=directory)
    process.wait_for_port(port)
    return [process], f"127.0.0.1:{port}"
