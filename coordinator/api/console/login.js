// The login form and the signed-in principal. The node stores the token in a cookie that scripts cannot read.
//
// A login or logout reloads the page, which discards the data of the previous principal.
import { callApi, fetchJson, store } from "./cluster.js";
import { untrusted } from "./components.js";
import { h, redraw, update } from "./dom.js";
import { capitalize } from "./format.js";

const deleteCookie = () => fetchJson("console/logout", { method: "POST" });

async function logIn(token) {
  if (!isSecureContext) throw new Error("the token was not sent, because this page does not use https://");
  await fetchJson("console/login", { method: "POST", headers: { Authorization: `Bearer ${token}` } });
  const caller = await callApi("caller", {}, { member: "self" }).catch(() => undefined);
  if (!caller?.token_id) throw new Error("the login did not take effect; allow cookies for this site and retry");
  location.reload();
}

async function logOut() {
  try {
    await deleteCookie();
    location.reload();
  } catch (error) {
    store.logoutError = `You are still logged in, because the logout failed: ${error.message}`;
    redraw();
  }
}

// Formats an error of the node, which quotes commands in backticks and starts with the call if a role is
// missing.
function describe({ code, message }) {
  const text = capitalize(code === "forbidden" ? message.replace(/^\S+(?= requires)/, "the console") : message);
  return text.split("`").map((part, i) => (i % 2 ? h("code", part) : part));
}

// Returns the login form. `denial` is the error with which the node rejected the browser's credentials.
export function loginForm(denial) {
  const { isAnonymous } = denial;
  // The form must mean that the user is logged out. A rejected token would also hide a client certificate.
  if (!isAnonymous) deleteCookie().catch(() => {});
  const result = h("p.critical", { role: "alert" }, !isAnonymous && describe(denial));
  const input = h("input", { name: "token", type: "password", required: true, autocomplete: "current-password" });
  const onsubmit = (event) => {
    event.preventDefault();
    update(result);
    logIn(input.value.trim()).catch((error) => update(result, describe(error)));
  };
  return h(
    "form.card.login",
    { onsubmit, method: "post" },
    h("h1", "Log in to Vow"),
    result,
    h("label", "Token", input),
    h("button.primary", "Log in"),
    h(
      "small",
      "An admin can create a token and grant it a role:",
      h("code.command", "vow token create NAME\nvow grant set token:NAME --role viewer"),
    ),
  );
}

// Returns the principal and its highest role, or nothing if authentication is disabled.
export function account() {
  if (!store.caller?.authenticated) return false;
  const { grant, token_id } = store.caller;
  return h(
    "div.account",
    h("span", untrusted(grant.principal), " ", h("span.tag", grant.roles.at(-1))),
    token_id && h("button", { onclick: logOut }, "Log out"),
  );
}
