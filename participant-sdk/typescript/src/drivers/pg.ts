// Runs branches on connections of node-postgres.
import { EventEmitter } from "node:events";
import { connect } from "node:net";

import pg from "pg";

import type { Connection, Result } from "../database/branch.js";
import { ignore } from "../time.js";
import type { Session } from "../transaction/session.js";
import {
  callBack,
  callbackOf,
  type Driver,
  type EnlistOptions,
  guardDriver,
  type Loan,
  withResponseTimeout,
} from "./pools.js";

const CANCEL_REQUEST_CODE = 80877102;
const CANCEL_TIMEOUT_MS = 2000;

/** Keeps the application's type parsers from changing the SDK's results. */
const AS_TEXT = { getTypeParser: () => (text: string) => text } as pg.CustomTypesConfig;

export const driver: Driver = {
  enlist: "enlistPostgres()",
  guard: (module) => guardDriver(driver, (module as typeof pg).Client.prototype, ["query"], "connection"),
  newConnection: (native, loan, _database, options) => new PoolConnection(native as pg.Client, loan, options),
  newSession: (session) => new SessionClient(session),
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
    const execute = ({ native }: Connection) => (native as pg.Client).query(complete);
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
    readonly native: pg.Client,
    private readonly loan: Loan,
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
    const { connection } = this.native;
    return withResponseTimeout(result, connection.stream, this.options.responseTimeoutMs);
  }

  /** Sends the protocol's CancelRequest, which needs no connection of the pool, and which a pooler forwards. */
  cancel(): void {
    const { host, port, processID, secretKey } = this.native as pg.Client & {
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
    this.loan.release();
  }

  /** The driver closes a connection with a running query immediately. The listener stays, for the error of that. */
  destroy(): void {
    this.loan.destroy();
  }

  readonly #onError = () => {
    this.isLost = true;
  };
}
