// The conformance program, which tests/clients/conformance/README.md specifies.
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";

import express from "express";
import mysql from "mysql2/promise";
import pg from "pg";
import * as vow from "vow-sdk";
import { middleware } from "vow-sdk/express";
import { enlistMysql } from "vow-sdk/mysql2";
import { enlistPostgres } from "vow-sdk/pg";

interface Work {
  locked?: { name: string; fence?: boolean; work: Work };
  xa?: string[];
  tcc?: Transfer;
  ignore?: boolean;
  saga?: { saga: object; input: unknown };
  call?: Call;
  joined?: Work;
  then?: Work;
  fail?: boolean;
  status?: number;
  catch?: boolean;
  body?: unknown;
}

type Transfer = Record<"try" | "confirm" | "cancel", string[]>;

interface StepInput {
  execute: string[];
  compensate: string[];
  refuse?: boolean;
}

interface SagaElement {
  name: string;
  call?: string;
  input?: StepInput;
  record?: boolean;
  wait?: boolean;
  timeout_ms?: number;
  refuse?: boolean;
  bug?: string;
}

interface Call {
  url: string;
  work?: Work;
  method?: string;
  expect?: number[];
  ignore?: boolean;
  seata?: boolean;
  outside?: boolean;
}

interface Queryable {
  query(sql: string): Promise<unknown>;
}

interface Connection extends Queryable {
  release(): void;
}

/** Ends the work after a failed call that wrapFetch() returns as a response. */
class CallFailed extends Error {}

const { BANK_NAME: resource = "", BANK_DATABASE: url = "", BANK_PORT: port } = process.env;
const POOL_SIZE = 32;
const CONNECT_TIMEOUT_MS = 5000;

vow.configure({ outcomeTimeoutMs: 4000, leaseTtlMs: Number(process.env.BANK_LEASE_MS ?? 10_000) });
const call = vow.wrapFetch(["127.0.0.1"], {
  sharedHosts: ["127.0.0.2"],
  seataHosts: ["127.0.0.3"],
  separateHosts: ["127.0.0.4"],
});
const callSeata = vow.wrapFetch([], { seataHosts: ["127.0.0.1", "127.0.0.2", "127.0.0.3"] });

/** The driver's connections, by which a statement can bypass the SDK. */
const connections: { query(sql: string): unknown }[] = [];
const pool = openPool();
const transfer = process.env.BANK_XA_ONLY ? undefined : defineCallbacks();
const locks = new Map<string, vow.Lock>();

function openPool(): Queryable & ({ connect(): Promise<Connection> } | { getConnection(): Promise<Connection> }) {
  const options = { responseTimeoutMs: Number(process.env.BANK_SOCKET_TIMEOUT_MS) };

  if (url.startsWith("mysql:")) {
    const plain = mysql.createPool({ uri: url, connectionLimit: POOL_SIZE, connectTimeout: CONNECT_TIMEOUT_MS });
    plain.pool.on("acquire", (connection) => (connections[0] = connection.promise()));
    return enlistMysql(resource, plain, options);
  }

  const plain = new pg.Pool({ connectionString: url, max: POOL_SIZE, connectionTimeoutMillis: CONNECT_TIMEOUT_MS });
  plain.on("error", (error) => console.warn(`an idle connection has failed: ${error.message}`));
  plain.on("acquire", (connection) => (connections[0] = connection));
  return enlistPostgres(resource, plain, options);
}

function defineCallbacks(): vow.Action<Transfer> {
  vow.defineStep(resource, "apply", {
    async execute(input: StepInput) {
      await execute(input.execute);
      if (input.refuse) {
        throw new vow.RefusedError("the account is closed");
      }
      return input.compensate;
    },
    compensate: (_input, output) => execute(output),
  });

  vow.defineSaga(resource, runSaga);

  return vow.defineAction(resource, "transfer", {
    try: (payload: Transfer) => execute(payload.try),
    confirm: (payload) => execute(payload.confirm),
    cancel: (payload) => execute(payload.cancel),
  });
}

async function runSaga(saga: vow.SagaRun, elements: SagaElement[]): Promise<unknown[]> {
  const outputs = [];
  for (const element of elements) {
    outputs.push(await takeStep(saga, element));

    if (element.bug && existsSync(element.bug)) {
      throw new TypeError("no discount");
    }
    if (element.refuse) {
      throw new vow.RefusedError("not approved");
    }
  }
  return outputs;
}

function takeStep(saga: vow.SagaRun, element: SagaElement): Promise<unknown> {
  const { name, timeout_ms: timeoutMs } = element;
  if (element.record) {
    return saga.record(name, randomUUID);
  }
  if (element.wait) {
    return saga.waitFor(name, timeoutMs ? { timeoutMs, fallback: { "is late": true } } : undefined);
  }
  return saga.step(name, { call: element.call }, element.input);
}

/** Responds with the result of the handler, or with its error. */
function route(path: string, handle: (request: any) => Promise<object>): void {
  app.post(path, async (request, response) => {
    try {
      response.json(await handle(request.body));
    } catch (error) {
      const {
        outcome = "rolled_back",
        code = "",
        remedy = "",
        retryable = false,
      } = error instanceof vow.VowError ? error : {};
      response.json({ outcome, code, remedy, retryable, message: String(error) });
    }
  });
}

async function ignoringErrorsIf(isIgnoring: boolean | undefined, action: () => Promise<unknown>): Promise<unknown> {
  return action().catch((error: unknown) => (isIgnoring ? undefined : Promise.reject(error)));
}

async function perform(work: Work): Promise<void> {
  const { locked, xa = [], tcc, saga, call: nestedCall, joined } = work;

  if (locked) {
    await vow.withLock(locked.name, {}, async (lock) => {
      if (locked.fence) {
        await vow.fence(resource, lock);
      }
      await perform(locked.work);
    });
  }
  await ignoringErrorsIf(work.ignore, () => execute(xa));
  if (tcc) {
    await transfer!(tcc);
  }
  if (saga) {
    await vow.startSaga(saga.saga, { input: saga.input });
  }
  if (nestedCall) {
    await ignoringErrorsIf(nestedCall.ignore, () => send(nestedCall));
  }
  if (joined) {
    await ignoringErrorsIf(true, () => vow.transaction("joined", () => perform(joined)));
  }
  if (work.then) {
    await perform(work.then);
  }
  if (work.fail) {
    throw new Error("the application has failed");
  }
}

async function execute(statements: string[]): Promise<void> {
  for (const statement of statements) {
    const argument = () => JSON.parse(statement.slice(statement.indexOf("{")));

    if (statement.startsWith("-- publish ")) {
      const { ignore, lock_key: lockKey, ...message } = argument();
      await ignoringErrorsIf(ignore, () => vow.publish(resource, { ...message, lockKey }));
    } else if (statement.startsWith("-- once ")) {
      const { ignore, consumer, id } = argument();
      if ((await ignoringErrorsIf(ignore, () => vow.once(resource, consumer, id))) === false) {
        return;
      }
    } else if (statement.startsWith("-- unwrapped")) {
      await pool.query("select 1");
      await vow.withoutTransaction(() => connections[0]!.query(statement));
    } else {
      await ignoringErrorsIf(statement.startsWith("-- ignore"), () => pool.query(statement.replace("{trace}", "")));
    }
  }
}

async function send({ url: target, work, method = "POST", expect, seata, outside }: Call): Promise<void> {
  const init = { method, expect, headers: { "content-type": "application/json" }, body: work && JSON.stringify(work) };
  const response = await (outside
    ? vow.withoutTransaction(() => call(target, init))
    : (seata ? callSeata : call)(target, init));

  await response.arrayBuffer();
  const hasFailed = !response.ok || response.headers.has("vow-failed");
  if (hasFailed && !expect?.includes(response.status)) {
    throw new (outside ? Error : CallFailed)(`${target} has responded with ${response.status}`);
  }
}

const options: vow.ServeOptions = {
  trusted: (request) => request.header("bank-untrusted") === undefined,
  allowUnused: (request) => request.path === "/serve/unused",
  isFailure: ({ json }) => json?.code === 500,
};

const app = express();
app.use("/serve/unshared", middleware({ ...options, share: false }));
app.use(middleware(options));
app.use(express.json({ type: () => true, limit: "2mb" }));

route("/run", async ({ work, timeout_ms: timeoutMs, attempts: maxAttempts, calls, registered }) => {
  const needsXid = Object.keys(work).join() !== "xa";
  const { xid, attempt } = await vow.transaction(
    { name: "bank", timeoutMs, maxAttempts, calls, registered },
    async (transaction) => {
      // The SDK has recorded the failure of the call, and reports it instead of the commit.
      await perform(work).catch((error: unknown) => (error instanceof CallFailed ? undefined : Promise.reject(error)));
      return { xid: needsXid ? await transaction.xid() : "", attempt: transaction };
    },
  );
  return { outcome: "committed", xid, visible: attempt.visible };
});

route("/start", async ({ saga, input, key }) => ({ id: await vow.startSaga(saga, { input, key }) }));

route("/signal", async ({ id, signal, body }) => ({ result: await vow.signalSaga(id, signal, body) }));

route("/wait", async ({ id, timeout_ms: timeoutMs }) => {
  const { state, result = null } = await vow.waitForSaga(id, timeoutMs);
  return { state, result };
});

route("/lock", async ({ name, wait_ms: waitMs }) => {
  const lock = await vow.acquireLock(name, { waitMs });
  locks.set(name, lock);
  return { token: String(lock.token) };
});

route("/unlock", async ({ name }) => {
  await locks.get(name)!.release();
  return {};
});

route("/fenced", async ({ name, token, sql }) => {
  await vow.transaction("fenced", async () => {
    await vow.fence(resource, token ? { name, token: Number(token) } : locks.get(name)!);
    await execute(sql);
  });
  return { outcome: "committed" };
});

app.post(["/serve", "/serve/unused", "/serve/unshared"], async (request, response) => {
  const work: Work = request.body;
  await ignoringErrorsIf(work.catch, () => perform(work));

  response.status(work.status ?? 200).location("/serve");
  response.end(JSON.stringify(work.body));
});

app.post("/local", async (request, response) => {
  const connection = await ("connect" in pool ? pool.connect() : pool.getConnection());
  try {
    for (const statement of ["begin", ...request.body.sql, "commit"]) {
      await connection.query(statement);
    }
  } finally {
    connection.release();
  }
  response.json({ outcome: "committed" });
});

app.post("/step", async (request, response) => {
  const { execute: statements, compensate, refuse } = request.body;
  await execute(statements);
  response.status(refuse ? 422 : 201).json(refuse ? { reason: "refused" } : compensate);
});

app.post("/compensation", async (request, response) => {
  await execute(request.body.input.compensate);
  response.end();
});

const server = app.listen(Number(port), "127.0.0.1");
// By default, Node.js closes a connection after 5 idle seconds, and so fails a call that is just being sent over it.
server.keepAliveTimeout = 3600_000;
process.on("SIGTERM", () => server.close(() => void vow.stopWorker().then(() => process.exit())));
