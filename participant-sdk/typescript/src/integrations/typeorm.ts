// Enlists the pool that TypeORM creates. This module loads only the driver that the application uses.
import type mysql from "mysql2";
import type pg from "pg";

import { errors } from "../catalog.js";
import { type EnlistOptions, sessionOwners, tablePrefix } from "../drivers/pools.js";
import { notifyOfOutcome, replaceMethod } from "./hooks.js";

type EndEvent = "afterTransactionCommit" | "afterTransactionRollback";

interface DataSource {
  manager: object;
  subscribers: Partial<Record<EndEvent, (event: object) => unknown>>[];
}

/** The members of TypeORM's query runner that the SDK reads. Before version 1, the data source is `connection`. */
interface QueryRunner {
  dataSource?: DataSource;
  connection: DataSource;
  databaseConnection: object;
  isTransactionActive: boolean;
}

/**
 * Returns a value for TypeORM's option `driver`, with which the data source takes part in transactions. The event
 * `afterTransactionCommit` of its subscribers then waits for the real commit.
 *
 * @example
 * ```ts
 * import { DataSource } from "typeorm";
 * import { enlistDriver } from "vow-sdk/typeorm";
 *
 * const driver = enlistDriver("orders", "postgres");
 * const source = new DataSource({ type: "postgres", driver, url: process.env.ORDERS_URL });
 * ```
 */
export function enlistDriver(name: string, type: "postgres" | "mysql", options: EnlistOptions = {}): object {
  tablePrefix(name, options); // Invalid arguments fail here, and not when TypeORM connects.
  delayCommitEvents();

  if (type === "postgres") {
    const driver = require("pg") as typeof pg;
    const { enlistPostgres } = require("./pg.js") as typeof import("./pg.js");

    // TypeORM calls it with `new`, which an arrow function does not allow.
    function Pool(config: pg.PoolConfig) {
      return enlistPostgres(name, new driver.Pool(config), options);
    }
    return { ...driver, Pool };
  }

  if (type === "mysql") {
    const driver = require("mysql2") as typeof mysql;
    const { enlistMysql } = require("./mysql2.js") as typeof import("./mysql2.js");

    const createPool = (config: mysql.PoolOptions) => enlistMysql(name, driver.createPool(config), options);
    const createPoolCluster = () => {
      throw errors.badOptions(
        `cannot enlist '${name}' with replication`,
        "give the replicas a data source of their own",
      );
    };
    return { ...driver, createPool, createPoolCluster };
  }

  throw errors.badOptions(`cannot enlist '${name}' with the type ${String(type)}`, 'use "postgres" or "mysql"');
}

/**
 * In Vow's transaction, TypeORM's commit only releases a savepoint. A subscriber would take that for the real commit, and
 * announce rows that are invisible and can still be rolled back.
 */
function delayCommitEvents(): void {
  const { Broadcaster } = require("typeorm/subscriber/Broadcaster.js") as Record<string, Function>;

  replaceMethod(Broadcaster!.prototype as object, "broadcastAfterTransactionCommitEvent", (original, broadcaster) => {
    const { queryRunner } = broadcaster as { queryRunner: QueryRunner };
    const dataSource = queryRunner.dataSource ?? queryRunner.connection;
    const transaction = sessionOwners.get(queryRunner.databaseConnection);

    // TypeORM also reports the end of a nested transaction, which is a savepoint without Vow too.
    const isAwaited = dataSource.subscribers.some((subscriber) => subscriber.afterTransactionCommit);
    if (!transaction || queryRunner.isTransactionActive || !isAwaited) {
      return original();
    }

    // The query runner still identifies the transaction, but it has been released by then, and its manager with it.
    const event = { dataSource, connection: dataSource, queryRunner, manager: dataSource.manager };
    const notify = (name: EndEvent) => () =>
      Promise.all(dataSource.subscribers.map(async (each) => each[name]?.(event)));
    notifyOfOutcome(transaction, notify("afterTransactionCommit"), notify("afterTransactionRollback"));
    return undefined;
  });
}
