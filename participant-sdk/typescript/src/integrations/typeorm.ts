// Enlists the pool that TypeORM creates. This module loads only the driver that the application uses.
import type mysql from "mysql2";
import type pg from "pg";

import { errors } from "../catalog.js";
import { type EnlistOptions, tablePrefix } from "./pools.js";

/**
 * Returns a value for TypeORM's option `driver`, with which the data source takes part in transactions.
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
