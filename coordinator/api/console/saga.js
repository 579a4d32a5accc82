// Saga detail page: state, timeline of step attempts, and admin actions.
import { actions } from "./actions.js";
import { now } from "./cluster.js";
import { h } from "./dom.js";
import { duration, state, time, blockedOn } from "./format.js";
import {
  definitionList,
  labelLinks,
  linkTo,
  quote,
  sagaTag,
  searchLink,
  section,
  table,
  tag,
  untrusted,
} from "./components.js";
import { timeline } from "./timeline.js";
import { detailPage } from "./transaction.js";

const maxBars = 200; // per step
const maxListed = 10;
const isActive = (saga) => ["running", "compensating"].includes(saga.state);
const isWaiting = (step) => ["sleeping", "awaiting_signal"].includes(step.state);
const signalResults = {
  accepted: "Signal accepted.",
  duplicate: "Signal ignored: the saga has already accepted a signal with this name.",
  timed_out: "Signal ignored: the step that waited for it has timed out.",
  saga_finished: "Signal ignored: the saga has finished, was aborted or never existed.",
};

function attemptStyle({ result, compensation }) {
  if (result === "completed")
    return compensation ? { kind: "middle", name: "compensated" } : { kind: "done", name: "completed" };
  if (result === "error" || result === "unresolved") return { kind: "failed", name: "failed" };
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
  if (isWaiting(step)) bars.push({ from: step.ready_ms, to: now(), kind: "planned", name: state(step.state) });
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
  const skipDescription = `Marks the step as manually ${compensated ? "compensated" : "completed"}. Before you do its work, pause the saga and check that no attempt took effect.`;
  const resumeDescription = saga.suspended
    ? "Continues the restored saga. First skip the steps that it completed after the backup, or they may run twice."
    : "Continues the saga.";
  const skip = ({ name }) =>
    action(`Skip ${name}`, "skip", "skip", skipDescription, {
      command: ["saga", "skip", saga.saga, name],
      flags: compensated ? ["--compensated"] : [],
      body: { action: "skip", step: name, compensated },
      json: !compensated && { label: "Step output", field: "output", flag: "--step-output" },
      isFinal: true,
    });
  const newKey = ({ name }) =>
    action(
      `Retry ${name} with a new key`,
      "retry",
      "new_key",
      "Sends the rejected step with a new idempotency key. Verify first that it has had no effect.",
      { flags: ["--new-key", "--step", name], body: { action: "new_key", step: name }, isFinal: true },
    );
  const sendSignal = ({ signal }) => ({
    title: `Send signal ${signal}`,
    description: "Completes the waiting step. Only the first signal of this name counts.",
    command: ["saga", "signal", saga.saga, signal],
    path: `sagas/${saga.saga}/signals/${signal}`,
    json: { label: "Body", field: "body", flag: "--body" },
    describe: ({ result }) => signalResults[result],
    isAnonymous: true,
    isFinal: true,
  });
  const stuck = saga.steps.filter((step) => step.last_error || step.state === "ready");
  const canRetry = !saga.paused && (saga.run_error || stuck.some((step) => step.state !== "blocked"));
  const canAbort = !compensated && !saga.steps.some((step) => step.pivot && step.state !== "waiting");
  return [
    saga.steps.filter((step) => step.state === "awaiting_signal").map(sendSignal),
    canRetry && action("Retry now", "retry", "retry_now", "Retries the failing steps or function immediately."),
    saga.steps.filter((step) => step.rejected).map(newKey),
    saga.paused
      ? action("Resume", "resume", "resume", resumeDescription)
      : action("Pause", "pause", "pause", "Starts no new attempts until resumed. The deadline still applies."),
    [...stuck, ...saga.steps.filter((step) => step.state === "sleeping")].map(skip),
    canAbort && action("Abort", "abort", "abort", "Compensates the executed steps.", { isFinal: true }),
    action("Force end", "force", "force", "Ends the saga without compensation. The effects of its steps remain.", {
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

// Describes what the step does: its call, its sleep or its wait.
function stepAction(step) {
  return h(
    "span",
    step.kind === "call" ? untrusted(step.call) : state(step.kind),
    step.signal && [" ", untrusted(step.signal)],
    step.process && [" at ", untrusted(step.process)],
    step.due_ms > 0 && ` until ${time(step.due_ms)}`,
    step.timed_out && ", timed out",
    step.condition && [", when ", untrusted(step.condition)],
  );
}

function properties(saga) {
  const unusable = saga.result_error && ["unusable: ", untrusted(saga.result_error)];
  return definitionList({
    ID: h("span.id", saga.saga),
    Started: time(saga.start_time_ms),
    "Started by": untrusted(saga.principal),
    Key: saga.key && !saga.generated_key && searchLink(saga.key),
    Labels: labelLinks(saga.labels),
    Transaction: !saga.key && linkTo("transactions", saga.saga.split(".")[0]),
    "On end of": saga.saga.endsWith(".end") && linkTo("sagas", saga.saga.slice(0, -4)),
    Deadline: saga.state === "running" && saga.deadline_ms > 0 && time(saga.deadline_ms),
    Function: saga.is_code && (untrusted(saga.process) || "not running"),
    Input: json("Show", saga.input),
    Result: unusable || json("Show", saga.result),
    "On end": saga.on_end && (isActive(saga) ? "called when the saga finishes" : linkTo("sagas", saga.on_end)),
  });
}

function details(saga) {
  const errors = saga.steps.map((step) => step.last_error && quote(`${step.name}: ${step.last_error}`));
  const rows = saga.steps.map((step) => ({ label: step.name, bars: barsOf(saga, step) }));
  const steps = {
    Step: (row) => h("span", untrusted(row.name), row.pivot && " (pivot)"),
    State: (row) =>
      row.last_error
        ? tag(row.state === "blocked" ? "blocked" : row.rejected ? "rejected" : "failing", "warning")
        : tag(state(row.state)),
    Action: stepAction,
    "#Next attempt in": (row) => row.next_attempt_in_ms > 0 && duration(row.next_attempt_in_ms),
    Output: (row) => {
      if (row.output_error) return ["unusable: ", untrusted(row.output_error)];
      return row.output_omitted ? "too large to show" : json("Show", row.output);
    },
  };
  const signals = {
    Signal: (row) => untrusted(row.name),
    Body: (row) => (row.body_omitted ? "too large to show" : json("Show", row.body)),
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
    h("h1", "Saga ", untrusted(saga.name), " ", sagaTag(saga)),
    h("p.lead", summary(saga)),
    h("div.errors", errors, quote(saga.run_error)),
    properties(saga),
    rows.length > 0 && timeline(saga.start_time_ms, rows, isActive(saga) && { at: now(), name: "now" }),
    section("Steps", table(saga.steps, steps, "No steps yet.")),
    saga.signals.length > 0 && section("Signals", table(saga.signals, signals)),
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
