// Admin actions. Each shows the equivalent CLI command and prompts for a reason. Only operators see them.
//
// An action is { title, description, command, path, body }, where `command` holds the arguments of `vow`.
// Optional: `flags` for the command, `isFinal` if it is irreversible, `json` if it accepts a JSON value, as
// { label, field, flag }, and `isAnonymous` if the request takes no name and reason. `describe(reply)`
// replaces the confirmation.
import { callApi, hasRole, store } from "./cluster.js";
import { h, update } from "./dom.js";
import { section } from "./components.js";

// Quotes an argument: names come from participants, and the command may be pasted into a shell.
function shellQuote(word) {
  if (/^[\w./:,-]+$/.test(word)) return word;
  if (/^[ -&(-[\]-~]*$/.test(word)) return `'${word}'`;
  const byte = (value) => `\\x${value.toString(16).padStart(2, "0")}`;
  return `$'${word.replace(/[^\w ./:,-]/gu, (char) => [...new TextEncoder().encode(char)].map(byte).join(""))}'`;
}

function renderCommand({ command, flags = [], json, isAnonymous }, reason, output) {
  const [group, verb, ...names] = command;
  const value = output ? [json.flag, output] : [];
  const audit = isAnonymous ? [] : ["--reason", reason || "REASON"];
  const options = [...flags, ...value, "--endpoints", location.origin, ...audit];
  const rest = names.some((item) => item.startsWith("-")) ? [...options, "--", ...names] : [...names, ...options];
  return h("code.command", ["vow", group, verb, ...rest].map(shellQuote).join(" "));
}

async function execute(action, { operator_name = "principal", reason, output }) {
  // With authentication, the form has no name and the node records the principal.
  let body = JSON.stringify({ ...action.body, ...(!action.isAnonymous && { operator_name, reason }) });
  if (output) {
    try {
      JSON.parse(output);
    } catch (error) {
      throw new Error(`Not submitted: the value is not valid JSON: ${error.message}`);
    }
    // The value is inserted verbatim, so that large numbers are not rounded.
    body = `{"${action.json.field}":${output}${body === "{}" ? "" : ","}${body.slice(1)}`;
  }
  return callApi(action.path, {}, { body, timeoutMs: 20e3 }).catch(({ code, message }) => {
    const isUnknown = !code || code === "unknown";
    throw new Error(`${isUnknown ? "The action may or may not have been applied" : "The action failed"}: ${message}`);
  });
}

let operator = "";

function confirm(action) {
  const command = h("div", renderCommand(action));
  const result = h("p.result", { role: "alert" });
  const submit = h(`button.${action.isFinal ? "critical" : "primary"}`, action.title);
  const close = h("button", { type: "button", onclick: () => dialog.close() }, "Cancel");
  const entered = () => Object.fromEntries(new FormData(form));
  const onsubmit = async (event) => {
    event.preventDefault();
    operator = entered().operator_name ?? operator;
    submit.disabled = true;
    try {
      const reply = await execute(action, entered());
      update(result, action.describe?.(reply) ?? "Action completed.");
      update(close, "Close");
      close.focus();
    } catch (error) {
      update(result, error.message);
      submit.disabled = false;
    }
  };
  const form = h(
    "form",
    { onsubmit, oninput: () => update(command, renderCommand(action, entered().reason, entered().output)) },
    h("h2", { id: "action" }, action.title),
    h("p", action.description, action.isFinal && h("b", " This cannot be undone.")),
    !action.isAnonymous &&
      !store.caller.authenticated &&
      h("label", "Your name", h("input", { name: "operator_name", required: true, maxlength: 128, value: operator })),
    !action.isAnonymous && h("label", "Reason (logged)", h("input", { name: "reason", required: true, maxlength: 1024 })),
    action.json && h("label", `${action.json.label} as JSON (optional)`, h("input", { name: "output" })),
    command,
    result,
    h("div.buttons", close, submit),
  );
  const dialog = h("dialog", { "aria-labelledby": "action" }, form);
  dialog.onclose = () => dialog.remove();
  document.body.append(dialog);
  dialog.showModal();
}

export function button(action) {
  if (!hasRole("operator")) return false;
  return h("button", { "data-key": JSON.stringify(action), onclick: () => confirm(action) }, `${action.title}…`);
}

export function actions(all) {
  const row = (item) => h("div.action", button(item), h("div", h("p", item.description), renderCommand(item)));
  const available = all.flat().filter(Boolean);
  return hasRole("operator") && available.length > 0 && section("Actions", h("div.card", available.map(row)));
}
