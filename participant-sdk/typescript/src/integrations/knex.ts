// Enlists the pool that Knex creates.
import { errors } from "../catalog.js";
import type { Dialect } from "../database/tokens.js";
import { enlistLibraryPool } from "../drivers/library-pools.js";
import type { EnlistOptions } from "../drivers/pools.js";

const DIALECTS: Record<string, Dialect | undefined> = { pg: "postgres", mysql2: "mysql" };

/** The members of Knex's client that the SDK uses or replaces. */
interface Client {
  driverName: string;
  driver: object;
  acquireConnection(): Promise<object>;
  releaseConnection(connection: object): Promise<unknown>;
  destroyRawConnection(connection: object): Promise<unknown>;
}

/**
 * Makes an instance of Knex take part in transactions, and returns it. Its client must be `pg` or `mysql2`. An agent must
 * serve its database under this name. Outside a transaction, the instance is unchanged.
 *
 * @example
 * ```ts
 * import knex from "knex";
 * import { enlistKnex } from "vow-sdk/knex";
 *
 * const db = enlistKnex("orders", knex({ client: "pg", connection: process.env.ORDERS_URL }));
 * ```
 */
export function enlistKnex<Knex extends { client: unknown }>(
  name: string,
  knex: Knex,
  options: EnlistOptions = {},
): Knex {
  const client = knex?.client as Client | undefined;
  const dialect = DIALECTS[client?.driverName ?? ""];
  if (!client || !dialect) {
    throw errors.badOptions(
      `cannot enlist '${name}' with the driver ${client?.driverName}`,
      'pass an instance of Knex whose client is "pg" or "mysql2"',
    );
  }

  const release = client.releaseConnection.bind(client);
  const destroy = (connection: object) => {
    // The pool drops a connection with this mark instead of lending it.
    Object.assign(connection, { __knex__disposed: "closed by Vow" });
    return Promise.all([client.destroyRawConnection(connection), release(connection)]);
  };

  const plain = { acquire: client.acquireConnection.bind(client), release, destroy };
  const pool = enlistLibraryPool(name, { owner: client, dialect, module: client.driver }, plain, options);
  client.acquireConnection = pool.acquire;
  client.releaseConnection = async (connection) => pool.release(connection);
  return knex;
}
