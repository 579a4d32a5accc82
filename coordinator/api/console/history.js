// History search. Every member has the commits that it applied, but only the leader at the time has rollbacks
// and attempts, so the search queries all members and merges the results.
import { callApi, store, now } from "./cluster.js";
import { redraw } from "./dom.js";
import { time } from "./format.js";

// A saga's end time comes from the log clock, which may lag by ten seconds.
const overlapMs = 15e3;

export const idOf = (entry) => entry.xid ?? entry.saga;
export const endOf = (entry) => entry.end_time_ms || (entry.attempts?.at(-1)?.at_ms ?? 0);

// Fills the empty fields of `first` from `second`.
export function merged(first, second) {
  if (!first || !second) return first ?? second;
  const both = { ...first };
  for (const [name, value] of Object.entries(second)) if (!both[name] || both[name].length === 0) both[name] = value;
  for (const name of ["attempts", "forced"].filter((item) => item in both)) {
    const once = new Map([...first[name], ...second[name]].map((item) => [JSON.stringify(item), item]));
    both[name] = [...once.values()].sort((a, b) => a.at_ms - b.at_ms);
  }
  return both;
}

export class Search {
  #query;
  #found = new Map();
  #members = new Map(); // by node: { sinceMs, request, error, scannedToMs, gaps }

  constructor(query) {
    this.#query = query;
  }

  // Resolves when the first member responds. Later calls fetch only new entries.
  async refresh() {
    const requests = store.cluster.members.map((member) => {
      const known = this.#members.get(member.node) ?? { sinceMs: this.#query.since_ms ?? 0, scannedToMs: 0, gaps: [] };
      this.#members.set(member.node, known);
      return (known.request ??= this.#queryMember(member, known).finally(() => {
        known.request = undefined;
        redraw();
      }));
    });
    await Promise.any(requests).catch((all) => Promise.reject(all.errors.at(-1) ?? all));
  }

  async #queryMember({ node, http, active }, known) {
    const requestTime = Math.round(now());
    try {
      if (active === false) throw new Error(`${http} is not responding`);
      const query = { ...this.#query, since_ms: known.sinceMs };
      let reply;
      // A node returns partial results after two seconds. A lookup by ID continues the scan.
      do {
        if (reply) query.until_ms = Math.min(reply.scanned_to_ms, (query.until_ms ?? Infinity) - 1);
        reply = await callApi("history", query, { member: node });
      } while (query.id && reply.scanned_to_ms && reply.transactions.length + reply.sagas.length === 0);
      for (const item of [...reply.transactions, ...reply.sagas])
        this.#found.set(idOf(item), merged(item, this.#found.get(idOf(item))));
      for (const item of this.#sorted().slice(this.#query.limit)) this.#found.delete(idOf(item));
      known.gaps = known.hasResponded ? known.gaps : reply.gaps.filter((gap) => gap.lost);
      known.scannedToMs = Math.max(known.scannedToMs, reply.scanned_to_ms);
      known.sinceMs = Math.max(known.sinceMs, requestTime - overlapMs);
      Object.assign(known, { hasResponded: true, error: "" });
    } catch (error) {
      known.error = `${http} did not respond. Rollbacks and attempts from its terms as leader are missing.`;
      throw error;
    }
  }

  #sorted() {
    return [...this.#found.values()].sort((a, b) => endOf(b) - endOf(a) || idOf(b).localeCompare(idOf(a)));
  }

  // Results, newest first. Undefined while there are none and a member has yet to respond.
  get results() {
    const all = [...this.#members.values()];
    const isComplete = all.length > 0 && all.every((item) => item.hasResponded || item.error);
    return this.#found.size > 0 || isComplete ? this.#sorted() : undefined;
  }

  // End time at which the next page starts; 0 if the scan is complete.
  get olderMs() {
    const last = this.#sorted()[this.#query.limit - 1];
    return Math.max(last ? endOf(last) : 0, ...[...this.#members.values()].map((member) => member.scannedToMs));
  }

  // Warnings about possibly missing entries.
  get warnings() {
    const gap = (item) => `A node could not record history from ${time(item.from_ms)} to ${time(item.to_ms)}.`;
    return [...this.#members.values()].flatMap((item) => [item.error, ...item.gaps.map(gap)]).filter(Boolean);
  }
}

// Lookup of a single transaction or saga: the leader's in-memory state merged with the history.
export class Lookup {
  #path;
  #live;
  #hasLoaded = false;

  constructor(kind, id) {
    this.#path = `${kind}s/${id}`;
    this.search = new Search({ kind, id, limit: 1 });
  }

  async load() {
    this.#live = await callApi(this.#path).catch((error) =>
      error.code === "not_found" ? undefined : Promise.reject(error),
    );
    if (this.#live) this.#live.read_ms = now();
    this.#hasLoaded = true;
    const searched = this.search.refresh().catch(() => {}); // failures are reported through `warnings`
    if (!this.#live) await searched;
  }

  get found() {
    const stored = this.search.results?.[0];
    return this.#live?.state === "forgotten" ? merged(stored, this.#live) : merged(this.#live, stored);
  }

  get isUnknown() {
    return this.#hasLoaded && !this.#live && this.search.results?.length === 0;
  }
}
