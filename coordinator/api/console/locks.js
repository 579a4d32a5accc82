// Named locks with those who hold them and those who wait, hot rows in databases, and deadlocks that were ended.
import { button } from "actions.js";
import { ask, cell, now } from "cluster.js";
import { h } from "dom.js";
import { duration, number, time } from "format.js";
import { filters, linkTo, said, section, table, tag, view } from "components.js";

const limit = 50;
const queueMax = 5;

function request({ process, owner, note, shared, asked_ms, xid, revoked }) {
  const about = [`asked ${duration(now() - asked_ms)} ago`, shared && "shared", said(note)].filter(Boolean);
  const who = said([process, owner].filter(Boolean).join(", "));
  const details = about.map((each, i) => [i > 0 && " · ", each]);
  return h(
    "li",
    who,
    xid && [" for ", linkTo("transactions", xid)],
    revoked && [" ", tag("revoked", "warning"), " ", said(revoked)],
    h("small", details),
  );
}

function requests(some, leftOut = 0) {
  const more = Math.max(some.length - queueMax, 0) + leftOut;
  return (
    some.length + more > 0 &&
    h("ol", some.slice(0, queueMax).map(request), more > 0 && h("li", `and ${number(more)} more`))
  );
}

// A transaction keeps its locks until it has ended.
function release({ name, queue: [holder] }) {
  if (holder.xid || holder.revoked) return false;
  return button({
    title: "Release",
    explains: `Takes ${name} from its holders. The next one gets it when they have stopped, or after the time of their lease.`,
    command: ["lock", "revoke", name],
    flags: ["--token", String(holder.token)],
    path: "locks/revoke",
    body: { name, token: holder.token },
    isFinal: true,
  });
}

const holds = (one) => one.token > 0;
const waits = (one) => one.token === 0;
const ofLocks = {
  Lock: (each) => said(each.name),
  "Held by": (each) => requests(each.queue.filter(holds)),
  Waiting: (each) =>
    each.left_out > 0 && each.queue.every(holds)
      ? `${number(each.left_out)} more hold it or wait`
      : requests(each.queue.filter(waits), each.left_out),
  Action: release,
};
const ofRows = {
  Resource: (each) => said(each.resource),
  "They wait for": (each) => said(each.row) || "a lock in a statement of their own, or a connection",
  "#Transactions at a time": (each) => number(each.waiting),
};
const ofDeadlocks = {
  When: (each) => time(each.at_ms),
  Among: (each) => (each.of_locks ? "named locks" : "databases"),
  "Who gave way": (each) => (each.of_locks ? said(each.victim) : linkTo("transactions", each.victim)),
  "It held": (each) => said(each.held),
  "It wanted": (each) => said(each.wanted),
};

export function locksPage(query) {
  let locks;
  return {
    async load() {
      ({ locks } = await ask("locks", { prefix: query.prefix, limit }));
    },
    draw() {
      const { leading, hot_rows, deadlocks } = cell.status;
      const none = (text) => (leading ? text : "Only a leader knows this.");
      return [
        h("h1", "Locks"),
        section(
          "Hot rows",
          table(
            hot_rows,
            ofRows,
            none("None is seen. Waits are seen once a transaction spans several databases or services."),
          ),
        ),
        section(
          "Named locks",
          filters(query, { prefix: ["Name begins with"] }, (entered) => view("locks", entered)),
          table(locks, ofLocks, query.prefix ? "No such lock is held." : "No lock is held."),
          h("p.remark", locks?.length === limit && `These are the first ${limit}. Find others by name.`),
        ),
        section("Deadlocks that were ended", table(deadlocks, ofDeadlocks, none("This leader has seen none."))),
      ];
    },
  };
}
