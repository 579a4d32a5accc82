// The conformance program, which tests/clients/conformance/README.md specifies.
import express from "express";
import mysql from "mysql2/promise";
import pg from "pg";
import * as vow from "vow-sdk";
import { middleware } from "vow-sdk/express";
import { enlistMysql } from "vow-sdk/mysql2";
import { enlistPostgres } from "vow-sdk/pg";

interface Work {
  xa?: string[];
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

vow.configure({ outcomeTimeoutMs: 4000 });
const call = vow.wrapFetch(["127.0.0.1"], {
  sharedHosts: ["127.0.0.2"],
  seataHosts: ["127.0.0.3"],
  separateHosts: ["127.0.0.4"],
});
const callSeata = vow.wrapFetch([], { seataHosts: ["127.0.0.1", "127.0.0.2", "127.0.0.3"] });

/** The driver's connections, by which a statement can bypass the SDK. */
const connections: { query(sql: string): unknown }[] = [];
const pool = openPool();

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

async function ignoringErrorsIf(isIgnoring: boolean | undefined, action: () => Promise<unknown>): Promise<void> {
  await action().catch((error: unknown) => (isIgnoring ? undefined : Promise.reject(error)));
}

async function perform(work: Work): Promise<void> {
  const { xa = [], saga, call: nestedCall, joined } = work;

  await ignoringErrorsIf(work.ignore, () => execute(xa));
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
      await vow.publish(resource, argument());
    } else if (statement.startsWith("-- once ")) {
      if (!(await vow.once(resource, argument().consumer, argument().id))) {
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

app.post("/run", async (request, response) => {
  const { work, timeout_ms: timeoutMs, attempts: maxAttempts, calls, registered } = request.body;
  const needsXid = Object.keys(work).join() !== "xa";
  try {
    const { xid, attempt } = await vow.transaction(
      { name: "bank", timeoutMs, maxAttempts, calls, registered },
      async (transaction) => {
        // The SDK has recorded the failure of the call, and reports it instead of the commit.
        await perform(work).catch((error: unknown) =>
          error instanceof CallFailed ? undefined : Promise.reject(error),
        );
        return { xid: needsXid ? await transaction.xid() : "", attempt: transaction };
      },
    );
    response.json({ outcome: "committed", xid, visible: attempt.visible });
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
process.on("SIGTERM", () => server.close(() => process.exit()));
