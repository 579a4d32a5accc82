// API client. Keeps the cluster status current and fails over to another member if the serving node goes down.
//
// All calls go to the node that served the page, which forwards them to the requested member, so a single
// tunnel or container port is enough.

const waitMs = 3000;
const requestTimeoutMs = 1500;

export const store = {
  status: undefined, // GET /v1/status, from the leader if there is one
  cluster: undefined, // GET /v1/cluster, from the same node
  caller: undefined, // GET /v1/caller, from the serving node
  error: "", // set while the fields above may be stale
  logoutError: "",
};
let clockAheadMs = 0;

// Returns the time on the coordinator's clock, because the browser's clock may be wrong.
export const now = () => performance.now() + clockAheadMs;

export const hasRole = (role) => store.caller?.grant.roles.includes(role) ?? false;

export function queryString(fields) {
  const query = new URLSearchParams(Object.entries(fields).filter(([, value]) => value)).toString();
  return query && `?${query}`;
}

// JSON reviver that preserves every digit of the numbers in saga inputs and outputs.
function preserveLongNumbers(key, value, context) {
  return typeof value === "number" && context?.source?.length > 15 && String(value) !== context.source
    ? JSON.rawJSON(context.source)
    : value;
}

// Sends a request to the serving node and returns its JSON response. Errors sent by a node or a proxy have a
// `code`.
export async function fetchJson(url, { timeoutMs = 8000, ...options }) {
  const response = await fetch(url, { ...options, cache: "no-store", signal: AbortSignal.timeout(timeoutMs) });
  const text = await response.text();
  if (!text.startsWith("{")) throw Object.assign(new Error(`HTTP status ${response.status}`), { code: "unknown" });
  const reply = JSON.parse(text, /[:,[]\s*-?[\d.]{16}/.test(text) ? preserveLongNumbers : undefined);
  if (response.ok) return reply;
  // The challenge has a parameter if the request had credentials.
  const isAnonymous = response.headers.get("WWW-Authenticate") === "Bearer";
  throw Object.assign(new Error(reply.message), { code: reply.code, isAnonymous });
}

// Calls the API. `member` is a node ID, "leader", or "self" for the serving node.
export async function callApi(path, query = {}, { member = "leader", body, timeoutMs } = {}) {
  const reply = await fetchJson(`v1/${path}${queryString(query)}`, {
    method: body ? "POST" : "GET",
    headers: { "Vow-Member": member, "Content-Type": "application/json" },
    body,
    timeoutMs,
  });
  if (+member && reply.node && reply.node !== member)
    throw new Error(`a different node responded at the address of ${member}`);
  return reply;
}

// Fetches data that only the leader has. A follower's empty list would falsely look healthy.
export async function callLeader(path, query) {
  const reply = await callApi(path, query);
  if (!reply.is_leader) throw new Error("the cluster has no leader");
  return reply;
}

async function refreshStatus(member, after) {
  const options = { member, timeoutMs: requestTimeoutMs + (after ? waitMs : 0) };
  const status = await callApi("status", { after, wait_ms: waitMs }, options);
  clockAheadMs = status.clock_ms - performance.now();
  if (status.version !== after) store.cluster = await callApi("cluster", {}, options);
  store.status = status;
}

// Opens the current view on the first member that responds, with the scheme of this page. Returns if none
// does.
async function failOver() {
  const probe = async (member) => {
    await fetch(`//${member.http}/livez`, { mode: "no-cors", signal: AbortSignal.timeout(requestTimeoutMs) });
    return member;
  };
  const others = store.cluster?.members.filter(({ http }) => http && http !== location.host) ?? [];
  const target = await Promise.any(others.map(probe)).catch(() => undefined);
  if (!target) return;
  location.replace(`//${target.http}/${queryString({ from: location.host, to: target.node })}${location.hash}`);
  await pause(10e3);
}

// Resolves after `ms`, or earlier when the page's visibility changes.
function pause(ms) {
  return new Promise((done) => {
    setTimeout(done, ms);
    document.onvisibilitychange = done;
  });
}

// Queries the serving node instead of the leader. Returns the warning to display, if any.
async function refreshWithoutLeader(leaderError) {
  try {
    await refreshStatus("self");
    return store.status.is_leader ? "" : `Cannot reach the leader: ${leaderError.message}`;
  } catch (error) {
    if (error.code) return `${location.host} returned an error: ${error.message}`;
    // Do not navigate away: an open dialog may show the result of an action.
    if (document.querySelector("dialog")) return `${location.host} is not responding.`;
    await failOver();
    return `${location.host} is not responding, and no other member is reachable. Retrying.`;
  }
}

// Updates the caller, whose token and grant may change at any time. Returns the error if the serving node
// denies access. Other errors are left to the status request.
async function refreshCaller() {
  if (store.caller?.authenticated === false) return;
  const options = { member: "self", timeoutMs: requestTimeoutMs };
  try {
    store.caller = await callApi("caller", {}, options);
    if (!hasRole("viewer")) await callApi("status", {}, options); // the rejection includes the remedy
  } catch (error) {
    if (error.code === "unauthenticated" || error.code === "forbidden") return error;
  }
}

// Polls the status and calls `onUpdate(hasChanged)` after each response. Returns the error when access is
// denied.
export async function watchStatus(onUpdate) {
  for (let failures = 0; ;) {
    const denial = await refreshCaller();
    if (denial) return denial;
    const before = store.status?.version;
    try {
      // Browsers limit connections per host, so a hidden tab does not long-poll.
      await refreshStatus("leader", failures === 0 && !document.hidden ? before : undefined);
      store.error = "";
      failures = 0;
    } catch (error) {
      store.error = await refreshWithoutLeader(error);
      failures += 1;
    }
    onUpdate(store.status?.version !== before);
    await pause(document.hidden ? 15e3 : Math.min(failures * 100, 2000));
  }
}
