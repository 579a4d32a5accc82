// The role of this cluster among several, and the links to their consoles. Shows nothing for a lone, active
// cluster.
import { store } from "./cluster.js";
import { idPattern } from "./components.js";
import { h } from "./dom.js";

const others = () => store.cluster?.consoles.filter((link) => link.cluster_id !== store.cluster.cluster_id) ?? [];
const consoleOf = (id) => others().find((link) => link.cluster_id === id)?.url;
const clusterLink = (id) => (consoleOf(id) ? h("a", { href: consoleOf(id) }, `cluster ${id}`) : `cluster ${id}`);

// Returns the cluster in the first 32 bits of a full xid or saga ID, unless it is this one.
function foreignOwner(id) {
  if (!store.cluster || !idPattern.test(id ?? "")) return undefined;
  const owner = Math.floor(parseInt(id.slice(0, 7), 32) / 8);
  return owner === store.cluster.cluster_id ? undefined : owner;
}

// Opens the current view in the console of the cluster that owns `id`. Returns false if there is no link to
// follow.
export function followOwner(id, mayFollow) {
  const url = mayFollow && consoleOf(foreignOwner(id));
  if (url) location.replace(`${url.replace(/\/?$/, "/")}?followed${location.hash}`);
  return Boolean(url);
}

// `id` is the transaction or saga that the page shows, if any.
export function placementNotices(id) {
  const owner = foreignOwner(id);
  return [
    store.cluster?.drained && h("p", "This cluster is drained: clients place new work on other clusters."),
    owner !== undefined && h("p.warning", "This ID belongs to ", clusterLink(owner), "."),
  ];
}

export function clusterLinks() {
  if (!store.cluster) return [];
  const { cluster_id: id, home_cluster_id: home } = store.cluster;
  const links = others().map((link, i) => [i > 0 && ", ", clusterLink(link.cluster_id)]);
  return [
    (home !== id || links.length > 0) && ` This is cluster ${id}.`,
    home !== id && [" Named locks and idempotency keys are on its home, ", clusterLink(home), "."],
    links.length > 0 && [" Other consoles: ", links, "."],
  ];
}
