// The common part of the integrations with drivers.
import type { EventEmitter } from "node:events";

import { errors } from "../catalog.js";
import { rejectUnknownOptions } from "../client.js";
import { outside, singleton } from "../context.js";
import type { Connection, Database } from "../database/branch.js";
import { MysqlBranch } from "../database/mysql.js";
import { PostgresBranch } from "../database/postgres.js";
import type { Dialect } from "../database/tokens.js";
import { resources } from "../transaction/resources.js";
import { Session } from "../transaction/session.js";
import { type BaseTransaction, contextTransaction } from "../transaction/transaction.js";
import { RESOURCE } from "../wire/names.js";

export interface EnlistOptions {
  /** The schema of Vow's tables, if the search path lacks it, or if the application changes the search path. */
  schema?: string;
  /**
   * The longest wait for the response to a statement in a transaction. The connection then counts as lost, and the error
   * can be retried. Without this option, a statement waits for a frozen primary until the transaction's deadline.
   */
  responseTimeoutMs?: number;
}

/** @internal */
export type Callback = (error: unknown, ...results: unknown[]) => void;

/** The pools that are enlisted or exempt, and their connections. */
const roles = singleton("roles", () => new WeakMap<object, Database | "exempt">());
const guardedPrototypes = singleton("guarded", () => new WeakSet<object>());

/** @internal The transaction of each object that a pool has returned in the place of a connection. */
export const sessionOwners = singleton("sessionOwners", () => new WeakMap<object, BaseTransaction>());

/**
 * Lets a pool of `pg` or `mysql2` be used in transactions without taking part in them, as for a session store or a log.
 * Its statements commit by themselves. Returns the pool.
 *
 * @example
 * ```ts
 * import pg from "pg";
 * import { exemptPool, transaction } from "vow-sdk";
 *
 * const log = exemptPool(new pg.Pool({ connectionString: process.env.LOG_URL }));
 *
 * await transaction("place-order", async () => {
 *   await log.query("INSERT INTO attempt (action) VALUES ('place-order')"); // stays after a rollback
 *   await placeOrder();
 * });
 * ```
 */
export function exemptPool<Pool extends EventEmitter>(pool: Pool): Pool {
  assignRole(corePool(pool), "exempt");
  return pool;
}

/** @internal Registers the database. Returns false if the pool is already enlisted under that name. */
export function register(pool: EventEmitter, database: Database): boolean {
  const earlier = enlistedDatabase(pool);
  if (earlier?.name === database.name) {
    resources.set(earlier.name, earlier);
    return false;
  }

  assignRole(pool, database);
  resources.set(database.name, database);
  return true;
}

/** @internal */
export function enlistedDatabase(pool: object): Database | undefined {
  const role = roles.get(pool);
  return role === "exempt" ? undefined : role;
}

/** @internal Validates the arguments of an enlistment, and returns its database. */
export function newDatabase(name: string, dialect: Dialect, options: EnlistOptions, connect: Database["connect"]) {
  const database: Database = {
    name,
    prefix: tablePrefix(name, options),
    dialect,
    connect,
    newBranch: (owner) => new (dialect === "postgres" ? PostgresBranch : MysqlBranch)(database, owner),
  };
  return database;
}

/** @internal Returns the object that a pool lends in a transaction, in the place of a connection. */
export async function openSession(driver: Driver, transaction: BaseTransaction, database: Database, pool?: object) {
  const connection = driver.newSession(await Session.open(transaction, database), pool);
  sessionOwners.set(connection, transaction);
  return connection;
}

/** @internal Notes the database of a connection, for the error about its use in a later transaction. */
export function markEnlisted(connection: object, database: Database): void {
  roles.set(connection, database);
}

/** @internal Validates the arguments of an enlistment. Returns the prefix of Vow's tables. */
export function tablePrefix(name: string, options: EnlistOptions): string {
  rejectUnknownOptions(options, "schema responseTimeoutMs");
  if (
    options.responseTimeoutMs !== undefined &&
    !(options.responseTimeoutMs >= 1 && options.responseTimeoutMs < 2 ** 31)
  ) {
    throw errors.badOptions(`invalid responseTimeoutMs for '${name}'`, "use a positive number of milliseconds");
  }
  if (typeof name !== "string" || !RESOURCE.test(name) || !/^\w{0,64}$/.test(options.schema ?? "")) {
    throw errors.badOptions(
      `invalid name or schema of the resource '${String(name)}'`,
      "use at most 64 letters, digits and underscores; a name may also have dots and hyphens",
    );
  }
  return options.schema ? `${options.schema}.` : "";
}

/** @internal Fails the socket unless the result arrives in time. The driver then reports a lost connection. */
export function withResponseTimeout<T>(
  result: Promise<T>,
  socket: { destroy(error: Error): unknown },
  timeoutMs: number | undefined,
): Promise<T> {
  if (timeoutMs === undefined) {
    return result;
  }

  const fail = () => socket.destroy(new Error(`the server has not responded within ${timeoutMs} ms`));
  const timer = setTimeout(fail, timeoutMs);
  return result.finally(() => clearTimeout(timer));
}

/** @internal Returns the pool with callbacks that a pool of mysql2/promise wraps, and any other pool itself. */
export function corePool(pool: EventEmitter): EventEmitter {
  return (pool as { pool?: EventEmitter }).pool ?? pool;
}

/** @internal The ways to give a connection back to its pool. */
export interface Loan {
  release(): void;
  /** Closes the connection, and makes the pool forget it. */
  destroy(): void;
}

/** @internal The parts of an enlistment that depend on the driver. */
export interface Driver {
  /** The name of its function that enlists a pool. */
  enlist: string;
  /** Makes the connections of this copy of the driver fail in a transaction; see `guardDriver()`. */
  guard(module: object): void;
  newConnection(native: object, loan: Loan, database: Database, options: EnlistOptions): Connection;
  /** `pool` is the driver's own pool, if there is one. */
  newSession(session: Session, pool?: object): object;
  /** Reports the error of a call with these parameters as the driver would, and returns the call's result. */
  reject(error: Error, parameters: unknown[]): unknown;
}

/**
 * @internal Makes these methods of all the driver's pools or connections fail in a transaction, because their statements
 * would commit alone. The SDK calls them outside the transaction.
 */
export function guardDriver(driver: Driver, prototype: object, methods: string[], subject: string): void {
  if (guardedPrototypes.has(prototype)) {
    return;
  }
  guardedPrototypes.add(prototype);

  const members = prototype as Record<string, (...parameters: unknown[]) => unknown>;
  for (const method of methods) {
    const original = members[method]!;
    members[method] = function (this: object, ...parameters) {
      const transaction = contextTransaction();
      if (!transaction) {
        return original.apply(this, parameters);
      }

      // In mysql2, a prepared statement bypasses query() and execute(), and calls addCommand() directly.
      const role = roles.get(this);
      const isStatement = method !== "addCommand" || "statement" in (parameters[0] as object);
      if (!transaction.isActive || role === "exempt" || !isStatement) {
        return outside(() => original.apply(this, parameters));
      }

      const error = role ? errors.earlierSession(role.name) : errors.poolNotEnlisted(subject, driver.enlist);
      return driver.reject(transaction.fail(error), parameters);
    };
  }
}

/** @internal Returns the callback among the parameters, or in this member of the first. */
export function callbackOf(parameters: unknown[], member: string): Callback | undefined {
  const candidates = [...parameters, (parameters[0] as Record<string, unknown> | undefined)?.[member]];
  return candidates.find((candidate) => typeof candidate === "function") as Callback | undefined;
}

/** @internal Passes the result of the promise to a driver's callback, whose own exception must not be swallowed. */
export function callBack(promise: Promise<unknown[]>, callback: Callback): void {
  promise.then(
    (results) => process.nextTick(callback, null, ...results),
    (error: unknown) => process.nextTick(callback, error),
  );
}

/** @internal A pool calls a waiting callback in the context of the caller that has released a connection. */
export function withoutContext(callback: Callback): Callback {
  return (...results) => outside(() => callback(...results));
}

function assignRole(pool: EventEmitter, role: Database | "exempt"): void {
  const earlier = roles.get(pool);
  if (earlier && earlier !== role) {
    throw errors.badOptions("the pool is already enlisted or exempt", "give each database one pool and one name");
  }

  roles.set(pool, role);
  pool.on("acquire", (connection: object) => roles.set(connection, role));
}
