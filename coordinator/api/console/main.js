// Routes the URL to a page and redraws the page when its data changes.
//
// A page is a function of the URL that returns { load, draw }: load() fetches data and draw() returns
// elements.
import { store, watchStatus } from "./cluster.js";
import { clusterLinks, followOwner, placementNotices } from "./clusters.js";
import { h, update } from "./dom.js";
import { capitalize } from "./format.js";
import { sagasPage, transactionsPage } from "./lists.js";
import { locksPage } from "./locks.js";
import { account, loginForm } from "./login.js";
import { overviewPage, severity } from "./overview.js";
import { participantsPage } from "./participants.js";
import { tag, view } from "./components.js";
import { sagaPage } from "./saga.js";
import { searchPage } from "./search.js";
import { transactionPage } from "./transaction.js";

const sections = [
  { path: "", title: "Overview", list: overviewPage },
  { path: "transactions", title: "Transactions", list: transactionsPage, detail: transactionPage },
  { path: "sagas", title: "Sagas", list: sagasPage, detail: sagaPage },
  { path: "participants", title: "Participants", list: participantsPage },
  { path: "locks", title: "Locks", list: locksPage },
  { path: "search", title: "Search", list: searchPage },
];
const main = document.querySelector("main");
const failoverParams = new URLSearchParams(location.search);
let movedFrom = failoverParams.get("from")?.match(/^[\w.:[\]-]+$/)?.[0];
let mayFollow = !failoverParams.has("followed"); // wrong links between consoles must not cause a loop
let isDenied = false; // the login form replaces all pages until the next reload
let page;

function open() {
  if (isDenied) return;
  const [, path, id, search] = location.hash.match(/^#\/(\w*)(?:\/(\w[\w.]*))?(?:\?(.*))?$/) ?? [];
  const query = Object.fromEntries(new URLSearchParams(search));
  const section = sections.find((entry) => entry.path === path) ?? sections[0];
  page?.close?.();
  page = { section, subject: id ?? query.q, ...(id && section.detail ? section.detail(id) : section.list(query)) };
  main.replaceChildren();
  load(page);
  draw();
}

// Loads a page's data, with at most one request in flight. A change during the request triggers another.
async function load(target) {
  target.isStale = true;
  if (target.isLoading || !store.status || (target.isLoaded && document.hidden)) return;
  if (followOwner(target.subject, mayFollow)) return;
  target.isLoading = true;
  while (target.isStale && target === page) {
    target.isStale = false;
    try {
      await target.load();
      target.error = "";
    } catch (error) {
      target.error = `This view may be stale: ${error.message}`;
    }
    target.isLoaded = true;
    draw();
  }
  target.isLoading = false;
}

function navigation() {
  const count = store.status?.findings.length ?? 0;
  document.title = `${count > 0 ? `(${count}) ` : ""}${page.section.title} · Vow`;
  const link = (entry) =>
    h(
      "a",
      { href: view(entry.path), "aria-current": entry === page.section && "page" },
      entry.title,
      entry.path === "" && count > 0 && tag(count, severity(store.status.findings[0])),
    );
  return [
    h("span.brand", h("img", { src: "console/icon.svg", alt: "" }), "Vow"),
    h("nav", { "aria-label": "Pages" }, sections.map(link)),
    account(),
  ];
}

const failoverNotice = () => movedFrom && h("p", `${movedFrom} stopped responding. Switched to ${location.host}.`);

function showLogin(denial) {
  isDenied = true;
  page.close?.();
  store.status = undefined;
  document.title = "Log in · Vow";
  document.querySelector("dialog")?.close();
  update(document.querySelector("header"));
  update(document.querySelector("#notices"), failoverNotice());
  main.replaceChildren(loginForm(denial));
  main.removeAttribute("aria-busy");
  main.querySelector("input").focus();
}

function draw() {
  if (isDenied) return;
  const error =
    store.error ||
    page.error ||
    (store.status?.is_leader === false &&
      "The cluster has no leader. This page shows only the local state of a single member.");
  // Behind a tunnel, a member's address may reach an unrelated cluster on the user's machine.
  const isOtherCluster =
    failoverParams.has("to") && store.cluster?.members.every((member) => member.node !== failoverParams.get("to"));
  update(document.querySelector("header"), navigation());
  update(
    document.querySelector("#notices"),
    failoverNotice(),
    placementNotices(page.subject),
    store.logoutError && h("p.critical", store.logoutError),
    isOtherCluster && h("p.critical", "This is a different cluster from the one you were viewing."),
    error && h("p.warning", capitalize(error)),
  );
  if (store.status) update(main, page.draw());
  main.setAttribute("aria-busy", !page.isLoaded);
  update(document.querySelector("footer"), `Served by ${location.host}. Times are in your time zone.`, clusterLinks());
}

addEventListener("hashchange", () => {
  movedFrom = undefined;
  mayFollow = true;
  open();
  scrollTo(0, 0);
  main.focus({ preventScroll: true });
});
addEventListener("redraw", draw);
document.addEventListener("visibilitychange", () => load(page));
setInterval(() => document.hidden || draw(), 1000); // refreshes the displayed ages
history.replaceState(null, "", location.pathname + location.hash);
open();
watchStatus((hasChanged) => {
  if (hasChanged || page.error) load(page);
  draw();
}).then(showLogin);
