// Search by label or key, over running and finished transactions and sagas.
import { callLeader } from "./cluster.js";
import { h } from "./dom.js";
import { blockedOn, cause, state, time } from "./format.js";
import { idOf, merged, Search } from "./history.js";
import { filters, idPattern, labelLinks, linkTo, sagaTag, table, tag, untrusted, view } from "./components.js";

const limit = 100;
const labelPattern = /^[\w.-]+=/;

// The transactions or sagas that match a filter: the leader's list merged with the history.
export class Matches {
  #path;
  #filter;
  #history;
  #live;

  // `period` optionally limits the history: { since_ms, until_ms }.
  constructor(kind, filter, period) {
    this.#path = `${kind}s`;
    this.#filter = { ...filter, limit };
    this.#history = new Search({ kind, ...this.#filter, ...period });
  }

  async load() {
    this.#live = (await callLeader(this.#path, this.#filter))[this.#path];
    await this.#history.refresh().catch(() => {}); // failures are reported through `warnings`
  }

  // Undefined until the leader has responded, and while there is no match but a member has yet to respond.
  get rows() {
    const stored = this.#history.results;
    if (!this.#live || (!stored && this.#live.length === 0)) return undefined;
    const all = new Map(stored?.map((row) => [idOf(row), row]));
    for (const row of this.#live) {
      const ended = all.get(idOf(row));
      all.set(idOf(row), ended && !row.end_time_ms && row.saga ? ended : merged(row, ended));
    }
    return [...all.values()];
  }

  get warnings() {
    const olderMs = this.#history.olderMs;
    return [...this.#history.warnings, ...(olderMs ? [`The history was searched back to ${time(olderMs)}.`] : [])];
  }
}

// Lists transactions and sagas together, oldest first.
export function matchTable(rows, emptyText) {
  const columns = {
    ID: (row) => linkTo(row.saga ? "sagas" : "transactions", idOf(row)),
    Started: (row) => h("time", time(row.start_time_ms)),
    Name: (row) => h("span", row.saga ? "saga " : "transaction ", untrusted(row.name)),
    State: (row) => (row.saga ? sagaTag(row) : tag(state(row.state))),
    Labels: (row) => labelLinks(row.labels),
    Details: (row) =>
      row.blocked_on ? ["waiting for ", untrusted(blockedOn(row))] : untrusted(row.saga ? row.reason : cause(row)),
  };
  return table(rows && [...rows].sort((a, b) => a.start_time_ms - b.start_time_ms), columns, emptyText);
}

export function searchPage(query) {
  const { q } = query;
  const byLabel = labelPattern.test(q ?? "") ? ["saga", "transaction"].map((kind) => new Matches(kind, { label: q })) : [];
  const searches = q ? [new Matches("saga", { key: q }), ...byLabel] : [];
  const results = () => {
    const lists = searches.map((item) => item.rows);
    const rows = new Map(lists.flatMap((list) => list ?? []).map((row) => [`${!row.saga}${idOf(row)}`, row]));
    return rows.size > 0 || lists.every(Boolean) ? [...rows.values()] : undefined;
  };
  const idLink = (kind) => h("a", { href: view(`${kind}s/${q}`) }, kind);
  return {
    load: () => Promise.all(searches.map((item) => item.load())),
    draw: () => [
      h("h1", "Search"),
      filters(query, { q: ["Label, such as order=4711, or the key of a saga"] }, (entered) => view("search", entered)),
      h("p.remark", [...new Set(searches.flatMap((item) => item.warnings))].join(" ")),
      idPattern.test(q ?? "") &&
        h("p", "Open this ID as a ", idLink("transaction"), " or as a ", idLink("saga"), "."),
      q && matchTable(results(), "No transaction or saga has this label or key."),
    ],
  };
}
