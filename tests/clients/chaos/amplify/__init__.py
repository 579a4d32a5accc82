"""The parts of the workload `amplify`. Read batch.py first."""
