// Formats numbers, times and states for display.

const numbers = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const clock = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const days = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });

export const number = (value) => numbers.format(value < 10 ? value : Math.round(value));
export const pluralize = (count, singular, plural = `${singular}s`) =>
  `${number(count)} ${count === 1 ? singular : plural}`;
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

export function duration(ms) {
  if (ms < 1000) return `${number(Math.max(ms, 0))} ms`;
  if (ms < 120e3) return `${number(ms / 1000)} s`;
  if (ms < 7200e3) return `${number(ms / 60e3)} min`;
  return ms < 172800e3 ? `${number(ms / 3600e3)} h` : `${number(ms / 86400e3)} days`;
}

// Formats a time in the local time zone, with the date unless it is today.
export function time(ms) {
  const isToday = new Date(ms).toDateString() === new Date().toDateString();
  return (isToday ? "" : `${days.format(ms)}, `) + clock.format(ms);
}

export const state = (name) => name.replaceAll("_", " ");

const reasons = new Map([
  ["requested", "the application requested a rollback"],
  ["deadline_exceeded", "the deadline was exceeded"],
  ["vote_refused", "a branch could not prepare"],
  ["vote_missing", "a branch did not vote"],
  ["leader_changed", "the leader changed before the decision"],
  ["all_read_only", "all branches were read-only"],
]);
// Returns the reason why a transaction was not committed.
export const cause = ({ message, reason }) => message || reasons.get(reason) || state(reason);

// Returns `blocked_on` without the quoted errors, which may be long.
export function blockedOn(item) {
  const errors = (item.branches ?? item.steps).map((part) => part.last_error).filter(Boolean);
  return errors.reduce((text, error) => text.replace(` (${error})`, ""), item.blocked_on);
}
