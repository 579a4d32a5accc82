// Enlists MikroORM 6, which runs its statements through Knex.
import { AsyncLocalStorage } from "node:async_hooks";
import { isDeepStrictEqual } from "node:util";

import { type ChangeSet, type EntityManager, TransactionContext } from "@mikro-orm/core";

import { errors } from "../catalog.js";
import type { EnlistOptions } from "../drivers/pools.js";
import { resourceNamed } from "../transaction/resources.js";
import { contextTransaction } from "../transaction/transaction.js";
import { notifyOfOutcome } from "./hooks.js";
import { enlistKnex } from "./knex.js";

const COMMITTED = "afterTransactionCommit";
const ROLLED_BACK = "afterTransactionRollback";

/** The sender of the events of one of MikroORM's transactions. */
interface Broadcaster {
  eventManager: { listeners: Record<string, unknown> };
  dispatchEvent(event: string, context: unknown): Promise<void>;
}

/** The members of MikroORM's connection and driver that the SDK uses or replaces. */
interface Connection {
  getKnex?(): { client: unknown };
  commit(context: unknown, broadcaster?: Broadcaster, ...rest: unknown[]): Promise<void>;
}

interface Driver {
  getConnection(type?: string): Connection;
}

/**
 * Makes an instance of MikroORM take part in transactions, and returns it. An agent must serve its database under this
 * name. The event `afterTransactionCommit` of its subscribers then waits for the real commit.
 *
 * @example
 * ```ts
 * import { MikroORM } from "@mikro-orm/postgresql";
 * import { enlistMikroOrm } from "vow-sdk/mikro-orm";
 *
 * const orm = enlistMikroOrm("orders", await MikroORM.init());
 * ```
 */
export function enlistMikroOrm<Orm extends { em: { getDriver(): unknown } }>(
  name: string,
  orm: Orm,
  options: EnlistOptions = {},
): Orm {
  const driver = orm.em.getDriver() as Driver;
  const primary = driver.getConnection("write");
  if (!primary.getKnex) {
    throw errors.badOptions(
      `cannot enlist '${name}': this version or driver of MikroORM does not use Knex`,
      "use MikroORM 6 with PostgreSQL or MySQL",
    );
  }
  enlistKnex(name, primary.getKnex(), options);

  // A replica lacks the transaction's writes.
  const getConnection = driver.getConnection.bind(driver);
  driver.getConnection = (type) => (contextTransaction() ? primary : getConnection(type));

  const commit = primary.commit.bind(primary);
  primary.commit = (context, broadcaster, ...rest) => commit(context, broadcaster && delayed(broadcaster), ...rest);

  isolateCallbacks(name, orm.em as unknown as EntityManager);
  rejectStaleWrites(orm.em as unknown as EntityManager);
  return orm;
}

/**
 * Gives each TCC callback and saga step an entity manager of its own, and flushes that at the end. With its caller's, a try
 * would commit the caller's pending changes, or leave its own to the caller's transaction.
 */
function isolateCallbacks(name: string, root: EntityManager): void {
  const ownManager = new AsyncLocalStorage<EntityManager>();

  resourceNamed(name).aroundCallback = (work) => {
    const manager = root.fork();
    const run = async () => {
      const result = await work();
      await manager.flush();
      return result;
    };
    return ownManager.run(manager, () => TransactionContext.create(manager, run));
  };

  // The IDs of entity managers increase, so a lower one belongs to a fork from before the callback.
  root.getEventManager().registerSubscriber({
    beforeFlush({ em }) {
      const transaction = contextTransaction();
      if (transaction?.kind === "callback" && em._id < (ownManager.getStore()?._id ?? 0)) {
        const message = `cannot flush an entity manager from before '${transaction.name}': its changes would commit with it`;
        throw transaction.fail(
          errors.badOptions(message, "use orm.em in the callback, and pass IDs instead of entities"),
        );
      }
    },
  });
}

/** Rejects the update of an entity that was loaded before a try changed it, because that would erase the try's work. */
function rejectStaleWrites(root: EntityManager): void {
  /** For each transaction, the values that its tries have replaced, by entity and property. */
  const replaced = new WeakMap<object, Map<string, unknown>>();

  const changedProperties = (changes: ChangeSet<object>) =>
    Object.keys(changes.payload).map((property) => ({
      key: `${changes.name} ${changes.getSerializedPrimaryKey()}.${property}`,
      loaded: Reflect.get(changes.originalEntity ?? {}, property) as unknown,
    }));

  root.getEventManager().registerSubscriber({
    beforeUpdate({ changeSet }) {
      const transaction = contextTransaction();
      if (!transaction) {
        return;
      }

      const owner = transaction.caller ?? transaction;
      const values = replaced.get(owner) ?? new Map<string, unknown>();
      replaced.set(owner, values);

      for (const { key, loaded } of changedProperties(changeSet!)) {
        if (transaction.isTry) {
          values.set(key, values.has(key) ? values.get(key) : loaded);
        } else if (values.has(key) && isDeepStrictEqual(values.get(key), loaded)) {
          const message = `cannot update ${key}: a try has changed it since the entity was loaded`;
          throw transaction.fail(errors.badOptions(message, "call em.refresh() after the try"));
        }
      }
    },
  });
}

/** Returns a broadcaster that announces the outcome of Vow's transaction, instead of the release of a savepoint. */
function delayed(broadcaster: Broadcaster): Broadcaster {
  const transaction = contextTransaction();
  if (!transaction || !broadcaster.eventManager.listeners[COMMITTED]) {
    return broadcaster;
  }

  const dispatchEvent = async (event: string, context: unknown) => {
    const notify = (name: string) => () => broadcaster.dispatchEvent(name, context);
    return event === COMMITTED ? notifyOfOutcome(transaction, notify(COMMITTED), notify(ROLLED_BACK)) : notify(event)();
  };
  return Object.assign(Object.create(broadcaster) as Broadcaster, { dispatchEvent });
}
