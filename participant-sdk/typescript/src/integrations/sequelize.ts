// Enlists the pool that Sequelize 6 creates.
import { errors } from "../catalog.js";
import { enlistLibraryPool } from "../drivers/library-pools.js";
import { type EnlistOptions, sessionOwners } from "../drivers/pools.js";
import { resourceNamed } from "../transaction/resources.js";
import { contextTransaction } from "../transaction/transaction.js";
import { replaceMethod } from "./hooks.js";

/** The members of Sequelize's objects that the SDK uses or replaces. */
interface Transaction {
  parent?: Transaction;
  connection: object;
}

/** The storage in which `Sequelize.useCLS()` keeps the current transaction. */
interface Namespace {
  run(work: () => void): unknown;
  set(key: string, value: unknown): unknown;
}

interface InsertOptions {
  exception?: boolean;
  transaction?: Transaction | null;
}

interface Instance {
  constructor: { version: string; Transaction: { prototype: object }; _cls?: Namespace };
  connectionManager: {
    lib: object;
    getConnection(...parameters: unknown[]): Promise<object>;
    releaseConnection(connection: object): unknown;
    destroyConnection(connection: object): unknown;
  };
  getQueryInterface(): {
    insert(instance: unknown, table: unknown, values: unknown, options?: InsertOptions): Promise<unknown>;
  };
  transaction<T>(options: InsertOptions, work: (transaction: Transaction) => Promise<T>): Promise<T>;
}

/**
 * Makes an instance of Sequelize take part in transactions, and returns it. An agent must serve its database under this
 * name. The hooks of its `transaction.afterCommit()` then wait for the real commit.
 *
 * @example
 * ```ts
 * import { Sequelize } from "sequelize";
 * import { enlistSequelize } from "vow-sdk/sequelize";
 *
 * const sequelize = enlistSequelize("orders", new Sequelize(process.env.ORDERS_URL!));
 * ```
 */
export function enlistSequelize<Sequelize extends { getDialect(): string }>(
  name: string,
  sequelize: Sequelize,
  options: EnlistOptions = {},
): Sequelize {
  const instance = sequelize as unknown as Instance;
  const { version, Transaction } = instance.constructor;
  const dialect = sequelize.getDialect();
  if (!version?.startsWith("6.") || (dialect !== "postgres" && dialect !== "mysql")) {
    throw errors.badOptions(
      `cannot enlist '${name}' with Sequelize ${version} and the dialect ${dialect}`,
      'use Sequelize 6 with the dialect "postgres" or "mysql"',
    );
  }

  const manager = instance.connectionManager;
  const plain = {
    acquire: manager.getConnection.bind(manager),
    release: manager.releaseConnection.bind(manager),
    destroy: manager.destroyConnection.bind(manager),
  };
  const pool = enlistLibraryPool(name, { owner: manager, dialect, module: manager.lib }, plain, options);
  manager.getConnection = pool.acquire;
  manager.releaseConnection = pool.release;
  manager.destroyConnection = pool.destroy;

  resourceNamed(name).aroundCallback = (work) => withoutOwnTransaction(instance.constructor._cls, work);
  delayCommitHooks(Transaction.prototype);
  if (dialect === "postgres") {
    avoidTemporaryFunctions(instance);
  }
  return sequelize;
}

/** Keeps a try from inheriting the transaction of Sequelize in which it is called. */
function withoutOwnTransaction<T>(namespace: Namespace | undefined, work: () => Promise<T>): Promise<T> {
  if (!namespace) {
    return work();
  }

  return new Promise((resolve) =>
    namespace.run(() => {
      namespace.set("transaction", null);
      resolve(work());
    }),
  );
}

/** In Vow's transaction, Sequelize's commit only releases a savepoint, and its rows can still be rolled back. */
function delayCommitHooks(prototype: object): void {
  replaceMethod(prototype, "afterCommit", (original, receiver, parameters) => {
    const own = receiver as Transaction;
    const transaction = sessionOwners.get(own.connection);
    const [hook] = parameters;

    // The hooks of a nested transaction precede the real commit without Vow too.
    if (transaction && !own.parent && typeof hook === "function") {
      parameters[0] = () => transaction.addCallback(() => hook.call(own, own));
    }
    return original();
  });
}

/**
 * To survive a duplicate key, findOrCreate() inserts through a temporary function. PostgreSQL cannot prepare a transaction
 * that has used one, so a savepoint takes its place.
 */
function avoidTemporaryFunctions(sequelize: Instance): void {
  const queries = sequelize.getQueryInterface();
  const insert = queries.insert.bind(queries);

  queries.insert = (instance, table, values, options) => {
    if (!options?.exception || !contextTransaction()) {
      return insert(instance, table, values, options);
    }

    return sequelize.transaction({ transaction: options.transaction }, (transaction) =>
      insert(instance, table, values, { ...options, exception: false, transaction }),
    );
  };
}
