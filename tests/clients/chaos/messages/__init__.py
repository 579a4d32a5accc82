"""The parts of the workload `messages`. Read publishing.py first."""
