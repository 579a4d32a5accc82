// Resources, with those that hold others up on top, and the processes that serve them.
import { askLeader, cell, now } from "cluster.js";
import { h } from "dom.js";
import { duration, number } from "format.js";
import { severity } from "overview.js";
import { filters, said, section, table, tag, view } from "components.js";

const rowsMax = 100;
const rateOverMs = 5000;
const troubles = {
  participant_down: "not served",
  resource_fails: "failing",
  resource_slow: "falls behind",
  hot_row: "contended",
};

const findingAbout = ({ resource }) => cell.status.findings.find((each) => each.resource === resource);

function health(resource) {
  const finding = findingAbout(resource);
  if (finding) return tag(troubles[finding.kind] ?? "needs attention", severity(finding));
  if (resource.instances === 0) return "not served";
  return resource.failing > 0 ? "retrying" : "well";
}

function backlog({ resource, backlog, oldest_xid }) {
  const href = oldest_xid ? view("transactions", { resource }) : view("sagas");
  return backlog === 0 ? 0 : h("a", { href }, number(backlog));
}

function served({ serves, serves_left_out }) {
  const names = serves.slice(0, 10).map((each) => each.resource);
  const more = serves.length - names.length + serves_left_out;
  return said(names.join(", ") + (more > 0 ? ` and ${number(more)} more` : ""));
}

function limited(rows, columns, ifEmpty) {
  const more = rows?.length > rowsMax && `${number(rows.length - rowsMax)} more are not shown. Find them by name.`;
  return [table(rows?.slice(0, rowsMax), columns, ifEmpty), h("p.remark", more)];
}

export function participantsPage(query) {
  const fits = (name) => name.includes(query.name ?? "");
  let resources;
  let sessions;
  const counts = []; // of confirmed commands, at each load of the last seconds

  function rate({ resource, done }) {
    while (counts.length > 1 && counts[1].at < now() - rateOverMs) counts.shift();
    const isQuiet = now() - counts.at(-1).at > 2000;
    const ms = (isQuiet ? now() : counts.at(-1).at) - counts[0].at;
    return ms < 500 ? "…" : `${number((Math.max(done - (counts[0].done.get(resource) ?? 0), 0) * 1000) / ms)} /s`;
  }
  const ofResources = {
    Resource: (each) => said(each.resource),
    State: health,
    "#Processes": (each) => each.instances,
    "#Backlog": backlog,
    "#Oldest": (each) => each.backlog > 0 && duration(each.oldest_ms),
    "#Confirmed": rate,
    "#Time for each": (each) => each.done > 0 && duration(each.confirms_in_ms),
    "Last error": (each) => said(each.last_error),
  };
  const ofSessions = {
    Process: (each) => said(each.process),
    State: (each) => (each.silent_ms < 2000 ? "connected" : `silent for ${duration(each.silent_ms)}`),
    Serves: served,
    "#At work": (each) => number(each.in_flight),
    "#Queued": (each) => number(each.queued),
  };
  return {
    async load() {
      const answers = await Promise.all([askLeader("resources"), askLeader("sessions")]);
      const urgency = (each) => (findingAbout(each) ? 1 + each.oldest_ms : 0);
      resources = answers[0].resources.filter((each) => fits(each.resource)).sort((a, b) => urgency(b) - urgency(a));
      sessions = answers[1].sessions.filter(
        (each) => fits(each.process) || each.serves.some((it) => fits(it.resource)),
      );
      counts.push({ at: now(), done: new Map(resources.map((each) => [each.resource, each.done])) });
    },
    draw: () => [
      h("h1", "Participants"),
      h("p.lead", "A backlog is what a database or a service was told to do, and has not confirmed yet."),
      filters(query, { name: ["Resource or process"] }, (entered) => view("participants", entered)),
      section("Resources", limited(resources, ofResources, "No resource was found.")),
      section("Processes", limited(sessions, ofSessions, "No process was found.")),
    ],
  };
}
