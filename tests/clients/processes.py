"""Child processes, ports and waiting, for the client suites of every language."""
import contextlib
import importlib
import os
import signal
import socket
import subprocess
import sys
import sysconfig
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build/clients"

# Owns the servers that the classes of a suite share. run.py closes it after each suite.
suite_scope = contextlib.ExitStack()

_reserved_ports = []
# A child gets its parent-death signal when the starting thread ends, so this long-lived thread starts all children.
_launcher = ThreadPoolExecutor(1)


def import_from_venv(name):
    """Imports a module that ./dev has installed in build/clients/venv. Runs that do not need it work without it."""
    packages = sysconfig.get_path("platlib", "venv", {"platbase": BUILD / "venv"})
    if packages not in sys.path:
        sys.path.append(packages)
    return importlib.import_module(name)


def free_port():
    """Reserves a loopback port until this process exits. A server with SO_REUSEADDR can still listen on it."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    _reserved_ports.append(holder)
    return holder.getsockname()[1]


def wait_until(description, condition, timeout=60, interval=0.05):
    """Returns the first true value of the condition. An OSError, as from a server that is down, counts as false."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            if value := condition():
                return value
        except OSError as error:
            value = error
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {timeout} s waiting until {description}; last result: {value}")
        time.sleep(interval)


class Process:
    """A restartable child process that also ends if this process dies."""

    def __init__(self, command, log, user=None, kill_signal=signal.SIGKILL, directory=None, environment=None):
        as_user = [f"--reuid={user}", f"--regid={user}", "--clear-groups"] if user else []
        self._command = ["setpriv", *as_user, f"--pdeathsig={kill_signal.name}", *map(str, command)]
        self._kill_signal = kill_signal
        self._directory = directory
        self._environment = environment
        self.log = log
        self.start()

    def start(self):
        with open(self.log, "ab") as output:
            self._child = _launcher.submit(subprocess.Popen, self._command, stdin=subprocess.DEVNULL, stdout=output,
                                           stderr=output, cwd=self._directory, env=self._environment,
                                           start_new_session=True).result()

    @property
    def pid(self):
        return self._child.pid

    def signal(self, number):
        self._child.send_signal(number)

    def signal_group(self, number):
        """Signals the process and the descendants that have stayed in its process group."""
        if self.is_running():
            os.killpg(self._child.pid, number)

    def children(self):
        """Returns the command line of each child, by its process ID."""
        pids = Path(f"/proc/{self._child.pid}/task/{self._child.pid}/children").read_text().split()
        return {int(pid): Path(f"/proc/{pid}/cmdline").read_text() for pid in pids}

    def signal_tree(self, number):
        """Signals the process and its descendants, each parent before its children are listed."""
        pids = [str(self._child.pid)]
        while pids:
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), number)
            children = subprocess.run(["pgrep", "--parent", ",".join(pids)], capture_output=True, text=True, check=False)
            pids = children.stdout.split()

    @contextlib.contextmanager
    def paused(self):
        self.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.signal(signal.SIGCONT)

    def is_running(self):
        return self._child.poll() is None

    def wait(self):
        return self._child.wait(timeout=120)

    def kill(self):
        self.signal(self._kill_signal)
        self.wait()

    def wait_for_port(self, port):
        def accepts():
            assert self.is_running(), f"the process has exited; see {self.log}"
            socket.create_connection(("127.0.0.1", port)).close()
            return True

        wait_until(f"port {port} accepts connections; see {self.log}", accepts, timeout=180)

    def cpu_seconds(self):
        fields = Path(f"/proc/{self._child.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def core_waits(self):
        """Returns the seconds for which each thread has been ready to run without having a core, by its ID."""
        waits = {}
        for thread in os.scandir(f"/proc/{self._child.pid}/task"):
            with contextlib.suppress(OSError):  # The thread has ended.
                waits[thread.name] = int(Path(thread, "schedstat").read_text().split()[1]) / 1e9
        return waits

    def resident_bytes(self):
        """Includes the children, such as the workers of a server. Raises OSError if the process has exited."""
        pids = (self._child.pid, *self.children())
        return sum(int(Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in pids) * os.sysconf("SC_PAGE_SIZE")

    def peak_memory_bytes(self):
        return int(Path(f"/proc/{self._child.pid}/status").read_text().partition("VmHWM:")[2].split()[0]) << 10

    def reset_peak_memory(self):
        """Lowers the peak to the current resident memory, and returns it."""
        Path(f"/proc/{self._child.pid}/clear_refs").write_text("5")
        return self.peak_memory_bytes()
