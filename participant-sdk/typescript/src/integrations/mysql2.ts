// Enlists pools of mysql2.
import { EventEmitter } from "node:events";
import { type Duplex, Readable } from "node:stream";
import { promisify } from "node:util";

import mysql from "mysql2";
import promises from "mysql2/promise";

import { errors } from "../catalog.js";
import { outside } from "../context.js";
import { type Connection, type Database, executeAside, type Result } from "../database/branch.js";
import { MysqlBranch } from "../database/mysql.js";
import { Session, unsupported } from "../transaction/session.js";
import { type BaseTransaction, contextTransaction, inContext } from "../transaction/transaction.js";
import {
  type Callback,
  callBack,
  callbackOf,
  type Driver,
  corePool,
  type EnlistOptions,
  guardDriver,
  register,
  sessionOwners,
  tablePrefix,
  withoutContext,
  withResponseTimeout,
} from "./pools.js";

/** A parameter can be a list of rows. The limit ends the search in an object with cycles. */
const MAX_PARAMETER_DEPTH = 4;

type Method = "query" | "execute";
type Query = string | { sql: string; values?: unknown; namedPlaceholders?: boolean };

/** The members of the driver's pool that the SDK uses or replaces. */
interface Pool extends EventEmitter, Record<Method, (query: Query, ...rest: unknown[]) => unknown> {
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

/** An unsupported feature, and its remedy. */
const WITHOUT_CALLBACK = [
  "a stream, or a query without a callback,",
  "use mysql2/promise, and read many rows in pages",
] as const;

const driver: Driver = {
  enlist: "enlistMysql()",
  reject(error, parameters) {
    const callback = callbackOf(parameters, "onResult");
    return callback ? process.nextTick(callback, error) : failedQuery(error);
  },
};

/**
 * Makes a pool of `mysql2` or `mysql2/promise` take part in transactions, and returns it. An agent must serve its database
 * under this name. Outside a transaction, the pool is unchanged.
 *
 * @example
 * ```ts
 * import mysql from "mysql2/promise";
 * import { enlistMysql } from "vow-sdk/mysql2";
 *
 * const stock = enlistMysql("stock", mysql.createPool({ uri: process.env.STOCK_URL }));
 * ```
 */
export function enlistMysql<P extends mysql.Pool | promises.Pool>(
  name: string,
  given: P,
  options: EnlistOptions = {},
): P {
  const prefix = tablePrefix(name, options);
  const pool = corePool(given) as Pool;
  if (!pool.config?.connectionConfig) {
    throw errors.badOptions(`cannot enlist '${name}': that is not a pool of mysql2`, "create it with createPool()");
  }

  guardDriver(driver, classes.Pool.prototype, ["getConnection"], "pool");
  guardDriver(driver, mysql.Connection.prototype, ["query", "execute", "prepare", "addCommand"], "connection");

  const plainGetConnection = pool.getConnection.bind(pool);
  const database: Database = {
    name,
    prefix,
    dialect: "mysql",
    connect: () => take(plainGetConnection, database, options),
    newBranch: (owner) => new MysqlBranch(database, owner),
  };
  if (register(pool, database)) {
    redirect(pool, database);
  }
  return given;
}

/** Makes the pool use sessions in a transaction. */
function redirect(pool: Pool, database: Database): void {
  const { getConnection, releaseConnection } = pool;
  const newSession = async (transaction: BaseTransaction) => {
    const connection = new SessionConnection(await Session.open(transaction, database), pool);
    sessionOwners.set(connection, transaction);
    return connection;
  };

  pool.getConnection = (callback) => {
    if (!contextTransaction()) {
      return getConnection.call(pool, withoutContext(callback));
    }

    const connecting = inContext<unknown>(database.name, (transaction) =>
      transaction ? newSession(transaction) : promisify(getConnection).call(pool),
    );
    return callBack(Promise.all([connecting]), callback);
  };

  // This method may call getConnection() for another caller that is waiting.
  pool.releaseConnection = (connection) =>
    connection instanceof SessionConnection
      ? connection.release()
      : outside(() => releaseConnection.call(pool, connection));

  for (const method of ["query", "execute"] as const) {
    const plain = pool[method];
    pool[method] = (query, ...rest) => {
      const transaction = contextTransaction();
      if (!transaction) {
        return plain.call(pool, query, ...rest);
      }

      const [values, callback] = splitArguments(rest);
      if (!callback) {
        return failedQuery(unsupported(transaction, database.name, ...WITHOUT_CALLBACK));
      }

      const results = inContext(database.name, async (current) => {
        if (!current) {
          return send(pool, method, query, values);
        }

        const session = await newSession(current);
        return session.run(method, query, values).finally(session.release);
      });
      return callBack(results, callback);
    };
  }
}

/** The connection that the pool returns in a transaction. */
class SessionConnection extends EventEmitter {
  readonly config: object;
  readonly format: Pool["format"];
  readonly escape: Pool["escape"];
  readonly escapeId: Pool["escapeId"];
  readonly #session: Session;

  constructor(session: Session, pool: Pool) {
    super();
    this.#session = session;
    this.config = pool.config.connectionConfig;
    this.format = pool.format.bind(pool);
    this.escape = pool.escape.bind(pool);
    this.escapeId = pool.escapeId.bind(pool);
  }

  readonly release = (): void => this.#session.release(false);
  readonly destroy = (): void => this.#session.release(true);

  query(query: Query, ...rest: unknown[]): object | void {
    return this.#runWithCallback("query", query, rest);
  }

  execute(query: Query, ...rest: unknown[]): object | void {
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

  #runWithCallback(method: Method, query: Query, rest: unknown[]): object | void {
    const [values, callback] = splitArguments(rest);
    if (!callback) {
      return failedQuery(this.#session.unsupported(...WITHOUT_CALLBACK));
    }
    return callBack(this.run(method, query, values), callback);
  }
}

/** The real connection of a branch. */
class PoolConnection implements Connection {
  isLost = false;

  constructor(
    readonly native: mysql.PoolConnection,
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
    this.native.release();
  }

  /** The driver's own method only half-closes the socket, which a frozen server would keep open. */
  destroy(): void {
    this.native.destroy();
    this.#socket.destroy();
  }

  get #socket(): Duplex {
    return (this.native as unknown as { stream: Duplex }).stream;
  }

  readonly #onError = () => {
    this.isLost = true;
  };
}

function take(getConnection: Pool["getConnection"], database: Database, options: EnlistOptions): Promise<Connection> {
  return new Promise((resolve, reject) => {
    getConnection((error, native) =>
      error ? reject(error) : resolve(new PoolConnection(native as mysql.PoolConnection, database, options)),
    );
  });
}

function send(connection: object, method: Method, query: Query, values: unknown): Promise<unknown[]> {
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
function splitArguments([first, second]: unknown[]): [values: unknown, callback: Callback | undefined] {
  if (typeof first === "function") {
    return [undefined, first as Callback];
  }
  return [Array.isArray(first) ? [...first] : first, second as Callback | undefined];
}

/** Returns a query that reports the error to its listeners, or through its stream. */
function failedQuery(error: Error): object {
  const query = new EventEmitter();
  process.nextTick(() => query.listenerCount("error") > 0 && query.emit("error", error));
  return Object.assign(query, { stream: () => new Readable().destroy(error) });
}
