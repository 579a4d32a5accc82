"""The `sitecustomize` of the environment with the newest libraries. It logs the packages that its processes import."""
import os
import sys


class Recorder:
    @staticmethod
    def find_spec(name, path, target=None):
        if path is None:  # a top-level module
            with open(os.path.join(sys.prefix, "imports.log"), "a") as log:
                log.write(f"{name}\n")


sys.meta_path.insert(0, Recorder)
