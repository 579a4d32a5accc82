// A search in the history. Every member has the commits that it has applied, but only the one that led knows of a
// rollback or an attempt. So all are asked, and their answers are merged.
import { ask, cell, now } from "cluster.js";
import { redraw } from "dom.js";
import { time } from "format.js";

// The time of a saga's end is that of the log, which may be ten seconds behind.
const overlapMs = 15e3;

export const idOf = (one) => one.xid ?? one.saga;
export const endOf = (one) => one.ended_ms || (one.attempts?.at(-1)?.at_ms ?? 0);

// What `first` does not say is taken from `second`.
export function merged(first, second) {
  if (!first || !second) return first ?? second;
  const both = { ...first };
  for (const [name, value] of Object.entries(second)) if (!both[name] || both[name].length === 0) both[name] = value;
  for (const name of ["attempts", "forced"].filter((each) => each in both)) {
    const once = new Map([...first[name], ...second[name]].map((each) => [JSON.stringify(each), each]));
    both[name] = [...once.values()].sort((a, b) => a.at_ms - b.at_ms);
  }
  return both;
}

export class Search {
  #query;
  #found = new Map();
  #members = new Map(); // by node: { sinceMs, request, problem, backToMs, gaps }

  constructor(query) {
    this.#query = query;
  }

  // Returns when one member has answered. After the first time, it asks only for what is new.
  async refresh() {
    const requests = cell.cluster.members.map((member) => {
      const known = this.#members.get(member.node) ?? { sinceMs: this.#query.since_ms ?? 0, backToMs: 0, gaps: [] };
      this.#members.set(member.node, known);
      return (known.request ??= this.#ask(member, known).finally(() => {
        known.request = undefined;
        redraw();
      }));
    });
    await Promise.any(requests).catch((all) => Promise.reject(all.errors.at(-1) ?? all));
  }

  async #ask({ node, http, active }, known) {
    const asked = Math.round(now());
    try {
      if (active === false) throw new Error(`${http} does not answer`);
      const query = { ...this.#query, since_ms: known.sinceMs };
      let answer;
      // A node answers after two seconds with what it has. For one id, the search goes on.
      do {
        if (answer) query.until_ms = Math.min(answer.looked_back_to_ms, (query.until_ms ?? Infinity) - 1);
        answer = await ask("history", query, { member: node });
      } while (query.id && answer.looked_back_to_ms && answer.transactions.length + answer.sagas.length === 0);
      for (const each of [...answer.transactions, ...answer.sagas])
        this.#found.set(idOf(each), merged(each, this.#found.get(idOf(each))));
      for (const each of this.#sorted().slice(this.#query.limit)) this.#found.delete(idOf(each));
      known.gaps = known.hasAnswered ? known.gaps : answer.gaps.filter((each) => each.lost);
      known.backToMs = Math.max(known.backToMs, answer.looked_back_to_ms);
      known.sinceMs = Math.max(known.sinceMs, asked - overlapMs);
      Object.assign(known, { hasAnswered: true, problem: "" });
    } catch (error) {
      known.problem = `${http} could not be asked. Rollbacks and attempts from when it led are missing.`;
      throw error;
    }
  }

  #sorted() {
    return [...this.#found.values()].sort((a, b) => endOf(b) - endOf(a) || idOf(b).localeCompare(idOf(a)));
  }

  // The latest first. Undefined as long as nothing is found and a member may still find something.
  get results() {
    const all = [...this.#members.values()];
    const isComplete = all.length > 0 && all.every((each) => each.hasAnswered || each.problem);
    return this.#found.size > 0 || isComplete ? this.#sorted() : undefined;
  }

  // Where the next page begins; 0: everything was looked at.
  get olderMs() {
    const last = this.#sorted()[this.#query.limit - 1];
    return Math.max(last ? endOf(last) : 0, ...[...this.#members.values()].map((each) => each.backToMs));
  }

  // Sentences on what may be missing.
  get remarks() {
    const gap = (each) => `A node could keep nothing from ${time(each.from_ms)} to ${time(each.to_ms)}.`;
    return [...this.#members.values()].flatMap((each) => [each.problem, ...each.gaps.map(gap)]).filter(Boolean);
  }
}

// One transaction or saga: what the leader has in memory, with what the history adds.
export class Lookup {
  #path;
  #live;
  #hasLoaded = false;

  constructor(kind, id) {
    this.#path = `${kind}s/${id}`;
    this.search = new Search({ kind, id, limit: 1 });
  }

  async load() {
    this.#live = await ask(this.#path).catch((error) =>
      error.code === "not_found" ? undefined : Promise.reject(error),
    );
    if (this.#live) this.#live.read_ms = now();
    this.#hasLoaded = true;
    const searched = this.search.refresh().catch(() => {}); // its remarks say so
    if (!this.#live) await searched;
  }

  get found() {
    const kept = this.search.results?.[0];
    return this.#live?.state === "forgotten" ? merged(kept, this.#live) : merged(this.#live, kept);
  }

  get isUnknown() {
    return this.#hasLoaded && !this.#live && this.search.results?.length === 0;
  }
}
