// Enlists pools of node-postgres.
import type { EventEmitter } from "node:events";

import pg from "pg";

import { errors } from "../catalog.js";
import type { Connection, Database } from "../database/branch.js";
import { driver } from "../drivers/pg.js";
import {
  type Callback,
  callBack,
  type EnlistOptions,
  guardDriver,
  newDatabase,
  openSession,
  register,
  withoutContext,
} from "../drivers/pools.js";
import { contextTransaction, inContext } from "../transaction/transaction.js";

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
  const database: Database = newDatabase(name, "postgres", options, () => take(plainConnect, database, options));
  const Client = (pool as { Client?: typeof pg.Client } | undefined)?.Client;
  if (!Client) {
    throw errors.badOptions(`cannot enlist '${name}': that is not a Pool of pg`, "replace a Client with a Pool");
  }

  // The application may have another copy of the driver than the one that this module has imported.
  for (const prototype of [pg.Pool.prototype, Object.getPrototypeOf(pool) as object]) {
    guardDriver(driver, prototype, ["connect"], "pool");
  }
  driver.guard({ Client });

  const plainConnect = pool.connect.bind(pool) as (callback?: Callback) => Promise<pg.PoolClient>;
  if (!register(pool, database)) {
    return pool;
  }

  // The pool's query() takes its connection through this method too.
  pool.connect = ((callback?: Callback) => {
    if (!contextTransaction()) {
      return plainConnect(callback && withoutContext(callback));
    }

    const connecting = inContext(name, (transaction) =>
      transaction ? (openSession(driver, transaction, database) as Promise<pg.PoolClient>) : plainConnect(),
    );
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

/** Uses the callback, so that the connection has a listener for errors before any can arrive. */
function take(plainConnect: (callback: Callback) => unknown, database: Database, options: EnlistOptions) {
  return new Promise<Connection>((resolve, reject) => {
    plainConnect((error, result) => {
      if (error) {
        return reject(error);
      }

      const client = result as pg.PoolClient;
      const loan = { release: () => client.release(), destroy: () => client.release(true) };
      resolve(driver.newConnection(client, loan, database, options));
    });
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
