// One transaction: what it waits for or how it ended, its branches over time, and what can be done.
import { actions } from "actions.js";
import { now } from "cluster.js";
import { h } from "dom.js";
import { capital, cause, duration, state, time, waitOf } from "format.js";
import { Lookup } from "history.js";
import { facts, quote, said, section, table, tag } from "components.js";
import { timeline } from "timeline.js";

const isEnding = (one) => ["committing", "rolling_back"].includes(one.state);
const isUnderWay = (one) => isEnding(one) || ["open", "preparing", "deciding"].includes(one.state);
const commits = (one) => one.state.startsWith("commit");
const holdsWork = (branch) => ["enlisted", "preparing", "prepared"].includes(branch.standing);

// Only the node that led at the time knows when branches voted and confirmed, and only for a while.
function barsOf(one, branch) {
  const decided = one.decided_ms || (isUnderWay(one) ? now() : one.ended_ms || one.begun_ms);
  const ending = commits(one) ? "committing" : "rolling back";
  const bars = [];
  const add = (from, to, kind, name) =>
    bars.push({ from, to, kind, name, note: kind === "failed" && branch.last_error });
  add(one.begun_ms, branch.voted_ms || decided, "early", branch.voted_ms ? "until it voted" : "until the decision");
  if (branch.standing === "refused" && branch.voted_ms) add(branch.voted_ms, branch.voted_ms, "failed", "refused");
  else if (branch.voted_ms && branch.standing !== "read_only") add(branch.voted_ms, decided, "middle", "prepared");
  if (branch.confirmed_ms) add(decided, branch.confirmed_ms, "done", `${ending}, until it confirmed`);
  else if (isEnding(one) && holdsWork(branch) && branch.last_error) add(decided, now(), "failed", `${ending} fails`);
  else if (isEnding(one) && holdsWork(branch)) add(decided, now(), "pending", `${ending}, not confirmed`);
  return bars;
}

function sentence(one) {
  const outcome = commits(one) ? "It is committed. " : cause(one) && ["It is not committed: ", said(cause(one)), ". "];
  if (one.state === "forgotten") return "It ended so long ago that its outcome is not on record any more.";
  return [outcome, one.waiting_for && ["It waits for ", said(waitOf(one)), "."]];
}

function possible(one) {
  if (!isEnding(one)) return [];
  const path = `transactions/${one.xid}`;
  const retry = one.branches.some((each) => each.last_error) && {
    title: "Retry now",
    explains: "Tries the failing branches again at once. It does no harm.",
    command: ["tx", "retry", one.xid],
    path: `${path}/retry`,
  };
  const resolve = ({ branch, resource }) => ({
    title: `Resolve ${resource}`,
    explains: `Records that you have ${commits(one) ? "committed" : "rolled back"} branch ${branch} in ${resource} by hand. Vow stops trying. Use it only if the branch can never finish.`,
    command: ["tx", "resolve", one.xid, branch],
    flags: [commits(one) ? "--committed" : "--rolled-back"],
    path: `${path}/branches/${branch}/force`,
    body: { committed: commits(one) },
    isFinal: true,
  });
  return [retry, one.branches.filter(holdsWork).map(resolve)];
}

function details(one) {
  const after = (ms) => ms > 0 && duration(ms - one.begun_ms);
  const errors = one.branches.map((each) => each.last_error && quote(`${each.resource}: ${each.last_error}`));
  const rows = one.branches.map((branch) => ({ label: branch.resource, bars: barsOf(one, branch) }));
  const branches = {
    Resource: (each) => said(each.resource),
    Branch: (each) => h("span.id", each.branch),
    State: (each) => (each.last_error ? tag(`${each.standing}, failing`, "critical") : tag(state(each.standing))),
    "#Voted after": (each) => after(each.voted_ms),
    "#Confirmed after": (each) => after(each.confirmed_ms),
    "#Attempts": (each) => each.attempts > 0 && each.attempts,
  };
  const forced = {
    When: (each) => time(each.at_ms),
    What: (each) => `branch ${each.branch} counts as ${each.committed ? "committed" : "rolled back"}`,
    Who: (each) => said(each.who),
    Why: (each) => said(each.why),
  };
  return [
    h("h1", "Transaction ", said(one.name), " ", tag(state(one.state))),
    h("p.lead", sentence(one)),
    h("div.errors", errors),
    facts({
      Id: h("span.id", one.xid),
      Began: time(one.begun_ms),
      "Decided after": after(one.decided_ms),
      Deadline: isUnderWay(one) && !isEnding(one) && time(one.deadline_ms),
    }),
    rows.length > 0 && timeline(one.begun_ms, rows, one.decided_ms > 0 && { at: one.decided_ms, name: "the decision" }),
    section("Branches", table(one.branches, branches, "The coordinator knows of no branch.")),
    one.forced.length > 0 && section("What operators did", table(one.forced, forced)),
    actions(possible(one)),
  ];
}

// The page of one transaction or saga.
export function detailPage(kind, id, drawFound) {
  const lookup = new Lookup(kind, id);
  const unknown = `No member that answers knows ${id}. It may not have reached the coordinator, or be older than the history.`;
  return {
    load: () => lookup.load(),
    draw: () => [
      lookup.found ? drawFound(lookup.found) : [h("h1", capital(kind)), h("p.lead", lookup.isUnknown && unknown)],
      h("p.remark", lookup.search.remarks.join(" ")),
    ],
  };
}

export const transactionPage = (xid) => detailPage("transaction", xid, details);
