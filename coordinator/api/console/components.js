// Components shared by the pages.
import { queryString } from "./cluster.js";
import { h } from "./dom.js";
import { pluralize, state } from "./format.js";

// Matches a full xid or saga ID.
export const idPattern = /^[0-9a-v]{40}(\.\d+)?(\.end)?$/;

// Returns the URL of a view.
export const view = (path, query = {}) => `#/${path}${queryString(query)}`;

// Wraps text from participants or operators so that its direction cannot affect the surrounding text.
export const untrusted = (text) => text && h("bdi", text);

export const section = (title, ...children) => h("section", h("h2", title), children);
export const tag = (text, level = "") => h(`span.tag.${level}`, text);
export const quote = (text) => text && h("p.quote", untrusted(text));

// Abbreviates the ID to its suffix, which is the part that varies.
export function linkTo(kind, id) {
  return h("a.id", { href: view(`${kind}/${id}`), title: id }, `…${id.slice(-12)}`);
}

export const searchLink = (term) => h("a", { href: view("search", { q: term }) }, untrusted(term));
export const labelLinks = (labels) => labels.length > 0 && h("span", labels.map((label) => [searchLink(label), " "]));

// Shows the global row locks of a branch.
export const lockedRows = ({ locked_rows, row_summary }) =>
  locked_rows > 0 && h("span", untrusted(row_summary), ` (${pluralize(locked_rows, "row")})`);

// Shows a saga's activity, or else its state. Sleeping and waiting are normal, so they get no warning.
export function sagaTag(saga) {
  const needsOperator =
    ["blocked", "unassigned", "suspended"].includes(saga.activity) ||
    saga.run_error ||
    saga.steps.some((step) => step.last_error);
  return tag(state(saga.activity || (saga.paused ? "paused" : saga.state)), needsOperator ? "warning" : "");
}

// `columns` maps each heading to a function that renders the cell. A heading that starts with # marks a
// numeric column. On narrow screens each row becomes a card.
export function table(rows, columns, emptyText) {
  if (!rows) return h("p.empty", "Loading…");
  if (rows.length === 0) return h("p.empty", emptyText);
  const all = Object.entries(columns).map(([heading, cell]) => ({
    label: heading.replace("#", ""),
    kind: heading.startsWith("#") ? "number" : "",
    cell,
  }));
  const headings = all.map(({ label, kind }) => h(`th.${kind}`, { scope: "col" }, label));
  const cells = (row) => all.map(({ label, kind, cell }) => h(`td.${kind}`, { "data-label": label }, cell(row)));
  const body = rows.map((row) => h("tr", cells(row)));
  return h("table", h("thead", h("tr", headings)), h("tbody", body));
}

export function definitionList(all) {
  const known = Object.entries(all).filter(([, value]) => value);
  const items = known.map(([name, value]) => h("div", h("dt", name), h("dd", value)));
  return h("dl", items);
}

// `choices` is a list of [text, href, isCurrent].
export function tabs(label, choices) {
  const links = choices.map(([text, href, current]) => h("a", { href, "aria-current": current && "true" }, text));
  return h("nav.tabs", { "aria-label": label }, links);
}

// Renders a form bound to the view's query. `fields` maps names to [label] or [label, { value: text }].
// `target` builds the URL from the entered values.
export function filters(query, fields, target) {
  const onsubmit = (event) => {
    event.preventDefault();
    const entered = [...new FormData(event.target)].map(([name, value]) => [name, value.trim()]);
    location.hash = target(Object.fromEntries(entered));
  };
  const field = ([name, [label, choices]]) => {
    const option = ([value, text]) => h("option", { value, selected: value === query[name] }, text);
    const control = choices
      ? h("select", { name }, Object.entries(choices).map(option))
      : h("input", { name, value: query[name], autocapitalize: "off", spellcheck: "false" });
    return h("label", label, control);
  };
  return h("form.filters", { onsubmit, role: "search" }, Object.entries(fields).map(field), h("button", "Search"));
}
