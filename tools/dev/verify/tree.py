"""Compares the files that a step covers between commits, and with the working tree."""
import contextlib
import hashlib
import os
import subprocess
import tempfile


def git(*arguments, environment=None):
    """Returns the output of Git. Raises CalledProcessError if it fails."""
    return subprocess.run(["git", *arguments], env=environment, capture_output=True, text=True, check=True).stdout


def split_paths(output):
    return output.split("\0")[:-1]


class Commit:
    """The commit that is checked out when the object is created."""

    def __init__(self):
        self.id = git("rev-parse", "HEAD").strip()[:12]
        listing = (line.split("\t", 1) for line in split_paths(git("ls-tree", "-rz", self.id)))
        self._objects = {path: mode_and_hash for mode_and_hash, path in listing}

    def digest(self, step):
        """Returns a hash of the step's command, and of the names, modes and contents of the files that it covers."""
        files = [f"{self._objects[path]} {path}" for path in self._paths(step)]
        return hashlib.sha256("\0".join([step.command, *files]).encode()).hexdigest()[:16]

    def changed_since(self, commit):
        """Returns the paths that differ from another commit, or None if this clone lacks that commit."""
        try:
            return split_paths(git("diff", "-z", "--name-only", "--no-renames", commit, self.id, "--"))
        except subprocess.CalledProcessError:
            return None

    def uncommitted(self):
        """Returns the paths in the working tree that differ from the commit, including untracked ones."""
        # The repository's own index could hide a change, with --assume-unchanged or --skip-worktree.
        with tempfile.TemporaryDirectory() as directory:
            environment = os.environ | {"GIT_INDEX_FILE": f"{directory}/index"}
            git("read-tree", self.id, environment=environment)
            git("update-index", "-q", "--refresh", environment=environment)
            return split_paths(git("ls-files", "-z", "--modified", "--others", "--exclude-standard", environment=environment))

    def change_times(self, step):
        """Returns the inode change time of each covered file. Unlike the contents, it reveals an edit that was undone."""
        times = {}
        for path in self._paths(step):
            with contextlib.suppress(FileNotFoundError, NotADirectoryError):
                times[path] = os.lstat(path).st_ctime_ns
        return times

    def _paths(self, step):
        return filter(step.covers, self._objects)
