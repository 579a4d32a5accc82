// Chooses the page by the address, and draws it again whenever something has changed.
//
// A page is a function of its address that returns { load, draw }: load() asks the cell, draw() makes elements.
import { cell, follow } from "cluster.js";
import { h, update } from "dom.js";
import { capital } from "format.js";
import { sagasPage, transactionsPage } from "lists.js";
import { locksPage } from "locks.js";
import { nowPage, severity } from "overview.js";
import { participantsPage } from "participants.js";
import { tag, view } from "components.js";
import { sagaPage } from "saga.js";
import { transactionPage } from "transaction.js";

const sections = [
  { path: "", title: "Now", all: nowPage },
  { path: "transactions", title: "Transactions", all: transactionsPage, one: transactionPage },
  { path: "sagas", title: "Sagas", all: sagasPage, one: sagaPage },
  { path: "participants", title: "Participants", all: participantsPage },
  { path: "locks", title: "Locks", all: locksPage },
];
const main = document.querySelector("main");
const arrival = new URLSearchParams(location.search);
let movedFrom = arrival.get("from")?.match(/^[\w.:[\]-]+$/)?.[0];
let addresses; // of the members, when the page was loaded
let page;

function open() {
  const [, path, id, search] = location.hash.match(/^#\/(\w*)(?:\/(\w[\w.]*))?(?:\?(.*))?$/) ?? [];
  const query = Object.fromEntries(new URLSearchParams(search));
  const section = sections.find((each) => each.path === path) ?? sections[0];
  page?.close?.();
  page = { section, ...(id && section.one ? section.one(id) : section.all(query)) };
  main.replaceChildren();
  load(page);
  draw();
}

// One request at a time for each page. What changes meanwhile is asked for afterwards.
async function load(one) {
  one.isStale = true;
  if (one.isLoading || !cell.status || (one.isLoaded && document.hidden)) return;
  one.isLoading = true;
  while (one.isStale && one === page) {
    one.isStale = false;
    try {
      await one.load();
      one.problem = "";
    } catch (error) {
      one.problem = `This view is not up to date: ${error.message}`;
    }
    one.isLoaded = true;
    draw();
  }
  one.isLoading = false;
}

function navigation() {
  const count = cell.status?.findings.length ?? 0;
  document.title = `${count > 0 ? `(${count}) ` : ""}${page.section.title} · Vow`;
  const link = (each) =>
    h(
      "a",
      { href: view(each.path), "aria-current": each === page.section && "page" },
      each.title,
      each.path === "" && count > 0 && tag(count, severity(cell.status.findings[0])),
    );
  return [
    h("span.brand", h("img", { src: "console/icon.svg", alt: "" }), "Vow"),
    h("nav", { "aria-label": "Pages" }, sections.map(link)),
  ];
}

function draw() {
  const problem =
    cell.problem ||
    page.problem ||
    (cell.status?.leading === false && "No node leads, so this page shows only what one member knows.");
  // Behind a tunnel, a member's address may be that of something else on the reader's own machine.
  const isElsewhere = arrival.has("to") && cell.cluster?.members.every((each) => each.node !== arrival.get("to"));
  update(document.querySelector("header"), navigation());
  update(
    document.querySelector("#notices"),
    movedFrom && h("p", `${movedFrom} stopped answering, so this page has moved to ${location.host}.`),
    isElsewhere && h("p.critical", "This is another cell than the one that you were looking at."),
    problem && h("p.warning", capital(problem)),
  );
  if (cell.status) update(main, page.draw());
  main.setAttribute("aria-busy", !page.isLoaded);
  update(document.querySelector("footer"), `Served by ${location.host}. Times are in your time zone.`);
}

addEventListener("hashchange", () => {
  movedFrom = undefined;
  open();
  scrollTo(0, 0);
  main.focus({ preventScroll: true });
});
addEventListener("redraw", draw);
document.addEventListener("visibilitychange", () => load(page));
setInterval(() => document.hidden || draw(), 1000); // ages grow
history.replaceState(null, "", location.pathname + location.hash);
open();
follow((hasChanged) => {
  // The page's content policy names the members that it may move to. A new member needs a new policy.
  const members = cell.cluster?.members.map((each) => each.http);
  addresses ??= members;
  const hasNewMember = members?.some((each) => !addresses.includes(each));
  if (hasNewMember && !cell.problem && !document.querySelector("dialog")) location.reload();
  if (hasChanged || page.problem) load(page);
  draw();
});
