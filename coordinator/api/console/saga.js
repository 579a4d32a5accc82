// Saga detail page: state, timeline of step attempts, and admin actions.
import { actions } from "./actions.js";
import { now } from "./cluster.js";
import { h } from "./dom.js";
import { duration, state, time, blockedOn } from "./format.js";
import { definitionList, linkTo, quote, untrusted, section, table, tag } from "./components.js";
import { timeline } from "./timeline.js";
import { detailPage } from "./transaction.js";

const maxBars = 200; // per step
const maxListed = 10;
const isActive = (saga) => ["running", "compensating"].includes(saga.state);

function attemptStyle({ result, compensation }) {
  if (result === "completed")
    return compensation ? { kind: "middle", name: "compensated" } : { kind: "done", name: "completed" };
  if (result === "error") return { kind: "failed", name: "failed" };
  return result === "refused" ? { kind: "pending", name: "refused" } : { kind: "early", name: "pending" };
}

function barsOf(saga, step) {
  const attempts = saga.attempts.filter((attempt) => attempt.step === step.name).slice(-maxBars);
  const bars = attempts.map((attempt) => ({
    from: attempt.at_ms - attempt.duration_ms,
    to: attempt.at_ms,
    note: attempt.error,
    ...attemptStyle(attempt),
  }));
  if (step.attempted_ms) bars.push({ from: step.attempted_ms, to: now(), kind: "early", name: "in flight" });
  if (step.next_attempt_in_ms && !saga.paused) {
    const pause = { kind: "planned", name: "backoff" };
    bars.unshift({ from: bars.at(-1)?.to ?? saga.read_ms, to: saga.read_ms + step.next_attempt_in_ms, ...pause });
  }
  return bars;
}

function summary(saga) {
  const ends = {
    completed: "All steps completed.",
    compensated: "All executed steps were compensated.",
    forced: "An operator forced the saga to end.",
  };
  return [
    saga.reason && ["Aborted: ", untrusted(saga.reason), ". "],
    saga.blocked_on ? ["Waiting for ", untrusted(blockedOn(saga)), "."] : ends[saga.state],
  ];
}

function availableActions(saga) {
  if (!isActive(saga)) return [];
  const action = (title, verb, name, description, more) => ({
    title,
    description,
    command: ["saga", verb, saga.saga],
    path: `sagas/${saga.saga}/actions`,
    body: { action: name },
    ...more,
  });
  const compensated = saga.state === "compensating";
  const skip = ({ name }) =>
    action(`Skip ${name}`, "skip", "skip", `Marks the step as manually ${compensated ? "compensated" : "completed"}.`, {
      command: ["saga", "skip", saga.saga, name],
      flags: compensated ? ["--compensated"] : [],
      body: { action: "skip", step: name, compensated },
      asksOutput: !compensated,
      isFinal: true,
    });
  const stuck = saga.steps.filter((step) => step.last_error || step.state === "ready");
  const canAbort = !compensated && !saga.steps.some((step) => step.pivot && step.state !== "waiting");
  return [
    stuck.length > 0 && !saga.paused && action("Retry now", "retry", "retry_now", "Retries the failing steps immediately."),
    saga.paused
      ? action("Resume", "resume", "resume", "Continues the saga.")
      : action("Pause", "pause", "pause", "Starts no new attempts until resumed. The deadline still applies."),
    stuck.map(skip),
    canAbort && action("Abort", "abort", "abort", "Compensates the executed steps.", { isFinal: true }),
    action("Force end", "force", "force", "Ends the saga without executing or compensating further steps.", {
      isFinal: true,
    }),
  ];
}

function json(title, value) {
  return (
    ![null, undefined, ""].includes(value) &&
    h("details", h("summary", title), h("pre", JSON.stringify(value, null, 2)))
  );
}

function details(saga) {
  const errors = saga.steps.map((step) => step.last_error && quote(`${step.name}: ${step.last_error}`));
  const rows = saga.steps.map((step) => ({ label: step.name, bars: barsOf(saga, step) }));
  const steps = {
    Step: (row) => h("span", untrusted(row.name), row.pivot && " (pivot)"),
    State: (row) => (row.last_error ? tag("failing", "warning") : tag(state(row.state))),
    Executor: (row) => h("span", untrusted(row.call), row.process && [" at ", untrusted(row.process)]),
    "#Next attempt in": (row) => row.next_attempt_in_ms > 0 && duration(row.next_attempt_in_ms),
    Output: (row) => json("Show", row.output),
  };
  const attempts = {
    Time: (row) => h("time", time(row.at_ms)),
    Step: (row) => h("span", row.compensation && "compensate ", untrusted(row.step)),
    "#Duration": (row) => duration(row.duration_ms),
    Result: (row) => h("span", attemptStyle(row).name, row.error && [": ", untrusted(row.error)]),
  };
  const actionColumns = {
    Time: (row) => time(row.at_ms),
    Action: (row) => h("span", state(row.action), " ", untrusted(row.step)),
    Operator: (row) => untrusted(row.operator_name),
    Reason: (row) => untrusted(row.reason),
  };
  const latest = [...saga.attempts].reverse();
  const earlier = latest.slice(maxListed, maxBars);
  return [
    h("h1", "Saga ", untrusted(saga.name), " ", tag(saga.paused ? "paused" : saga.state)),
    h("p.lead", summary(saga)),
    h("div.errors", errors),
    definitionList({
      ID: h("span.id", saga.saga),
      Started: time(saga.start_time_ms),
      Transaction: linkTo("transactions", saga.saga.split(".")[0]),
      Deadline: saga.state === "running" && saga.deadline_ms > 0 && time(saga.deadline_ms),
      Input: json("Show", saga.input),
    }),
    rows.length > 0 && timeline(saga.start_time_ms, rows, isActive(saga) && { at: now(), name: "now" }),
    section("Steps", table(saga.steps, steps, "No steps yet.")),
    h(
      "div",
      actions(availableActions(saga)),
      saga.actions.length > 0 && section("Admin actions", table(saga.actions, actionColumns)),
    ),
    section(
      "Attempts",
      table(latest.slice(0, maxListed), attempts, "No attempts in the history."),
      earlier.length > 0 && h("details", h("summary", `${earlier.length} earlier`), table(earlier, attempts)),
    ),
  ];
}

export const sagaPage = (id) => detailPage("saga", id, details);
