"""Runs a workload on real nodes, databases and services under random faults, and checks the result."""
