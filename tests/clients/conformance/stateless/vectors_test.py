"""The reference participant's names agree with participant-sdk/vectors.json."""
import unittest

from conformance.fixture import VECTORS
from conformance.stateless.reference import names


class Vectors(unittest.TestCase):
    def each(self, section):
        self.assertTrue(VECTORS[section], section)
        return VECTORS[section]

    def test_xids(self):
        for case in self.each("xids"):
            xid = case["xid"]
            self.assertEqual((names.cluster(xid), names.deadline_ms(xid), names.is_registered(xid)),
                             (case["cluster_id"], int(case["deadline_ms"]), case["session"] >= 2**27), case)

    def test_paths_and_names(self):
        for case in self.each("stateless_call_paths"):
            self.assertEqual(names.call_path(case["path"], case["index"]), case["call_path"])
        for case in self.each("stateless_branch_names"):
            self.assertEqual(names.branch_name(case["path"], case["resource"]), case["branch"])
        for case in self.each("prepared_names"):
            self.assertEqual(names.prepared_name(case["xid"], case["branch"], int(case["nonce"])), case["name"])

    def test_headers(self):
        for case in self.each("contexts"):
            self.assertEqual(names.parse_context(case["header"]), (case["xid"], f"{int(case['path']):016x}"))
        for case in self.each("branch_lists"):
            branches = [(branch["branch"], int(branch["nonce"])) for branch in case["branches"]]
            self.assertEqual(names.parse_branches(case["header"]), branches)
            self.assertEqual(names.format_branches(branches), case["header"])

    def test_invalid_headers(self):
        for header in self.each("invalid_contexts"):
            self.assertIsNone(names.parse_context(header), header)
        for header in self.each("invalid_branch_lists"):
            self.assertIsNone(names.parse_branches(header), header)

    def test_http_steps(self):
        for case in self.each("http_steps"):
            self.assertEqual(names.parse_step(case["saga"], case["step"], case["key"]),
                             (case["xid"], case["branch"], case["is_compensation"], case["generation"]))
            self.assertIsNone(names.parse_step(case["saga"], "other", case["key"]))
