// Enlists pools of mysql2.
import { promisify } from "node:util";

import mysql from "mysql2";
import type promises from "mysql2/promise";

import { errors } from "../catalog.js";
import { outside } from "../context.js";
import type { Connection, Database } from "../database/branch.js";
import {
  driver,
  failedQuery,
  type Pool,
  send,
  SessionConnection,
  splitArguments,
  WITHOUT_CALLBACK,
} from "../drivers/mysql2.js";
import {
  callBack,
  corePool,
  type EnlistOptions,
  newDatabase,
  openSession,
  register,
  withoutContext,
} from "../drivers/pools.js";
import { ignore } from "../time.js";
import { unsupported } from "../transaction/session.js";
import { type BaseTransaction, contextTransaction, inContext } from "../transaction/transaction.js";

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
  const database: Database = newDatabase(name, "mysql", options, () => take(plainGetConnection, database, options));
  const pool = corePool(given) as Pool;
  if (!pool.config?.connectionConfig) {
    throw errors.badOptions(`cannot enlist '${name}': that is not a pool of mysql2`, "create it with createPool()");
  }

  driver.guard(mysql);
  const plainGetConnection = pool.getConnection.bind(pool);
  if (register(pool, database)) {
    redirect(pool, database);
  }
  return given;
}

/** Makes the pool use sessions in a transaction. */
function redirect(pool: Pool, database: Database): void {
  const { getConnection, releaseConnection } = pool;
  const newSession = (transaction: BaseTransaction) =>
    openSession(driver, transaction, database, pool) as Promise<SessionConnection>;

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

function take(getConnection: Pool["getConnection"], database: Database, options: EnlistOptions): Promise<Connection> {
  return new Promise((resolve, reject) => {
    getConnection((error, result) => {
      if (error) {
        return reject(error);
      }

      // The pool forgets a destroyed connection by itself.
      const native = result as mysql.PoolConnection;
      resolve(driver.newConnection(native, { release: () => native.release(), destroy: ignore }, database, options));
    });
  });
}
