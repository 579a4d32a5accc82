// Overview page: health summary, findings, traffic in the last hour, and nodes.
import { button } from "./actions.js";
import { callApi, store, now } from "./cluster.js";
import { h, redraw } from "./dom.js";
import { pluralize, duration, number } from "./format.js";
import { quote, section, table, tabs, tag, view } from "./components.js";
import { plot, sum } from "./plot.js";

const hourMs = 3600e3;
const samples = new Map(); // by timestamp
const readUntil = new Map(); // by node
const reading = new Set();

// Merges a member's samples. Every member has the commits; only the leader at the time has the other
// statistics.
async function readSamples(member) {
  if (reading.has(member)) return;
  reading.add(member);
  const requestTime = now();
  const reply = await callApi("samples", { since_ms: readUntil.get(member) }, { member }).catch(() => undefined);
  reading.delete(member);
  if (!reply) return;
  readUntil.set(member, Math.round(requestTime) - 5000);
  for (const sample of reply.samples) {
    const known = samples.get(sample.at_ms) ?? sample;
    for (const name in sample) known[name] = Math.max(sample[name], known[name] ?? 0);
    samples.set(sample.at_ms, known);
  }
  for (const second of samples.keys()) if (second < requestTime - hourMs) samples.delete(second);
}

export const severity = (finding) => (finding.critical ? "critical" : "warning");

// Returns the button for a finding about past damage. Its kind does not suffice, because findings of the same kinds
// can end by themselves, or need an adoption.
function acknowledgeButton({ resource, remedy }) {
  if (!remedy.includes(`\`vow database acknowledge ${resource}\``)) return false;
  return button({
    title: "Acknowledge",
    description: `Ends all findings about past damage to the database of ${resource}. It repairs nothing.`,
    command: ["database", "acknowledge", resource],
    path: `resources/${encodeURIComponent(resource)}/acknowledge`,
    isFinal: true,
  });
}

export function findingCard(finding) {
  const { kind, xid, saga, resource } = finding;
  const link = (text, ...address) => h("a", { href: view(...address) }, text);
  const links = [
    xid && link("Oldest transaction", `transactions/${xid}`),
    xid && resource && link("Blocked transactions", "transactions", { resource }),
    saga && link("Oldest saga", `sagas/${saga}`),
    kind === "hot_row" ? link("Lock waits", "locks") : resource && link("Participants", "participants"),
    kind === "rollbacks" && link("Rollbacks", "transactions", { ended: 1, state: "rolled_back" }),
  ];
  return h(
    `article.finding.${severity(finding)}`,
    h("h2", tag(severity(finding), severity(finding)), " ", finding.message),
    quote(finding.error),
    h("p", finding.remedy),
    h("p.links", links, acknowledgeButton(finding)),
  );
}

function headline({ findings, has_more, is_leader }) {
  if (store.error || (!is_leader && findings.length === 0)) return "Cluster status is unknown.";
  if (findings.length === 0) return "No problems found.";
  return `${has_more ? "More than " : ""}${pluralize(findings.length, "problem needs", "problems need")} attention.`;
}

function summary({ is_leader, transactions, sagas }) {
  if (!is_leader || store.error) return "Transaction and participant data requires a reachable leader.";
  const minute = [...samples.values()].filter((sample) => sample.at_ms > now() - 61e3);
  return [
    `${pluralize(sum(minute, "commits"), "commit")} and ${pluralize(sum(minute, "rollbacks"), "rollback")} `,
    "in the last minute. Active: ",
    h("a", { href: view("transactions") }, pluralize(transactions, "transaction")),
    " and ",
    h("a", { href: view("sagas") }, pluralize(sagas, "saga")),
    ".",
  ];
}

function plots(minutes) {
  const all = [...samples.values()];
  const span = { to: now(), ms: minutes * 60e3 };
  const leaderSamples = all.filter((item) => "backlog" in item);
  const committing = all.filter((item) => item.commits > 0);
  const perSecond = (value) => `${number(value)} /s`;
  return h(
    "div.plots",
    plot("Commits", span, all, (bucket) => sum(bucket, "commits") / bucket.length, perSecond),
    plot("Rollbacks", span, leaderSamples, (bucket) => sum(bucket, "rollbacks") / bucket.length, perSecond),
    plot(
      "Decision latency",
      span,
      committing,
      (bucket) => sum(bucket, "duration_ms") / sum(bucket, "commits"),
      duration,
    ),
    plot(
      "Participant backlog",
      span,
      leaderSamples,
      (bucket) => Math.max(...bucket.map((sample) => sample.backlog)),
      number,
    ),
  );
}

function health(member) {
  if (member.active === undefined) return "unknown";
  if (!member.active) return tag("unreachable", "warning");
  const finding = store.status.findings.find((item) => item.node === member.node);
  if (!finding) return "up to date";
  const behind = pluralize(Math.max(store.cluster.commit_index - member.match_index, 0), "entry", "entries");
  return tag(finding.kind === "node_lagging" ? `${behind} behind` : "not ready", "warning");
}

function roleName({ role, peer }, { term, declared }) {
  if (role === "leader") return h("b", `leader in term ${term}`);
  return role === "learner" && declared?.standbys.includes(peer) ? "standby" : role.replace("voter", "follower");
}

function nodes({ members, ...cluster }) {
  const sorted = [...members].sort((a, b) => a.http.localeCompare(b.http));
  return table(sorted, {
    Node: (row) => (row.name ? `${row.name} (${row.http})` : row.http),
    Role: (row) => roleName(row, cluster),
    State: health,
    ID: (row) => h("span.id", row.node),
  });
}

export function overviewPage(query) {
  // An idle cluster triggers no status updates, but the plots must still advance.
  const timer = setInterval(() => store.status && !document.hidden && readSamples(store.status.node), 3000);
  return {
    close: () => clearInterval(timer),
    async load() {
      await readSamples(store.status.node);
      // Other members have additional samples only after a leader change.
      const hasNewTerm = this.term !== store.cluster.term;
      this.term = store.cluster.term;
      for (const { node, active } of store.cluster.members) if (hasNewTerm && active) readSamples(node).then(redraw);
    },
    draw() {
      const spans = [1, 10, 60];
      const known = (now() - Math.min(...samples.keys())) / 60e3;
      const minutes = spans.find((span) => span === +query.minutes) ?? spans.find((span) => known < span * 2) ?? 60;
      const choices = spans.map((span) => [`${span} min`, view("", { minutes: span }), span === minutes]);
      return [
        h("h1", { "aria-live": "polite" }, headline(store.status)),
        h("p.lead", summary(store.status)),
        h("div", store.status.findings.map(findingCard)),
        h("section", h("div.bar", h("h2", "Traffic"), tabs("Time range", choices)), plots(minutes)),
        section("Nodes", nodes(store.cluster)),
      ];
    },
  };
}
