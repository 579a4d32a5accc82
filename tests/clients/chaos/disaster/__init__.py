"""The parts of the workload `disaster`."""
