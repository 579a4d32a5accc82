// The first page: how things are in one sentence, what needs attention, the last hour, and the nodes.
import { ask, cell, now } from "cluster.js";
import { h, redraw } from "dom.js";
import { counted, duration, number } from "format.js";
import { quote, section, table, tabs, tag, view } from "components.js";
import { plot, sum } from "plot.js";

const hourMs = 3600e3;
const samples = new Map(); // by their second
const readUntil = new Map(); // by node
const reading = new Set();

// Each member has a part of the hour: all commits that it has applied, and the rest for the time in which it led.
async function readSamples(member) {
  if (reading.has(member)) return;
  reading.add(member);
  const asked = now();
  const answer = await ask("samples", { since_ms: readUntil.get(member) }, { member }).catch(() => undefined);
  reading.delete(member);
  if (!answer) return;
  readUntil.set(member, Math.round(asked) - 5000);
  for (const each of answer.samples) {
    const known = samples.get(each.at_ms) ?? each;
    for (const name in each) known[name] = Math.max(each[name], known[name] ?? 0);
    samples.set(each.at_ms, known);
  }
  for (const second of samples.keys()) if (second < asked - hourMs) samples.delete(second);
}

export const severity = (finding) => (finding.critical ? "critical" : "warning");

export function findingCard(finding) {
  const { kind, xid, saga, resource } = finding;
  const link = (text, ...address) => h("a", { href: view(...address) }, text);
  const links = [
    xid && link("The oldest transaction", `transactions/${xid}`),
    xid && resource && link("All that wait", "transactions", { resource }),
    saga && link("The oldest saga", `sagas/${saga}`),
    kind === "hot_row" ? link("Who waits where", "locks") : resource && link("Participants", "participants"),
    kind === "rollbacks" && link("The rollbacks", "transactions", { ended: 1, state: "rolled_back" }),
  ];
  return h(
    `article.finding.${severity(finding)}`,
    h("h2", tag(severity(finding), severity(finding)), " ", finding.what),
    quote(finding.error),
    h("p", finding.advice),
    h("p.links", links),
  );
}

function headline({ findings, has_more, leading }) {
  if (cell.problem || (!leading && findings.length === 0)) return "How things are is not known at the moment.";
  if (findings.length === 0) return "All is well.";
  return `${has_more ? "More than " : ""}${counted(findings.length, "thing needs", "things need")} attention.`;
}

function summary({ leading, transactions, sagas }) {
  if (!leading || cell.problem) return "Only a leader that answers knows of transactions and participants.";
  const minute = [...samples.values()].filter((each) => each.at_ms > now() - 61e3);
  return [
    `${counted(sum(minute, "commits"), "commit")} and ${counted(sum(minute, "rollbacks"), "rollback")} `,
    "in the last minute. Under way: ",
    h("a", { href: view("transactions") }, counted(transactions, "transaction")),
    " and ",
    h("a", { href: view("sagas") }, counted(sagas, "saga")),
    ".",
  ];
}

function plots(minutes) {
  const all = [...samples.values()];
  const span = { to: now(), ms: minutes * 60e3 };
  const led = all.filter((each) => "backlog" in each);
  const committing = all.filter((each) => each.commits > 0);
  const perSecond = (value) => `${number(value)} /s`;
  return h(
    "div.plots",
    plot("Commits", span, all, (some) => sum(some, "commits") / some.length, perSecond),
    plot("Rollbacks", span, led, (some) => sum(some, "rollbacks") / some.length, perSecond),
    plot("Time until the decision", span, committing, (some) => sum(some, "took_ms") / sum(some, "commits"), duration),
    plot("Backlog of participants", span, led, (some) => Math.max(...some.map((each) => each.backlog)), number),
  );
}

function health(member) {
  if (member.active === undefined) return "not known";
  if (!member.active) return tag("does not answer", "warning");
  const finding = cell.status.findings.find((each) => each.node === member.node);
  if (!finding) return "up to date";
  const behind = counted(Math.max(cell.cluster.committed - member.matched, 0), "entry", "entries");
  return tag(finding.kind === "node_lags" ? `${behind} behind` : "not ready", "warning");
}

function nodes({ members, term }) {
  const sorted = [...members].sort((a, b) => a.http.localeCompare(b.http));
  return table(sorted, {
    Node: (each) => (each.name ? `${each.name} (${each.http})` : each.http),
    Role: (each) =>
      each.role === "leader" ? h("b", `leader in term ${term}`) : each.role.replace("voter", "follower"),
    State: health,
    Id: (each) => h("span.id", each.node),
  });
}

export function nowPage(query) {
  // A quiet cell changes nothing, and its seconds pass all the same.
  const timer = setInterval(() => cell.status && !document.hidden && readSamples(cell.status.node), 3000);
  return {
    close: () => clearInterval(timer),
    async load() {
      await readSamples(cell.status.node);
      // Others have something to add only if they have led meanwhile.
      const hasNewTerm = this.term !== cell.cluster.term;
      this.term = cell.cluster.term;
      for (const { node, active } of cell.cluster.members) if (hasNewTerm && active) readSamples(node).then(redraw);
    },
    draw() {
      const spans = [1, 10, 60];
      const known = (now() - Math.min(...samples.keys())) / 60e3;
      const minutes = spans.find((each) => each === +query.minutes) ?? spans.find((each) => known < each * 2) ?? 60;
      const choices = spans.map((each) => [`${each} min`, view("", { minutes: each }), each === minutes]);
      return [
        h("h1", { "aria-live": "polite" }, headline(cell.status)),
        h("p.lead", summary(cell.status)),
        h("div", cell.status.findings.map(findingCard)),
        h("section", h("div.bar", h("h2", "Traffic"), tabs("Time shown", choices)), plots(minutes)),
        section("Nodes", nodes(cell.cluster)),
      ];
    },
  };
}
