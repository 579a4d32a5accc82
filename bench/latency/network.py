"""A proxy that delays the traffic between the processes of a benchmark."""
import functools
import subprocess
from concurrent.futures import ThreadPoolExecutor

from processes import ROOT


def start_network(sandbox, round_trip_us):
    """Returns the function that maps the port of a server to that of its proxy."""
    command = [ROOT / "build/release/bench/vow_bench_delay", str(round_trip_us)]
    process = sandbox.enter_context(subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    # Programs start in parallel, and each response must reach the thread that has asked.
    speaker = sandbox.enter_context(ThreadPoolExecutor(1))

    @functools.cache
    def add_proxy(port):
        print(port, file=process.stdin, flush=True)
        return int(process.stdout.readline())

    return lambda port: speaker.submit(add_proxy, port).result()
