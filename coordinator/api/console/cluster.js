// Asks the cell, keeps its status up to date, and moves to another member if the node that serves the page is gone.
//
// All calls go to the node that serves the page, which passes them on to the member that they name. So one tunnel or
// one port of a container is enough.

const waitMs = 3000;
const patienceMs = 1500;

export const cell = {
  status: undefined, // GET /v1/status, of the leader if there is one
  cluster: undefined, // GET /v1/cluster, likewise
  problem: "", // why these two may be out of date
};
let clockAheadMs = 0;

// By the coordinator's clock, since the reader's may be wrong.
export const now = () => performance.now() + clockAheadMs;

export function queryOf(fields) {
  const query = new URLSearchParams(Object.entries(fields).filter(([, value]) => value)).toString();
  return query && `?${query}`;
}

// Inputs and outputs of sagas may have numbers that JavaScript would round.
function exactly(key, value, context) {
  return Math.abs(value) > Number.MAX_SAFE_INTEGER && context?.source && typeof value === "number"
    ? JSON.rawJSON(context.source)
    : value;
}

// `member`: a node's id, "leader", or "" for the node that serves the page. An error has a `code` if a node has answered.
export async function ask(path, query = {}, { member = "leader", body, timeoutMs = 8000 } = {}) {
  const response = await fetch(`v1/${path}${queryOf(query)}`, {
    method: body ? "POST" : "GET",
    headers: { "Vow-Member": member, "Content-Type": "application/json" },
    body,
    cache: "no-store",
    signal: AbortSignal.timeout(timeoutMs),
  });
  const text = await response.text();
  const answer = JSON.parse(text, /[:,[]\s*-?\d{16}/.test(text) ? exactly : undefined);
  if (!response.ok) throw Object.assign(new Error(answer.why), { code: answer.code });
  if (+member && answer.node && answer.node !== member) throw new Error(`another node has the address of ${member}`);
  return answer;
}

// For what only the leader knows. An empty list from another node would look like good news.
export async function askLeader(path, query) {
  const answer = await ask(path, query);
  if (!answer.leading) throw new Error("no node leads at the moment");
  return answer;
}

async function look(member, after) {
  const how = { member, timeoutMs: patienceMs + (after ? waitMs : 0) };
  const status = await ask("status", { after, wait_ms: waitMs }, how);
  clockAheadMs = status.clock_ms - performance.now();
  if (status.version !== after) cell.cluster = await ask("cluster", {}, how);
  cell.status = status;
}

// Opens the same view at the first member that answers. Returns if none does.
async function move() {
  const lives = async (member) => {
    await fetch(`http://${member.http}/livez`, { mode: "no-cors", signal: AbortSignal.timeout(patienceMs) });
    return member;
  };
  const others = cell.cluster?.members.filter(({ http }) => http && http !== location.host) ?? [];
  const there = await Promise.any(others.map(lives)).catch(() => undefined);
  if (!there) return;
  location.replace(`http://${there.http}/${queryOf({ from: location.host, to: there.node })}${location.hash}`);
  await pause(10e3);
}

// It ends early when the page is shown or hidden.
function pause(ms) {
  return new Promise((done) => {
    setTimeout(done, ms);
    document.onvisibilitychange = done;
  });
}

// Asks the node that serves the page instead. Returns what the reader should know.
async function withoutLeader(why) {
  try {
    await look("");
    return cell.status.leading ? "" : `The leader cannot be asked: ${why.message}`;
  } catch (error) {
    if (error.code) return `${location.host} cannot answer: ${error.message}`;
    // An open dialog may say what became of an action.
    if (document.querySelector("dialog")) return `${location.host} does not answer.`;
    await move();
    return `${location.host} does not answer, and this browser reaches no other member. It keeps trying.`;
  }
}

// Never returns. `told(hasChanged)` is called after each answer.
export async function follow(told) {
  for (let failures = 0; ;) {
    const before = cell.status?.version;
    try {
      // A browser has few connections to one host, so a hidden tab holds none of them.
      await look("leader", failures === 0 && !document.hidden ? before : undefined);
      cell.problem = "";
      failures = 0;
    } catch (why) {
      cell.problem = await withoutLeader(why);
      failures += 1;
    }
    told(cell.status?.version !== before);
    await pause(document.hidden ? 15e3 : Math.min(failures * 100, 2000));
  }
}
