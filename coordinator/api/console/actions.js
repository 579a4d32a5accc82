// What an operator can do. Each action shows the command that does the same, and asks who does it and why.
//
// An action is { title, explains, command, path, body }, where `command` has the words after `vow`. It may have
// `flags` for the command, `isFinal` if it cannot be taken back, and `asksOutput` if it takes JSON.
import { ask } from "cluster.js";
import { h, update } from "dom.js";
import { section } from "components.js";

// Names come from participants, and the command may be pasted into a shell.
function shellWord(word) {
  if (/^[\w./:,-]+$/.test(word)) return word;
  if (/^[ -&(-[\]-~]*$/.test(word)) return `'${word}'`;
  const byte = (one) => `\\x${one.toString(16).padStart(2, "0")}`;
  return `$'${word.replace(/[^\w ./:,-]/gu, (one) => [...new TextEncoder().encode(one)].map(byte).join(""))}'`;
}

function commandOf({ command, flags = [] }, why, output) {
  const [group, verb, ...names] = command;
  const result = output ? ["--result", output] : [];
  const options = [...flags, ...result, "--endpoints", location.origin, "--reason", why || "why"];
  const rest = names.some((each) => each.startsWith("-")) ? [...options, "--", ...names] : [...names, ...options];
  return h("code.command", ["vow", group, verb, ...rest].map(shellWord).join(" "));
}

async function carryOut(action, { who, why, output }) {
  let body = JSON.stringify({ ...action.body, who, why });
  if (output) {
    try {
      JSON.parse(output);
    } catch (error) {
      throw new Error(`Nothing was done. The output must be JSON: ${error.message}`);
    }
    body = `${body.slice(0, -1)},"output":${output}}`; // as it was typed, so that no number is rounded
  }
  await ask(action.path, {}, { body, timeoutMs: 20e3 }).catch(({ code, message }) => {
    const isUnknown = !code || code === "unknown";
    throw new Error(`${isUnknown ? "It may or may not have been done" : "It was not done"}: ${message}`);
  });
}

let operator = "";

function confirm(action) {
  const command = h("div", commandOf(action));
  const result = h("p.result", { role: "alert" });
  const submit = h(`button.${action.isFinal ? "critical" : "primary"}`, action.title);
  const close = h("button", { type: "button", onclick: () => dialog.close() }, "Cancel");
  const entered = () => Object.fromEntries(new FormData(form));
  const onsubmit = async (event) => {
    event.preventDefault();
    operator = entered().who;
    submit.disabled = true;
    try {
      await carryOut(action, entered());
      update(result, "It is done.");
      update(close, "Close");
      close.focus();
    } catch (error) {
      update(result, error.message);
      submit.disabled = false;
    }
  };
  const form = h(
    "form",
    { onsubmit, oninput: () => update(command, commandOf(action, entered().why, entered().output)) },
    h("h2", { id: "action" }, action.title),
    h("p", action.explains, action.isFinal && h("b", " This cannot be taken back.")),
    h("label", "Your name", h("input", { name: "who", required: true, maxlength: 128, value: operator })),
    h("label", "Reason, for the record", h("input", { name: "why", required: true, maxlength: 1024 })),
    action.asksOutput && h("label", "Its output as JSON, if later steps need it", h("input", { name: "output" })),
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
  return h("button", { "data-key": JSON.stringify(action), onclick: () => confirm(action) }, `${action.title}…`);
}

export function actions(all) {
  const row = (each) => h("div.action", button(each), h("div", h("p", each.explains), commandOf(each)));
  const possible = all.flat().filter(Boolean);
  return possible.length > 0 && section("What you can do", h("div.card", possible.map(row)));
}
