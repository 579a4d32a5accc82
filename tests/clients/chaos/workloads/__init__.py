"""The workloads by name. ../README.md describes their interface."""
from chaos.workloads.amplify import Amplify
from chaos.workloads.bank import Bank

WORKLOADS = {"bank": Bank, "amplify": Amplify}
