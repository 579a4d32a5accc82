// Enlists pools of node-postgres.
import { EventEmitter } from "node:events";
import { connect } from "node:net";

import pg from "pg";

import { errors } from "../catalog.js";
import type { Connection, Database, Result } from "../database/branch.js";
import { PostgresBranch } from "../database/postgres.js";
import { ignore } from "../time.js";
import { Session } from "../transaction/session.js";
import { contextTransaction, inContext } from "../transaction/transaction.js";
import {
  type Callback,
  callBack,
  callbackOf,
  type Driver,
  type EnlistOptions,
  guardDriver,
  register,
  sessionOwners,
  tablePrefix,
  withoutContext,
  withResponseTimeout,
} from "./pools.js";

const CANCEL_REQUEST_CODE = 80877102;
const CANCEL_TIMEOUT_MS = 2000;

/** Keeps the application's type parsers from changing the SDK's results. */
const AS_TEXT = { getTypeParser: () => (text: string) => text } as pg.CustomTypesConfig;

const driver: Driver = {
  enlist: "enlistPostgres()",
  reject(error, parameters) {
    const [config] = parameters;
    if (isSubmittable(config)) {
      process.nextTick(() => config.handleError(error));
      return config;
    }

    const callback = callbackOf(parameters, "callback");
    return callback ? process.nextTick(callback, error) : Promise.reject(error);
  },
};

/**
 * Makes a pool take part in transactions, and returns it. An agent must serve its database under this name. Outside a
 * transaction, the pool is unchanged.
 *
 * @example
 * ```ts
 * import pg from "pg";
 * import { enlistPostgres } from "vow-sdk/pg";
 *
 * const orders = enlistPostgres("orders", new pg.Pool({ connectionString: process.env.ORDERS_URL }));
 * ```
 */
export function enlistPostgres<Pool extends pg.Pool>(name: string, pool: Pool, options: EnlistOptions = {}): Pool {
  const prefix = tablePrefix(name, options);
  const Client = (pool as { Client?: typeof pg.Client } | undefined)?.Client;
  if (!Client) {
    throw errors.badOptions(`cannot enlist '${name}': that is not a Pool of pg`, "replace a Client with a Pool");
  }

  // The application may have another copy of the driver than the one that this module has imported.
  for (const prototype of [pg.Pool.prototype, Object.getPrototypeOf(pool) as object]) {
    guardDriver(driver, prototype, ["connect"], "pool");
  }
  guardDriver(driver, Client.prototype, ["query"], "connection");

  const plainConnect = pool.connect.bind(pool) as (callback?: Callback) => Promise<pg.PoolClient>;
  const database: Database = {
    name,
    prefix,
    dialect: "postgres",
    connect: () => take(plainConnect, options),
    newBranch: (owner) => new PostgresBranch(database, owner),
  };
  if (!register(pool, database)) {
    return pool;
  }

  // The pool's query() takes its connection through this method too.
  pool.connect = ((callback?: Callback) => {
    if (!contextTransaction()) {
      return plainConnect(callback && withoutContext(callback));
    }

    const connecting = inContext(name, async (transaction) => {
      if (!transaction) {
        return plainConnect();
      }

      const client = new SessionClient(await Session.open(transaction, database));
      sessionOwners.set(client, transaction);
      return client;
    });
    return callback
      ? callBack(
          connecting.then((client) => [client, client.release]),
          callback,
        )
      : connecting;
  }) as Pool["connect"];

  rejectPlainPrisma(pool, name);
  return pool;
}

/** The client that the pool returns in a transaction. */
class SessionClient extends EventEmitter {
  readonly escapeIdentifier = pg.Client.prototype.escapeIdentifier;
  readonly escapeLiteral = pg.Client.prototype.escapeLiteral;
  readonly #session: Session;

  constructor(session: Session) {
    super();
    this.#session = session;
  }

  readonly release = (error?: unknown): void => this.#session.release(Boolean(error));

  query(...parameters: [config: string | pg.QueryConfig, values?: unknown, callback?: unknown]): unknown {
    const [config, givenValues] = parameters;
    if (isSubmittable(config)) {
      const remedy = "read the rows in pages, or use DECLARE and FETCH";
      return driver.reject(this.#session.unsupported("a cursor, a stream or COPY", remedy), parameters);
    }

    // The statement runs later, so it needs a copy of the values. A template library has getters, which a spread omits.
    const query = typeof config === "string" ? { text: config } : config;
    const original = Array.isArray(givenValues) ? givenValues : query.values;
    const { text, name } = query;
    const values = original && [...original];

    const complete = { ...query, text, name, values, callback: undefined };
    const execute = ({ native }: Connection) => (native as pg.PoolClient).query(complete);
    const result = this.#session.run(text, values, execute).then((real) => real ?? emptyResult(text));

    const callback = callbackOf(parameters, "callback");
    return callback ? callBack(Promise.all([result]), callback) : result;
  }
}

function emptyResult(sql: string): pg.QueryResult {
  return { command: /\w+/.exec(sql)![0].toUpperCase(), rowCount: null, oid: 0, rows: [], fields: [] };
}

function isSubmittable(config: unknown): config is pg.Submittable & { handleError(error: Error): void } {
  return typeof (config as Partial<pg.Submittable> | undefined)?.submit === "function";
}

/** The real connection of a branch. */
class PoolConnection implements Connection {
  isLost = false;

  constructor(
    readonly native: pg.PoolClient,
    private readonly options: EnlistOptions,
  ) {
    native.on("error", this.#onError); // Without a listener, a lost connection would end the process.
  }

  async execute(...statements: string[]): Promise<Result> {
    // The server reports success although no standby has the transaction. Only the source function is not translated.
    let cancelledWait: string | undefined;
    const onNotice = ({ routine, message }: { routine?: string; message?: string }) => {
      cancelledWait ??= routine === "SyncRepWaitForLSN" ? message : undefined;
    };

    this.native.on("notice", onNotice);
    const query = this.native.query({ text: statements.join("; "), rowMode: "array", types: AS_TEXT });
    const results = await this.awaitResponse(query).finally(() => this.native.off("notice", onNotice));
    if (cancelledWait !== undefined) {
      throw Object.assign(new Error(cancelledWait), { severity: "ERROR", code: "57014" });
    }

    const { rows, rowCount } = [results].flat().at(-1)!;
    return { rows, affectedRows: rowCount ?? 0 };
  }

  awaitResponse<T>(result: Promise<T>): Promise<T> {
    const { connection } = this.native as unknown as pg.Client;
    return withResponseTimeout(result, connection.stream, this.options.responseTimeoutMs);
  }

  /** Sends the protocol's CancelRequest, which needs no connection of the pool, and which a pooler forwards. */
  cancel(): void {
    const { host, port, processID, secretKey } = this.native as unknown as pg.Client & {
      processID: number;
      secretKey: number;
    };
    const request = Buffer.alloc(16);
    [request.length, CANCEL_REQUEST_CODE, processID, secretKey].forEach((field, index) =>
      request.writeInt32BE(field, 4 * index),
    );

    const socket = host.startsWith("/") ? connect(`${host}/.s.PGSQL.${port}`) : connect(port, host);
    socket.setTimeout(CANCEL_TIMEOUT_MS, () => socket.destroy());
    socket.on("error", ignore).resume().write(request);
  }

  release(): void {
    this.native.off("error", this.#onError);
    this.native.release();
  }

  /** The driver closes a connection with a running query immediately. The listener stays, for the error of that. */
  destroy(): void {
    this.native.release(true);
  }

  readonly #onError = () => {
    this.isLost = true;
  };
}

/** Uses the callback, so that the connection has a listener for errors before any can arrive. */
function take(plainConnect: (callback: Callback) => unknown, options: EnlistOptions): Promise<Connection> {
  return new Promise((resolve, reject) => {
    plainConnect((error, client) =>
      error ? reject(error) : resolve(new PoolConnection(client as pg.PoolClient, options)),
    );
  });
}

/** Prisma would mix the queries of concurrent transactions. Its adapter reveals itself by the name of its listener. */
function rejectPlainPrisma(pool: EventEmitter, name: string): void {
  pool.on("newListener", (event: string, listener: () => void) => {
    if (event === "error" && listener.name === "onIdleClientError") {
      throw errors.badOptions(
        `cannot pass the pool of '${name}' to Prisma's adapter: Prisma would mix the queries of concurrent transactions`,
        "create the client with createPrisma() from vow-sdk/prisma",
      );
    }
  });
}
