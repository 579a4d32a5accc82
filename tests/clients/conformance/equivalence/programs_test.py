"""Generated programs have the result of one local transaction, or are rejected as the rules permit."""
import os

from conformance.equivalence.comparison import Difference, Services
from conformance.fixture import QUICK, ConformanceTest, nightly, servers
from conformance.sdks import PREVIOUS_SDKS, RELEASED_SDKS

MODES = ("single", "shared", "separate")
# For each mode and database. The nightly run has 10,200 programs in all.
PROGRAMS = int(os.environ.get("VOW_PROGRAMS", 30 if QUICK else 1700))
FIRST_SEED = int(os.environ.get("VOW_FIRST_SEED", 0))
SELECTED_SDKS = [sdk for sdk in RELEASED_SDKS if sdk.name.lower() in os.environ.get("VOW_SDKS", sdk.name.lower())]


class AllLanguages(ConformanceTest):
    def compare_on(self, database):
        bank = self.new_bank()
        services = Services(bank, servers().database(database), SELECTED_SDKS)

        for mode in MODES:
            verdicts = services.compare_many(mode, range(FIRST_SEED, FIRST_SEED + PROGRAMS))
            print(f"{database}, {mode}:", ", ".join(f"{count} {verdict}" for verdict, count in verdicts.most_common()))
            self.assertGreater(verdicts["committed"], PROGRAMS / 5, "too few programs have shown an equal result")
        bank.check()

    def test_postgres(self):
        self.compare_on("postgres")

    def test_mysql(self):
        self.compare_on("mysql")


@nightly
class PreviousRelease(ConformanceTest):
    def test_comparison_finds_the_stale_read_of_a_second_call(self):
        bank = self.new_bank()
        self.addCleanup(bank.abandon)
        services = Services(bank, servers().database("postgres"), PREVIOUS_SDKS.values(), has_both_orders=False)

        with self.assertRaises(Difference) as found:
            services.compare_many("single", range(300))
        print(found.exception)
