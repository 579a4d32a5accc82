// Runs branches on connections of mysql2.
import { EventEmitter } from "node:events";
import { type Duplex, Readable } from "node:stream";

import mysql from "mysql2";
import promises from "mysql2/promise";

import { type Connection, type Database, executeAside, type Result } from "../database/branch.js";
import type { Session } from "../transaction/session.js";
import {
  type Callback,
  callBack,
  callbackOf,
  type Driver,
  type EnlistOptions,
  guardDriver,
  type Loan,
  withResponseTimeout,
} from "./pools.js";

/** A parameter can be a list of rows. The limit ends the search in an object with cycles. */
const MAX_PARAMETER_DEPTH = 4;

type Method = "query" | "execute";
type Query = string | { sql: string; values?: unknown; namedPlaceholders?: boolean };

/** The members of the driver's pool that the SDK uses or replaces. */
export interface Pool extends EventEmitter, Record<Method, (query: Query, ...rest: unknown[]) => unknown> {
  config: { connectionConfig: object };
  getConnection(callback: Callback): void;
  releaseConnection(connection: object): void;
  format(sql: string, values?: unknown): string;
  escape(value: unknown): string;
  escapeId(value: unknown): string;
}

const { Connection: BaseConnection, Pool: BasePool } = mysql as unknown as Record<string, unknown>;

/** The driver's classes that its type declarations lack. */
const classes = { ...mysql, ...promises, Connection: BaseConnection, Pool: BasePool } as unknown as {
  Connection: { prototype: object };
  Pool: { prototype: object };
  PromisePoolConnection: new (connection: object, promise?: unknown) => object;
};

/** Keeps the settings of the application's pool from changing the SDK's statements and results. */
const PLAIN_QUERY = { rowsAsArray: true, nestTables: false, namedPlaceholders: false, typeCast: true };

/** The members of a pool that turn values into SQL. */
type Formats = Pick<Pool, "config" | "format" | "escape" | "escapeId">;

/** A library with a pool of its own formats its statements by itself. */
const DEFAULT_FORMATS = { ...mysql, config: { connectionConfig: {} } } as Formats;

/** An unsupported feature, and its remedy. */
export const WITHOUT_CALLBACK = [
  "a stream, or a query without a callback,",
  "use mysql2/promise, and read many rows in pages",
] as const;

export const driver: Driver = {
  enlist: "enlistMysql()",
  guard() {
    guardDriver(driver, classes.Pool.prototype, ["getConnection"], "pool");
    guardDriver(driver, mysql.Connection.prototype, ["query", "execute", "prepare", "addCommand"], "connection");
  },
  newConnection: (native, loan, database, options) =>
    new PoolConnection(native as mysql.Connection, loan, database, options),
  newSession: (session, pool) => new SessionConnection(session, (pool as Pool | undefined) ?? DEFAULT_FORMATS),
  reject(error, parameters) {
    const callback = callbackOf(parameters, "onResult");
    return callback ? process.nextTick(callback, error) : failedQuery(error);
  },
};

/** The connection that the pool returns in a transaction. */
export class SessionConnection extends EventEmitter {
  readonly config: object;
  readonly format: Pool["format"];
  readonly escape: Pool["escape"];
  readonly escapeId: Pool["escapeId"];
  readonly #session: Session;

  constructor(session: Session, pool: Formats) {
    super();
    this.#session = session;
    this.config = pool.config.connectionConfig;
    this.format = pool.format.bind(pool);
    this.escape = pool.escape.bind(pool);
    this.escapeId = pool.escapeId.bind(pool);
  }

  readonly release = (): void => this.#session.release(false);
  readonly destroy = (): void => this.#session.release(true);

  query(query: Query, ...rest: unknown[]): object {
    return this.#runWithCallback("query", query, rest);
  }

  execute(query: Query, ...rest: unknown[]): object {
    return this.#runWithCallback("execute", query, rest);
  }

  beginTransaction(callback: Callback): void {
    this.query("START TRANSACTION", callback);
  }

  commit(callback: Callback): void {
    this.query("COMMIT", callback);
  }

  rollback(callback: Callback): void {
    this.query("ROLLBACK", callback);
  }

  ping(callback: Callback): void {
    this.query("SELECT 1", callback);
  }

  prepare(): never {
    throw this.#session.unsupported("prepare()", "use execute(), which prepares and caches the statement");
  }

  promise(implementation?: unknown): object {
    return new classes.PromisePoolConnection(this, implementation);
  }

  /** Returns the rows and the fields. */
  async run(method: Method, query: Query, values: unknown): Promise<unknown[]> {
    const execute = ({ native }: Connection) => send(native, method, query, values);
    const results = await this.#session.run(this.#textOf(method, query, values), values, execute);
    return results ?? [{ fieldCount: 0, affectedRows: 0, insertId: 0, changedRows: 0, warningStatus: 0, info: "" }];
  }

  /** Returns the text to examine. It keeps its placeholders, unless the driver may replace them with names or SQL. */
  #textOf(method: Method, query: Query, values: unknown): string {
    const options = typeof query === "string" ? { sql: query } : query;
    const { sql } = options;
    const parameters = values ?? options.values;

    const hasOwnFormat = Boolean(Reflect.get(this.config, "queryFormat"));
    if (method === "execute" || !(hasOwnFormat || /\?\?|::/.test(sql) || containsRawSql(parameters))) {
      return sql;
    }

    // Unlike the pool's format(), that of a connection applies the options for named placeholders and own formats.
    const connection = Object.assign(Object.create(classes.Connection.prototype), { config: this.config });
    return connection.format(sql, parameters, options.namedPlaceholders);
  }

  #runWithCallback(method: Method, query: Query, rest: unknown[]): object {
    const [values, callback] = splitArguments(rest);
    if (!callback) {
      return failedQuery(this.#session.unsupported(...WITHOUT_CALLBACK));
    }

    // The driver returns its command, on which Sequelize calls setMaxListeners().
    callBack(this.run(method, query, values), callback);
    return new EventEmitter();
  }
}

/** The real connection of a branch. */
class PoolConnection implements Connection {
  isLost = false;

  constructor(
    readonly native: mysql.Connection,
    private readonly loan: Loan,
    private readonly database: Database,
    private readonly options: EnlistOptions,
  ) {
    native.on("error", this.#onError);
  }

  async execute(...statements: string[]): Promise<Result> {
    let result: unknown;
    for (const sql of statements) {
      [result] = await this.awaitResponse(send(this.native, "query", { sql, ...PLAIN_QUERY }, undefined));
    }

    if (Array.isArray(result)) {
      return {
        rows: result.map((row: unknown[]) => row.map((value) => (value === null ? null : String(value)))),
        affectedRows: 0,
      };
    }
    return { rows: [], affectedRows: (result as mysql.ResultSetHeader).affectedRows };
  }

  awaitResponse<T>(result: Promise<T>): Promise<T> {
    return withResponseTimeout(result, this.#socket, this.options.responseTimeoutMs);
  }

  cancel(): void {
    void executeAside(this.database, `KILL QUERY ${this.native.threadId}`);
  }

  release(): void {
    this.native.off("error", this.#onError);
    this.loan.release();
  }

  /** The driver's own method only half-closes the socket, which a frozen server would keep open. */
  destroy(): void {
    this.native.destroy();
    this.#socket.destroy();
    this.loan.destroy();
  }

  get #socket(): Duplex {
    return (this.native as unknown as { stream: Duplex }).stream;
  }

  readonly #onError = () => {
    this.isLost = true;
  };
}

export function send(connection: object, method: Method, query: Query, values: unknown): Promise<unknown[]> {
  return new Promise((resolve, reject) => {
    const callback: Callback = (error, ...results) => (error ? reject(error) : resolve(results));
    (connection as Pool)[method](query, ...(values === undefined ? [callback] : [values, callback]));
  });
}

/** Returns whether the value is a result of the driver's raw(), or has one among its members. */
function containsRawSql(value: unknown, depth = 0): boolean {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value) || depth > MAX_PARAMETER_DEPTH) {
    return false;
  }

  const members = value instanceof Set || value instanceof Map ? [...value.values()] : Object.values(value);
  return "toSqlString" in value || members.some((member) => containsRawSql(member, depth + 1));
}

/** The driver reads the values during the call, and the SDK only later, so it copies them. */
export function splitArguments([first, second]: unknown[]): [values: unknown, callback: Callback | undefined] {
  if (typeof first === "function") {
    return [undefined, first as Callback];
  }
  return [Array.isArray(first) ? [...first] : first, second as Callback | undefined];
}

/** Returns a query that reports the error to its listeners, or through its stream. */
export function failedQuery(error: Error): object {
  const query = new EventEmitter();
  process.nextTick(() => query.listenerCount("error") > 0 && query.emit("error", error));
  return Object.assign(query, { stream: () => new Readable().destroy(error) });
}
