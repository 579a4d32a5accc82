// Transaction detail page: state, timeline of branches, and admin actions.
import { actions } from "./actions.js";
import { now } from "./cluster.js";
import { h } from "./dom.js";
import { capitalize, cause, duration, state, time, blockedOn } from "./format.js";
import { Lookup } from "./history.js";
import { definitionList, labelLinks, lockedRows, quote, untrusted, section, table, tag } from "./components.js";
import { Matches, matchTable } from "./search.js";
import { timeline } from "./timeline.js";

const isEnding = (tx) => ["committing", "rolling_back"].includes(tx.state);
const isActive = (tx) => isEnding(tx) || ["open", "preparing", "deciding", "in_doubt"].includes(tx.state);
const commits = (tx) => tx.state.startsWith("commit");
const holdsWork = (branch) => ["enlisted", "preparing", "prepared"].includes(branch.state);

// Vote and confirmation times are known only to the leader at the time, and only temporarily.
function barsOf(tx, branch) {
  const decided = tx.decided_ms || (isActive(tx) ? now() : tx.end_time_ms || tx.start_time_ms);
  const ending = commits(tx) ? "committing" : "rolling back";
  const bars = [];
  const add = (from, to, kind, name) =>
    bars.push({ from, to, kind, name, note: kind === "failed" && branch.last_error });
  add(tx.start_time_ms, branch.voted_ms || decided, "early", branch.voted_ms ? "before vote" : "before decision");
  if (branch.state === "refused" && branch.voted_ms) add(branch.voted_ms, branch.voted_ms, "failed", "refused");
  else if (branch.voted_ms && branch.state !== "read_only") add(branch.voted_ms, decided, "middle", "prepared");
  if (branch.confirmed_ms) add(decided, branch.confirmed_ms, "done", `${ending}, confirmed`);
  else if (isEnding(tx) && holdsWork(branch) && branch.last_error) add(decided, now(), "failed", `${ending}, failing`);
  else if (isEnding(tx) && holdsWork(branch)) add(decided, now(), "pending", `${ending}, not confirmed`);
  return bars;
}

function summary(tx) {
  const outcome = commits(tx) ? "Committed. " : cause(tx) && ["Not committed: ", untrusted(cause(tx)), ". "];
  if (tx.reason === "history_lost") return "The outcome is unknown, because a restore lost its history. See `vow recover resolve`.";
  if (tx.state === "in_doubt") return "It was open in a restored backup, and keeps its locks. See `vow recover resolve`.";
  if (tx.state === "forgotten") return "The outcome is no longer retained.";
  return [outcome, tx.blocked_on && ["Waiting for ", untrusted(blockedOn(tx)), "."]];
}

function availableActions(tx) {
  if (!isEnding(tx)) return [];
  const path = `transactions/${tx.xid}`;
  const retry = tx.branches.some((branch) => branch.last_error) && {
    title: "Retry now",
    description: "Retries the failing branches immediately. This is always safe.",
    command: ["tx", "retry", tx.xid],
    path: `${path}/retry`,
  };
  const force = ({ branch, resource }) => ({
    title: `Force ${resource}`,
    description: `Marks branch ${branch} in ${resource} as manually ${commits(tx) ? "committed" : "rolled back"} and stops retrying. It does not change the database. Use it only if the branch is no longer prepared there, and the data matches that outcome.`,
    command: ["tx", "force-branch", tx.xid, branch],
    flags: [commits(tx) ? "--committed" : "--rolled-back"],
    path: `${path}/branches/${branch}/force`,
    body: { committed: commits(tx) },
    isFinal: true,
  });
  return [retry, tx.branches.filter(holdsWork).map(force)];
}

// Returns a search for the attempts of the same run(), unless the transaction can have none. Each retry has a
// label with the xid of the first attempt.
function attemptsOf(tx) {
  const label =
    tx.labels.find((item) => item.startsWith("retry_of=")) ?? (tx.state.startsWith("roll") && `retry_of=${tx.xid}`);
  const period = { since_ms: tx.start_time_ms - 3600e3, until_ms: tx.deadline_ms + 3600e3 };
  return label ? new Matches("transaction", { label }, period) : undefined;
}

const modeNames = { vow: "Vow SDK", saga_annotation: "Saga annotation" };

function details(tx, attempts) {
  const after = (ms) => ms > 0 && duration(ms - tx.start_time_ms);
  const errors = tx.branches.map((branch) => branch.last_error && quote(`${branch.resource}: ${branch.last_error}`));
  const rows = tx.branches.map((branch) => ({ label: branch.resource, bars: barsOf(tx, branch) }));
  const registered = tx.branches.some((branch) => branch.protocol) && {
    Mode: (row) => modeNames[row.protocol] ?? row.protocol.toUpperCase(),
    Application: (row) => untrusted(row.application),
    "Locked rows": lockedRows,
  };
  const branches = {
    Resource: (row) => untrusted(row.resource),
    ...registered,
    Branch: (row) => h("span.id", row.branch),
    State: (row) => (row.last_error ? tag(`${row.state}, failing`, "critical") : tag(state(row.state))),
    "#Voted after": (row) => after(row.voted_ms),
    "#Confirmed after": (row) => after(row.confirmed_ms),
    "#Attempts": (row) => row.attempts > 0 && row.attempts,
  };
  const forced = {
    Time: (row) => time(row.at_ms),
    Action: (row) => `branch ${row.branch} marked as ${row.committed ? "committed" : "rolled back"}`,
    Operator: (row) => untrusted(row.operator_name),
    Reason: (row) => untrusted(row.reason),
  };
  return [
    h("h1", "Transaction ", untrusted(tx.name), " ", tag(state(tx.state))),
    h("p.lead", summary(tx)),
    h("div.errors", errors),
    definitionList({
      ID: h("span.id", tx.xid),
      Started: time(tx.start_time_ms),
      "Decided after": after(tx.decided_ms),
      Deadline: isActive(tx) && !isEnding(tx) && time(tx.deadline_ms),
      Labels: labelLinks(tx.labels),
    }),
    rows.length > 0 && timeline(tx.start_time_ms, rows, tx.decided_ms > 0 && { at: tx.decided_ms, name: "decision" }),
    section("Branches", table(tx.branches, branches, "No known branches.")),
    attempts?.length > 1 && section("Attempts of the same run", matchTable(attempts)),
    tx.forced.length > 0 && section("Admin actions", table(tx.forced, forced)),
    actions(availableActions(tx)),
  ];
}

// Returns the detail page of a transaction or saga.
export function detailPage(kind, id, drawFound) {
  const lookup = new Lookup(kind, id);
  const unknown = `${id} was not found on any reachable member. It never reached the coordinator or predates the history.`;
  return {
    lookup,
    load: () => lookup.load(),
    draw: () => [
      lookup.found ? drawFound(lookup.found) : [h("h1", capitalize(kind)), h("p.lead", lookup.isUnknown && unknown)],
      h("p.remark", lookup.search.warnings.join(" ")),
    ],
  };
}

export function transactionPage(xid) {
  let attempts;
  const { lookup, draw } = detailPage("transaction", xid, (tx) => details(tx, attempts?.rows));
  const load = async () => {
    await lookup.load();
    attempts ??= lookup.found && attemptsOf(lookup.found);
    await attempts?.load();
  };
  return { load, draw };
}
