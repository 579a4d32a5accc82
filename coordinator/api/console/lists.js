// Lists of transactions and of sagas: those that are under way, the oldest first, and those that have ended.
import { askLeader, cell, now } from "cluster.js";
import { h } from "dom.js";
import { capital, cause, duration, number, state, time, waitOf } from "format.js";
import { endOf, idOf, Search } from "history.js";
import { filters, linkTo, said, table, tabs, tag, view } from "components.js";

const limit = 50;
const idPattern = /^[0-9a-v]{40}(\.\d+)?$/;
const ages = { "": "any time", "5m": "5 minutes", "60m": "an hour", "1440m": "a day", "10080m": "a week" };

const choices = (...names) => ({ "": "any", ...Object.fromEntries(names.map((each) => [each, state(each)])) });
const resourcesOf = (one) => said([...new Set(one.branches.map((each) => each.resource))].join(", "));
const hasError = (parts) => parts.some((each) => each.last_error);

const transactions = {
  kind: "transaction",
  openFields: {
    state: ["State", choices("open", "preparing", "deciding", "committing", "rolling_back")],
    resource: ["Resource"],
  },
  openColumns: {
    State: (one) => tag(state(one.state), hasError(one.branches) ? "critical" : ""),
    Resources: resourcesOf,
  },
  endedStates: choices("committed", "rolled_back", "forced"),
  endedColumns: {
    Outcome: (one) => (one.forced.length > 0 ? tag("forced", "warning") : tag(state(one.state))),
    "#Took": (one) => duration(one.ended_ms - one.begun_ms),
    Resources: resourcesOf,
    Reason: (one) => said(cause(one)),
  },
};

const sagas = {
  kind: "saga",
  openFields: { state: ["State", choices("running", "compensating")], name: ["Name"] },
  openColumns: {
    Name: (one) => said(one.name),
    State: (one) => tag(one.paused ? "paused" : one.state, hasError(one.steps) ? "warning" : ""),
    "#Steps done": (one) => `${one.steps.filter((each) => each.state === "done").length} of ${one.steps.length}`,
  },
  endedStates: choices("done", "compensated", "forced"),
  endedColumns: {
    Outcome: (one) => one.state && tag(one.state, one.state === "forced" ? "warning" : ""),
    Reason: (one) => said(one.reason || one.attempts.at(-1)?.text),
  },
};

function underWay(of, path, query) {
  const wanted = Object.fromEntries(Object.keys(of.openFields).map((name) => [name, query[name]]));
  const isNarrowed = query.after || Object.values(wanted).some(Boolean);
  let rows;
  return {
    fields: of.openFields,
    columns: {
      ...of.openColumns,
      "#Age": (one) => duration(now() - one.begun_ms),
      "Waits for": (one) => said(waitOf(one)),
    },
    ifEmpty: `No ${isNarrowed ? "such " : ""}${of.kind} is under way. Look among those that have ended.`,
    async load() {
      rows = (await askLeader(path, { ...wanted, unfinished: true, after: query.after, limit }))[path];
    },
    result: () => ({
      rows,
      remarks: of === transactions && cell.status.transactions > 200e3 ? ["Of so many, this list may miss some."] : [],
      next: rows?.length === limit && ["Younger", { after: idOf(rows.at(-1)) }],
    }),
  };
}

function ended(of, query) {
  const { name, resource, text, within, until_ms } = query;
  const count = +query.count || limit;
  let search;
  return {
    fields: {
      state: ["Outcome", of.endedStates],
      within: ["Within", ages],
      name: ["Name"],
      resource: ["Resource"],
      text: ["Contains text"],
    },
    columns: { Ended: (one) => h("time", time(endOf(one))), Name: (one) => said(one.name), ...of.endedColumns },
    ifEmpty: "Nothing was found.",
    load() {
      const since_ms = Math.round(now() - parseInt(within) * 60e3) || 0;
      search ??= new Search({
        kind: of.kind,
        state: query.state,
        name,
        resource,
        text,
        since_ms,
        until_ms,
        limit: count,
      });
      return search.refresh();
    },
    result() {
      // What ended in the last millisecond of a page is on the next one too. If that fills a page, the page grows.
      const older = search?.olderMs && Math.min(search.olderMs, (until_ms ?? Infinity) - 1);
      const grows = search?.olderMs === +until_ms && search.results?.length === count && count * 4 <= 10000;
      const next = grows
        ? ["More", { count: count * 4 }]
        : older > 0 && [`Before ${time(older)}`, { until_ms: older, count: 0 }];
      return { rows: search?.results, remarks: search?.remarks ?? [], next };
    },
  };
}

function listPage(of, query) {
  const path = `${of.kind}s`;
  const list = query.ended ? ended(of, query) : underWay(of, path, query);
  const target = ({ id, ...entered }) =>
    idPattern.test(id) ? view(`${path}/${id}`) : view(path, { ended: query.ended, id, ...entered });
  let shown;
  return {
    load: list.load,
    draw() {
      // Rows must not move away while somebody aims at one.
      const isHeld = shown?.rows && document.querySelector("tbody td:first-child:hover, tbody a:focus-visible");
      if (!isHeld) shown = list.result();
      const { rows, remarks, next } = shown;
      const which = tabs(`Which ${path}`, [
        [`Under way · ${cell.status.leading ? number(cell.status[path]) : "?"}`, view(path), !query.ended],
        ["Ended", view(path, { ended: 1 }), !!query.ended],
      ]);
      return [
        h("div.bar", h("h1", capital(path)), which),
        filters(query, { ...list.fields, id: ["Id"] }, target),
        h("p.remark", query.id && "The id was ignored: an id has 40 digits and small letters. ", remarks.join(" ")),
        table(rows, { Id: (one) => linkTo(path, idOf(one)), ...list.columns }, list.ifEmpty),
        h("p.links", next && h("a", { href: view(path, { ...query, ...next[1] }) }, `${next[0]} →`)),
      ];
    },
  };
}

export const transactionsPage = (query) => listPage(transactions, query);
export const sagasPage = (query) => listPage(sagas, query);
