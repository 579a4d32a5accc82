// One saga: what it waits for or how it ended, the attempts at its steps over time, and what can be done.
import { actions } from "actions.js";
import { now } from "cluster.js";
import { h } from "dom.js";
import { duration, state, time, waitOf } from "format.js";
import { facts, linkTo, quote, said, section, table, tag } from "components.js";
import { timeline } from "timeline.js";
import { detailPage } from "transaction.js";

const barsMax = 200; // of one step
const listedMax = 10;
const runs = (one) => ["running", "compensating"].includes(one.state);

function looksOf({ came_to, undoes }) {
  if (came_to === "done") return undoes ? { kind: "middle", name: "undone" } : { kind: "done", name: "done" };
  if (came_to === "error") return { kind: "failed", name: "failed" };
  return came_to === "refused" ? { kind: "pending", name: "refused" } : { kind: "early", name: "not yet" };
}

function barsOf(one, step) {
  const attempts = one.attempts.filter((each) => each.step === step.name).slice(-barsMax);
  const bars = attempts.map((each) => ({
    from: each.at_ms - each.took_ms,
    to: each.at_ms,
    note: each.text,
    ...looksOf(each),
  }));
  if (step.attempted_ms) bars.push({ from: step.attempted_ms, to: now(), kind: "early", name: "not answered yet" });
  if (step.next_attempt_in_ms && !one.paused) {
    const pause = { kind: "planned", name: "until the next attempt" };
    bars.unshift({ from: bars.at(-1)?.to ?? one.read_ms, to: one.read_ms + step.next_attempt_in_ms, ...pause });
  }
  return bars;
}

function sentence(one) {
  const ends = {
    done: "All of its steps are done.",
    compensated: "What it had done is undone.",
    forced: "An operator has ended it as it was.",
  };
  return [
    one.reason && ["It has turned back: ", said(one.reason), ". "],
    one.waiting_for ? ["It waits for ", said(waitOf(one)), "."] : ends[one.state],
  ];
}

function possible(one) {
  if (!runs(one)) return [];
  const action = (title, verb, act, explains, more) => ({
    title,
    explains,
    command: ["saga", verb, one.saga],
    path: `sagas/${one.saga}/act`,
    body: { act },
    ...more,
  });
  const undone = one.state === "compensating";
  const skip = ({ name }) =>
    action(`Skip ${name}`, "skip", "skip", `Records that you have ${undone ? "undone" : "done"} this step by hand.`, {
      command: ["saga", "skip", one.saga, name],
      flags: undone ? ["--compensated"] : [],
      body: { act: "skip", step: name, undone },
      asksOutput: !undone,
      isFinal: true,
    });
  const stuck = one.steps.filter((each) => each.last_error || each.state === "due");
  const mayTurnBack = !undone && !one.steps.some((each) => each.pivot && each.state !== "waiting");
  return [
    stuck.length > 0 &&
      !one.paused &&
      action("Retry now", "retry", "try_again", "Tries again at once what has failed."),
    one.paused
      ? action("Resume", "resume", "resume", "Lets it go on.")
      : action("Pause", "pause", "pause", "Attempts nothing new until it is resumed. Its deadline stays."),
    stuck.map(skip),
    mayTurnBack && action("Abort", "abort", "turn_back", "Undoes what it has done.", { isFinal: true }),
    action("End as it is", "force", "force", "Nothing more is done or undone.", { isFinal: true }),
  ];
}

function json(title, value) {
  return (
    ![null, undefined, ""].includes(value) &&
    h("details", h("summary", title), h("pre", JSON.stringify(value, null, 2)))
  );
}

function details(one) {
  const errors = one.steps.map((each) => each.last_error && quote(`${each.name}: ${each.last_error}`));
  const rows = one.steps.map((step) => ({ label: step.name, bars: barsOf(one, step) }));
  const steps = {
    Step: (each) => h("span", said(each.name), each.pivot && " (pivot)"),
    State: (each) => (each.last_error ? tag("failing", "warning") : tag(state(each.state))),
    "Done by": (each) => h("span", said(each.call), each.at && [" at ", said(each.at)]),
    "#Next attempt in": (each) => each.next_attempt_in_ms > 0 && duration(each.next_attempt_in_ms),
    Output: (each) => json("Show", each.output),
  };
  const attempts = {
    Answered: (each) => h("time", time(each.at_ms)),
    Step: (each) => h("span", each.undoes && "undo ", said(each.step)),
    "#Took": (each) => duration(each.took_ms),
    Result: (each) => h("span", looksOf(each).name, each.text && [": ", said(each.text)]),
  };
  const acts = {
    When: (each) => time(each.at_ms),
    What: (each) => h("span", state(each.act), " ", said(each.step)),
    Who: (each) => said(each.who),
    Why: (each) => said(each.why),
  };
  const latest = [...one.attempts].reverse();
  const earlier = latest.slice(listedMax, barsMax);
  return [
    h("h1", "Saga ", said(one.name), " ", tag(one.paused ? "paused" : one.state)),
    h("p.lead", sentence(one)),
    h("div.errors", errors),
    facts({
      Id: h("span.id", one.saga),
      Began: time(one.begun_ms),
      "With transaction": linkTo("transactions", one.saga.split(".")[0]),
      Deadline: one.state === "running" && one.deadline_ms > 0 && time(one.deadline_ms),
      Input: json("Show", one.input),
    }),
    rows.length > 0 && timeline(one.begun_ms, rows, runs(one) && { at: now(), name: "now" }),
    section("Steps", table(one.steps, steps, "It has no step yet.")),
    h("div", actions(possible(one)), one.acts.length > 0 && section("What operators did", table(one.acts, acts))),
    section(
      "Attempts",
      table(latest.slice(0, listedMax), attempts, "The history has no attempt of it."),
      earlier.length > 0 && h("details", h("summary", `${earlier.length} before these`), table(earlier, attempts)),
    ),
  ];
}

export const sagaPage = (id) => detailPage("saga", id, details);
