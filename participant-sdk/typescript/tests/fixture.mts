// Starts the cluster for all tests. Each file imports this one, so none defines a test before the hooks exist.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { after, afterEach, beforeEach, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import mysql from "mysql2/promise";
import pg from "pg";
import { configure, transaction, trustHeader, VowError, withoutTransaction, wrapFetch } from "vow-sdk";
import { enlistMysql } from "vow-sdk/mysql2";
import { enlistPostgres } from "vow-sdk/pg";
import { startCluster } from "vow-sdk/testing";

type Row = Record<string, unknown>;

/** A connection with the methods that both drivers have. */
export interface Connection {
  query(sql: string): Promise<unknown>;
  release(): void;
}

/** A database with the table `item`, and an enlisted pool for it. */
export class Database<Pool extends pg.Pool | mysql.Pool = pg.Pool | mysql.Pool> {
  readonly pool: Pool;
  readonly #inspector: Pool;

  constructor(
    readonly type: "postgres" | "mysql",
    readonly resource: string,
    readonly url: string,
    readonly newPlainPool: () => Pool,
    readonly enlist: (name: string, pool: Pool) => Pool,
  ) {
    this.pool = enlist(resource, newPlainPool());
    this.#inspector = newPlainPool();
  }

  /** Runs a statement through the enlisted pool. */
  query(sql: string, pool: Pool = this.pool): Promise<Row[]> {
    const result = (pool as Pick<Connection, "query">).query(sql);
    return result.then((value) => (Array.isArray(value) ? value[0] : (value as pg.QueryResult).rows));
  }

  insert(name: string): Promise<unknown> {
    return this.query(`insert into item values ('${name}', 1)`);
  }

  connect(): Promise<Connection> {
    return "connect" in this.pool && this.type === "postgres"
      ? (this.pool as pg.Pool).connect()
      : (this.pool as mysql.Pool).getConnection();
  }

  /** Runs a statement as another client would. */
  inspect(sql: string): Promise<Row[]> {
    return withoutTransaction(() => this.query(sql, this.#inspector));
  }

  /** Returns the names of the committed items. */
  async names(): Promise<unknown[]> {
    return (await this.inspect("select name from item order by name")).map((row) => row.name);
  }

  async close(): Promise<void> {
    await Promise.all([this.pool.end(), this.#inspector.end()]);
  }
}

const { POSTGRES_URL = "", MYSQL_URL = "" } = process.env;

export const orders = new Database(
  "postgres",
  "orders",
  POSTGRES_URL,
  () => new pg.Pool({ connectionString: POSTGRES_URL }),
  enlistPostgres,
);
export const stock = new Database("mysql", "stock", MYSQL_URL, () => mysql.createPool(MYSQL_URL), enlistMysql);
export const databases = [orders, stock] as unknown as Database[];

/** The SDK's warnings during the current test. */
export const warnings: string[] = [];

const urls = Object.fromEntries(databases.map(({ resource, url }) => [resource, url]));
export const cluster = await startCluster({ databases: urls });
configure({ onWarning: (message, cause) => warnings.push(`${message} ${String(cause ?? "")}`) });

beforeEach(async () => {
  warnings.length = 0;
  for (const table of ["item", "vow_inbox", "vow_outbox"]) {
    await Promise.all(databases.map((database) => database.inspect(`delete from ${table}`)));
  }
});
afterEach(requireNothingPrepared);

after(async () => {
  await Promise.all(databases.map((database) => database.close()));
  await cluster.stop();
});

export const trusted = trustHeader("X-Service-Token", "secret");
export const call = wrapFetch(["127.0.0.1"], { headers: { "X-Service-Token": "secret" } });

export class Failure extends Error {}

export function fail(): never {
  throw new Failure("the application has failed");
}

export function ignore(): void {}

/** Requires that the promise fails with this error of Vow. */
export async function rejectsWith(code: number, text: RegExp, promise: Promise<unknown>): Promise<void> {
  await assert.rejects(promise, (error) => {
    assert.ok(error instanceof VowError, String(error));
    assert.equal(error.code, `VOW-${code}`, error.message);
    assert.match(error.message, text);
    return true;
  });
}

export async function eventually(description: string, condition: () => unknown): Promise<void> {
  const deadline = Date.now() + 20_000;
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, `timed out waiting until ${description}`);
    await sleep(10);
  }
}

async function requireNothingPrepared(): Promise<void> {
  await eventually("no branch is prepared", async () => {
    const lists = await Promise.all([orders.inspect("select gid from pg_prepared_xacts"), stock.inspect("XA RECOVER")]);
    return lists.flat().length === 0;
  });
}

/** Serves the handler until the end of the test, and returns its URL. */
export async function listen(test: TestContext, handler: RequestListener): Promise<string> {
  const server = createServer(handler).listen(0, "127.0.0.1");
  test.after(() => server.close().closeAllConnections());

  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Plays another instance of a service on `stock`, which has the shared branch of a transaction. It responds with 202. */
export async function otherInstance(test: TestContext) {
  const received: { target?: string; body: string; isMarked: boolean }[] = [];
  const address = await listen(test, async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    received.push({ target: request.url, body, isMarked: request.headers["vow-forwarded"] === "1" });
    response.writeHead(202, { "vow-branches": "1", "set-cookie": ["a=1", "b=2"] }).end("forwarded");
  });

  // The service uses this key, unless an earlier test has made it create one.
  const row = `'${"0".repeat(40)}', 'key', 1, 'id', '${"a".repeat(64)}', 'permanent', 0, 0`;
  await stock.inspect(
    `insert ignore into vow_branch (xid, branch, nonce, kind, action, state, created_at, deadline) values (${row})`,
  );
  const [key] = await stock.inspect("select action from vow_branch where branch = 'key'");

  /** Returns the headers of a second shared call to the service at this URL. */
  const headersFor = async (url: string) => {
    const xid = await transaction("test", (current) => current.xid());
    const processId = "0".repeat(16);
    const signed = [xid, new URL(url).host, stock.resource, processId, address].join("\n");
    const signature = createHmac("sha256", String(key!.action)).update(signed).digest("hex").slice(0, 32);
    return {
      "x-service-token": "secret",
      "vow-context": `1.${xid}.${"1".repeat(16)}`,
      "vow-calls": "shared",
      "vow-resources": `1,${stock.resource}=s:${processId}:${signature}:${address}`,
    };
  };
  return { received, headersFor };
}

/** Returns a function that resolves once it has been called this many times. */
export function barrier(parties: number): () => Promise<void> {
  let open = ignore;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return () => (--parties === 0 && open(), opened);
}
