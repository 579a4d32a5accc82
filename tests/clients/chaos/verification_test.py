"""The runs of the verification must leave nothing out."""
import sys
import unittest

from chaos import report
from chaos.amplify.suites import SUITES
from chaos.faults import FAULTS
from chaos.options import parse_options
from chaos.workloads import WORKLOADS
from conformance.sdks import DATABASES
from processes import ROOT

sys.path.append(str(ROOT / "tools/dev"))
from verify.stages import STEPS  # noqa: E402


class Runs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        commands = [step.command.replace("$SEED", "1").split() for step in STEPS]
        cls.runs = [parse_options(words[2:]) for words in commands if words[:2] == ["./dev", "chaos"]]

    def test_every_fault_is_certain_to_occur(self):
        injected = {fault.name for run in self.runs if run.rounds for fault in run.faults}
        self.assertEqual(injected, {fault.name for fault in FAULTS})

    def test_every_workload_attack_and_database_runs(self):
        self.assertEqual({run.workload for run in self.runs if not run.attacks}, set(WORKLOADS))
        self.assertEqual({run.attacks for run in self.runs if run.attacks}, set(SUITES))
        self.assertEqual({name for run in self.runs for name in run.databases}, {*DATABASES, "patroni"})

    def test_report_reads_the_results_of_these_runs(self):
        self.assertEqual({ROOT / run.results for run in self.runs if run.results},
                         {report.RESULTS / f"{name}.json" for name in report.RUNS})
