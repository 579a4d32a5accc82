"""The workloads by name. ../README.md describes their interface."""
from chaos.workloads.amplify import Amplify
from chaos.workloads.bank import Bank
from chaos.workloads.frameworks import Frameworks

WORKLOADS = {"bank": Bank, "frameworks": Frameworks, "amplify": Amplify}
