"""Limits the memory of each node as a container does, with a cgroup of version 1 or 2. Needs root."""
import os
import re
from pathlib import Path

from processes import wait_until

ROOT = Path("/sys/fs/cgroup")


class MemoryLimit:
    """Creates cgroups below that of this process. The sandbox removes them after their processes."""

    def __init__(self, sandbox, limit_bytes):
        self._sandbox, self._limit_bytes = sandbox, limit_bytes
        self._groups = {}

        own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        self._is_v1 = "memory" in own
        self._parent = Path(f"{ROOT}/memory{own['memory']}" if self._is_v1 else f"{ROOT}{own['']}")
        if not self._is_v1 and "memory" not in (self._parent / "cgroup.subtree_control").read_text().split():
            self._enable_controller()

    def launcher(self, name):
        """Returns the prefix of a command that runs in a new cgroup."""
        group = self._groups[name] = self._create(name)
        limit, swap = (("memory.limit_in_bytes", "memory.swappiness") if self._is_v1 else
                       ("memory.max", "memory.swap.max"))
        (group / limit).write_text(str(self._limit_bytes))
        if (group / swap).exists():
            (group / swap).write_text("0")
        return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs"]

    def kills(self):
        """Returns the number of processes that the kernel has killed in each cgroup."""
        events = "memory.oom_control" if self._is_v1 else "memory.events"
        return {name: int(re.search(r"^oom_kill (\d+)", (group / events).read_text(), re.MULTILINE)[1])
                for name, group in self._groups.items()}

    def _create(self, name):
        group = self._parent / f"vow-chaos-{os.getpid()}-{name}"
        group.mkdir()
        self._sandbox.callback(wait_until, f"{group} is empty", lambda: group.rmdir() or True)
        return group

    def _enable_controller(self):
        """In version 2, a cgroup that limits its children cannot contain processes, so this one moves."""
        (self._create("harness") / "cgroup.procs").write_text(str(os.getpid()))
        self._sandbox.callback((self._parent / "cgroup.procs").write_text, str(os.getpid()))

        control = self._parent / "cgroup.subtree_control"
        try:
            control.write_text("+memory")
        except OSError as error:
            raise SystemExit(f"cannot enable the memory controller in {self._parent}: {error}; start the run "
                             "in its own cgroup, with `systemd-run --scope -p Delegate=yes`") from error
        self._sandbox.callback(control.write_text, "-memory")
