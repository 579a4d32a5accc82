"""Browser test of two clusters whose consoles link to each other."""

import unittest

from browser import Browser
from cluster import Cluster
from servers import Sandbox


class Clusters(unittest.TestCase):
    def test_search_for_a_foreign_xid_follows_the_link(self):
        page = Browser()
        self.addCleanup(page.driver.quit)
        home = Cluster(self.enterContext(Sandbox("console/home")))
        home_id, home_node = home.request("cluster")["cluster_id"], home.leader()
        # The link to cluster 8 is wrong.
        consoles = f"{home_id}={home_node.url},8={home_node.url}"
        flags = [f"--cluster.home={home_id}", f"--http.consoles={consoles}"]
        added = Cluster(self.enterContext(Sandbox("console/added")), flags)

        page.open(added.leader(), "transactions")
        page.expect_text("This cluster is drained", selector="#notices")
        page.expect_text(f"on its home, cluster {home_id}.", "Other consoles:", selector="footer")
        page.inspect("clusters")
        xid = home.begin("stock-db")
        page.type(id=xid + "\n")
        page.expect_text(f"Served by {home_node.http}", xid, "stock-db")
        self.assertEqual(page.text("#notices"), "")
        self.assertNotIn("cluster", page.text("footer"))

        page.open(added.leader(), "search")
        page.type(q=f"0000020{xid[7:]}\n")
        page.expect_text(f"Served by {home_node.http}", "This ID belongs to cluster 8.")
        self.assertEqual(page.errors(), [])
