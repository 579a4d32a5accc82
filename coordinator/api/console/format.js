// Numbers, times and states as people read them.

const numbers = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const clock = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const days = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });

export const number = (value) => numbers.format(value < 10 ? value : Math.round(value));
export const counted = (count, one, several = `${one}s`) => `${number(count)} ${count === 1 ? one : several}`;
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);

export function duration(ms) {
  if (ms < 1000) return `${number(Math.max(ms, 0))} ms`;
  if (ms < 120e3) return `${number(ms / 1000)} s`;
  if (ms < 7200e3) return `${number(ms / 60e3)} min`;
  return ms < 172800e3 ? `${number(ms / 3600e3)} h` : `${number(ms / 86400e3)} days`;
}

// In the reader's time zone, with the day unless it is today.
export function time(ms) {
  const isToday = new Date(ms).toDateString() === new Date().toDateString();
  return (isToday ? "" : `${days.format(ms)}, `) + clock.format(ms);
}

export const state = (name) => name.replaceAll("_", " ");

const reasons = new Map([
  ["asked", "its program asked for the rollback"],
  ["past_deadline", "its deadline passed"],
  ["vote_refused", "a branch could not prepare"],
  ["vote_missing", "the vote of a branch was missing"],
  ["earlier_term", "the leader changed before it was decided"],
  ["only_read", "it changed nothing"],
]);
// Why a transaction was not committed.
export const cause = ({ why, reason }) => why || reasons.get(reason) || state(reason);

// What a transaction or saga waits for, without the error that the coordinator quotes in it, which may be long.
export function waitOf(one) {
  const errors = (one.branches ?? one.steps).map((each) => each.last_error).filter(Boolean);
  return errors.reduce((text, error) => text.replace(` (${error})`, ""), one.waiting_for);
}
