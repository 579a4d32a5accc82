// Transaction and saga lists: active ones (oldest first) and the history.
import { callLeader, store, now } from "./cluster.js";
import { h } from "./dom.js";
import { capitalize, cause, duration, number, state, time, blockedOn } from "./format.js";
import { endOf, idOf, Search } from "./history.js";
import { filters, idPattern, labelLinks, linkTo, sagaTag, untrusted, table, tabs, tag, view } from "./components.js";

const limit = 50;
const ages = { "": "any time", "5m": "5 minutes", "60m": "an hour", "1440m": "a day", "10080m": "a week" };

const choices = (...names) => ({ "": "any", ...Object.fromEntries(names.map((item) => [item, state(item)])) });
const resourcesOf = (row) => untrusted([...new Set(row.branches.map((branch) => branch.resource))].join(", "));
const hasError = (parts) => parts.some((item) => item.last_error);

const transactions = {
  kind: "transaction",
  openFields: {
    state: ["State", choices("open", "preparing", "deciding", "committing", "rolling_back", "in_doubt")],
    resource: ["Resource"],
    label: ["Label"],
  },
  openColumns: {
    State: (row) => tag(state(row.state), hasError(row.branches) || row.state === "in_doubt" ? "critical" : ""),
    Resources: resourcesOf,
  },
  endedStates: choices("committed", "rolled_back", "forced"),
  endedColumns: {
    Outcome: (row) => (row.forced.length > 0 ? tag("forced", "warning") : tag(state(row.state))),
    "#Duration": (row) => duration(row.end_time_ms - row.start_time_ms),
    Resources: resourcesOf,
    Reason: (row) => untrusted(cause(row)),
  },
};

const sagas = {
  kind: "saga",
  openFields: { state: ["State", choices("running", "compensating")], name: ["Name"], key: ["Key"], label: ["Label"] },
  openColumns: {
    Name: (row) => untrusted(row.name),
    State: sagaTag,
    "#Steps completed": (row) =>
      `${row.steps.filter((step) => ["completed", "skipped"].includes(step.state)).length} of ${row.steps.length}`,
  },
  endedStates: choices("completed", "compensated", "forced"),
  endedColumns: {
    Outcome: (row) => row.state && tag(row.state, row.state === "forced" ? "warning" : ""),
    Reason: (row) => untrusted(row.reason || row.attempts.at(-1)?.error),
  },
};

function activeList(spec, path, query) {
  const wanted = Object.fromEntries(Object.keys(spec.openFields).map((name) => [name, query[name]]));
  const isFiltered = query.after || Object.values(wanted).some(Boolean);
  let rows;
  let cursor;
  return {
    fields: spec.openFields,
    columns: {
      ...spec.openColumns,
      "#Age": (row) => duration(now() - row.start_time_ms),
      "Waiting for": (row) => untrusted(blockedOn(row)),
      Labels: (row) => labelLinks(row.labels),
    },
    emptyText: `No ${isFiltered ? "matching " : ""}active ${spec.kind}s. See History for finished ones.`,
    async load() {
      const page = await callLeader(path, { ...wanted, unfinished: true, after: query.after, limit });
      rows = page[path];
      cursor = page.next_cursor;
    },
    result: () => ({
      rows,
      warnings: spec === transactions && store.status.transactions > 200e3 ? ["This list may be incomplete."] : [],
      next: cursor && ["Newer", { after: cursor }],
    }),
  };
}

function historyList(spec, query) {
  const { name, resource, key, label, text, within, until_ms } = query;
  const count = +query.count || limit;
  let search;
  return {
    fields: {
      state: ["Outcome", spec.endedStates],
      within: ["Within", ages],
      name: ["Name"],
      resource: ["Resource"],
      ...(spec === sagas && { key: ["Key"] }),
      label: ["Label"],
      text: ["Contains text"],
    },
    columns: {
      Ended: (row) => h("time", time(endOf(row))),
      Name: (row) => untrusted(row.name),
      ...spec.endedColumns,
      Labels: (row) => labelLinks(row.labels),
    },
    emptyText: "No results.",
    load() {
      const since_ms = Math.round(now() - parseInt(within) * 60e3) || 0;
      search ??= new Search({
        kind: spec.kind,
        state: query.state,
        name,
        resource,
        key,
        label,
        text,
        since_ms,
        until_ms,
        limit: count,
      });
      return search.refresh();
    },
    result() {
      // Entries from a page's last millisecond also appear on the next page. If they fill it, enlarge the
      // page.
      const older = search?.olderMs && Math.min(search.olderMs, (until_ms ?? Infinity) - 1);
      const grows = search?.olderMs === +until_ms && search.results?.length === count && count * 4 <= 10000;
      const next = grows
        ? ["More", { count: count * 4 }]
        : older > 0 && [`Before ${time(older)}`, { until_ms: older, count: 0 }];
      return { rows: search?.results, warnings: search?.warnings ?? [], next };
    },
  };
}

function listPage(spec, query) {
  const path = `${spec.kind}s`;
  const list = query.ended ? historyList(spec, query) : activeList(spec, path, query);
  const target = ({ id, ...entered }) =>
    idPattern.test(id) ? view(`${path}/${id}`) : view(path, { ended: query.ended, id, ...entered });
  let displayed;
  return {
    load: list.load,
    draw() {
      // Freeze the rows while the user is about to click a link.
      const isHeld = displayed?.rows && document.querySelector("tbody td:first-child:hover, tbody a:focus-visible");
      if (!isHeld) displayed = list.result();
      const { rows, warnings, next } = displayed;
      const tabBar = tabs(`Filter ${path}`, [
        [`Active · ${store.status.is_leader ? number(store.status[path]) : "?"}`, view(path), !query.ended],
        ["History", view(path, { ended: 1 }), !!query.ended],
      ]);
      return [
        h("div.bar", h("h1", capitalize(path)), tabBar),
        filters(query, { ...list.fields, id: ["ID"] }, target),
        h("p.remark", query.id && "Ignored invalid ID: expected 40 digits and lowercase letters. ", warnings.join(" ")),
        table(rows, { ID: (row) => linkTo(path, idOf(row)), ...list.columns }, list.emptyText),
        h("p.links", next && h("a", { href: view(path, { ...query, ...next[1] }) }, `${next[0]} →`)),
      ];
    },
  };
}

export const transactionsPage = (query) => listPage(transactions, query);
export const sagasPage = (query) => listPage(sagas, query);
