"""The parts of the workload `snapshots`."""
