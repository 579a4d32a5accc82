// Locks page: hot rows, named locks and global row locks with their holders, and resolved deadlocks.
import { button } from "./actions.js";
import { callApi, hasRole, store, now } from "./cluster.js";
import { h } from "./dom.js";
import { duration, number, state, time } from "./format.js";
import { filters, linkTo, lockedRows, untrusted, section, table, tag, view } from "./components.js";

const limit = 50;
const maxQueueRows = 5;

function request({ process, owner, note, shared, request_time_ms, xid, revoked }) {
  const parts = [`requested ${duration(now() - request_time_ms)} ago`, shared && "shared", untrusted(note)].filter(
    Boolean,
  );
  const requester = untrusted([process, owner].filter(Boolean).join(", "));
  const details = parts.map((item, i) => [i > 0 && " · ", item]);
  return h(
    "li",
    requester,
    xid && [" for ", linkTo("transactions", xid)],
    revoked && [" ", tag("revoked", "warning"), " ", untrusted(revoked)],
    h("small", details),
  );
}

function requests(queue, omitted = 0) {
  const more = Math.max(queue.length - maxQueueRows, 0) + omitted;
  return (
    queue.length + more > 0 &&
    h("ol", queue.slice(0, maxQueueRows).map(request), more > 0 && h("li", `and ${number(more)} more`))
  );
}

// Returns the revoke button. A lock owned by a transaction cannot be revoked.
function revokeButton({ name, queue: [holder] }) {
  if (holder.xid || holder.revoked) return false;
  return button({
    title: "Revoke",
    description: `Revokes ${name}. The next waiter acquires it when the holders stop or their lease TTL has passed.`,
    command: ["lock", "revoke", name],
    flags: ["--token", String(holder.token)],
    path: "locks/revoke",
    body: { name, token: holder.token },
    isFinal: true,
  });
}

const isHolder = (entry) => entry.token > 0;
const isWaiter = (entry) => entry.token === 0;
const lockColumns = {
  Lock: (row) => untrusted(row.name),
  "Held by": (row) => requests(row.queue.filter(isHolder)),
  Waiting: (row) =>
    row.omitted > 0 && row.queue.every(isHolder)
      ? `${number(row.omitted)} more holders or waiters`
      : requests(row.queue.filter(isWaiter), row.omitted),
};
const rowLockColumns = {
  Resource: (row) => untrusted(row.resource),
  Rows: lockedRows,
  "Held by": (row) => [linkTo("transactions", row.xid), " ", untrusted(row.name)],
  Application: (row) => untrusted(row.application),
  State: (row) => tag(state(row.state), row.state === "open" ? "" : "warning"),
  "#Age": (row) => duration(now() - row.start_time_ms),
};
const hotRowColumns = {
  Resource: (row) => untrusted(row.resource),
  "Waiting for": (row) => untrusted(row.row) || "a lock in an application statement, or a connection",
  "#Concurrent waiters": (row) => number(row.waiting),
};
const deadlockColumns = {
  Time: (row) => time(row.at_ms),
  Scope: (row) => (row.named_locks ? "named locks" : "databases"),
  Victim: (row) => (row.named_locks ? untrusted(row.victim) : linkTo("transactions", row.victim)),
  Held: (row) => untrusted(row.held),
  Requested: (row) => untrusted(row.wanted),
};

export function locksPage(query) {
  let locks;
  let rowLocks = [];
  return {
    async load() {
      ({ locks, row_locks: rowLocks } = await callApi("locks", { prefix: query.prefix, limit }));
    },
    draw() {
      const { is_leader, hot_rows, deadlocks } = store.status;
      const none = (text) => (is_leader ? text : "Only available from the leader.");
      const columns = hasRole("operator") ? { ...lockColumns, Action: revokeButton } : lockColumns;
      return [
        h("h1", "Locks"),
        section(
          "Hot rows",
          table(
            hot_rows,
            hotRowColumns,
            none("No hot rows. Only transactions that span several databases or services are tracked."),
          ),
        ),
        section(
          "Named locks",
          filters(query, { prefix: ["Prefix"] }, (entered) => view("locks", entered)),
          table(locks, columns, query.prefix ? "No matching locks." : "No locks are held."),
          h("p.remark", locks?.length === limit && `Showing the first ${limit}. Filter by name to see others.`),
        ),
        rowLocks.length > 0 &&
          section(
            "Global row locks",
            table(rowLocks, rowLockColumns),
            h("p.remark", rowLocks.length === limit && `Showing the oldest ${limit}. Filter by resource or table to see others.`),
          ),
        section("Resolved deadlocks", table(deadlocks, deadlockColumns, none("None under this leader."))),
      ];
    },
  };
}
