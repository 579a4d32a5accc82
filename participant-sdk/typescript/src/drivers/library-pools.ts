// Enlists the pool of a library that keeps the driver's connections by itself, as Knex and Sequelize do.
import { errors } from "../catalog.js";
import { outside } from "../context.js";
import type { Database } from "../database/branch.js";
import type { Dialect } from "../database/tokens.js";
import { ignore } from "../time.js";
import { resources } from "../transaction/resources.js";
import { contextTransaction, inContext } from "../transaction/transaction.js";
import {
  type Driver,
  enlistedDatabase,
  type EnlistOptions,
  markEnlisted,
  newDatabase,
  openSession,
  sessionOwners,
} from "./pools.js";

/** The methods through which a library takes and returns all of its connections. */
export interface LibraryPool {
  acquire(...parameters: unknown[]): Promise<object>;
  release(connection: object): unknown;
  destroy(connection: object): unknown;
}

/** The module of each dialect's driver. */
const MODULES: Record<Dialect, string> = { postgres: "./pg.js", mysql: "./mysql2.js" };

/**
 * Registers the database, and returns the methods that must replace those of the library. `owner` is the object that has
 * the pool, and `module` is the library's copy of the driver.
 */
export function enlistLibraryPool(
  name: string,
  { owner, dialect, module }: { owner: object; dialect: Dialect; module: object },
  plain: LibraryPool,
  options: EnlistOptions,
): LibraryPool {
  if (enlistedDatabase(owner)) {
    throw errors.badOptions(`cannot enlist '${name}': its pool is already enlisted`, "enlist each pool once");
  }

  // The application may have installed only this driver.
  const { driver } = require(MODULES[dialect]) as { driver: Driver };
  driver.guard(module);

  const acquire = async (...parameters: unknown[]) => {
    const connection = await outside(() => plain.acquire(...parameters));
    markEnlisted(connection, database);
    return connection;
  };

  // Either may open a connection for a waiting caller, and the library initializes that with statements of its own.
  const release = (connection: object) => outside(() => plain.release(connection));
  const destroy = (connection: object) => outside(() => plain.destroy(connection));

  const database: Database = newDatabase(name, dialect, options, async () => {
    const native = await acquire();
    const loan = {
      release: () => void release(native),
      destroy: () => void Promise.resolve(destroy(native)).catch(ignore),
    };
    return driver.newConnection(native, loan, database, options);
  });
  markEnlisted(owner, database);
  resources.set(name, database);

  return {
    acquire: (...parameters) =>
      contextTransaction()
        ? inContext(name, (current) => (current ? openSession(driver, current, database) : acquire(...parameters)))
        : acquire(...parameters),
    release: (connection) => (sessionOwners.has(connection) ? endSession(connection, false) : release(connection)),
    destroy: (connection) => (sessionOwners.has(connection) ? endSession(connection, true) : destroy(connection)),
  };
}

/** The session of `pg` has the first method only, which takes the flag. */
function endSession(connection: object, isDestroyed: boolean): void {
  const session = connection as { release(isDestroyed: boolean): void; destroy?(): void };
  return isDestroyed && session.destroy ? session.destroy() : session.release(isDestroyed);
}
