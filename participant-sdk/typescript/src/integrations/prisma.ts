// Creates Prisma clients whose queries stay in their own transactions.
import type { PrismaPg } from "@prisma/adapter-pg";
import type pg from "pg";

import { errors } from "../catalog.js";
import { outside } from "../context.js";
import type { Database } from "../database/branch.js";
import * as mariadb from "../drivers/mariadb.js";
import { enlistedDatabase, type EnlistOptions, newDatabase } from "../drivers/pools.js";
import { resources } from "../transaction/resources.js";
import { contextTransaction } from "../transaction/transaction.js";

/** The SDK depends on a private member, so it accepts only the versions that it has been tested with. */
const SUPPORTED_VERSION = /^(?:6\.19|7\.\d+)\./;

/** Prisma's batcher. It dispatches all requests of one tick in the context of the first. */
interface Loader {
  options: object;
  request(parameters: unknown): Promise<unknown>;
}

interface PrivateMembers {
  _clientVersion?: string;
  _engine?: { name?: string };
  _engineConfig?: { adapter?: object };
  _requestHandler?: { dataloader?: Loader };
}

/**
 * Returns a Prisma client for PostgreSQL that takes part in transactions.
 *
 * @example
 * ```ts
 * import pg from "pg";
 * import { enlistPostgres } from "vow-sdk/pg";
 * import { createPrisma } from "vow-sdk/prisma";
 *
 * const prisma = createPrisma(enlistPostgres("orders", new pg.Pool()), (adapter) => new PrismaClient({ adapter }));
 * ```
 */
export function createPrisma<Client extends object>(
  pool: pg.Pool,
  create: (adapter: PrismaPg) => Client,
  adapterOptions?: ConstructorParameters<typeof PrismaPg>[1],
): Client {
  if (!enlistedDatabase(pool)) {
    throw errors.badOptions("the pool for Prisma is not enlisted", "pass it to enlistPostgres() first");
  }

  // An application on MySQL lacks this package.
  const { PrismaPg: Adapter } = require("@prisma/adapter-pg") as typeof import("@prisma/adapter-pg");
  const adapter = new Adapter(viewForPrisma(pool), adapterOptions);
  if ((adapter as unknown as { externalPool: unknown }).externalPool === null) {
    throw errors.badOptions("Prisma's adapter does not use the enlisted pool", "install only one version of pg");
  }
  return adopt(create(adapter), adapter);
}

/**
 * Returns a Prisma client for MySQL that takes part in transactions. An agent must serve its database under this name.
 *
 * @example
 * ```ts
 * import { PrismaMariaDb } from "@prisma/adapter-mariadb";
 * import { createMysqlPrisma } from "vow-sdk/prisma";
 *
 * const adapter = new PrismaMariaDb(process.env.STOCK_URL!);
 * const prisma = createMysqlPrisma("stock", adapter, (adapter) => new PrismaClient({ adapter }));
 * ```
 */
export function createMysqlPrisma<Adapter extends { adapterName: string; connect(): unknown }, Client extends object>(
  name: string,
  adapter: Adapter,
  create: (adapter: Adapter) => Client,
  options: EnlistOptions = {},
): Client {
  if (adapter?.adapterName !== "@prisma/adapter-mariadb") {
    throw errors.badOptions(`cannot enlist '${name}' with this adapter`, "pass a PrismaMariaDb");
  }

  // Prisma creates the pool at its first query, which a message or a saga may precede.
  let pool: mariadb.Pool;
  const database: Database = newDatabase(name, "mysql", options, async () => {
    await (client as { $connect(): Promise<void> }).$connect();
    return new mariadb.PoolConnection(await pool.getConnection(), database, options);
  });

  const connect = async () => {
    const connected = (await outside(() => adapter.connect())) as { client: mariadb.Pool };
    pool = connected.client;
    connected.client = mariadb.redirect(pool, database);
    return connected;
  };
  const enlisted = Object.assign(Object.create(adapter) as Adapter, { connect });
  const client = adopt(create(enlisted), enlisted);

  resources.set(name, database);
  return client;
}

/** Checks the client, and keeps its queries in their transactions. */
function adopt<Client extends object>(client: Client, adapter: object): Client {
  const {
    _clientVersion: version = "",
    _engine: engine,
    _engineConfig: config,
    _requestHandler: handler,
  } = client as PrivateMembers;

  if (!SUPPORTED_VERSION.test(version) || typeof handler?.dataloader?.request !== "function") {
    throw errors.badOptions(`Prisma ${version || "of this version"} is not supported`, "use Prisma 6.19 or 7");
  }
  if (engine?.name !== "ClientEngine") {
    throw errors.badOptions("Prisma's Rust engine is not supported", 'set engineType = "client" in the generator');
  }
  if (config?.adapter !== adapter) {
    throw errors.badOptions("the Prisma client does not use the enlisted pool", "pass the given adapter to the client");
  }

  isolateBatches(handler.dataloader);
  return client;
}

/** Gives each transaction a batcher of its own. */
function isolateBatches(shared: Loader): void {
  const Batcher = shared.constructor as new (options: object) => Loader;
  const requestWithoutTransaction = shared.request.bind(shared);
  const batchers = new WeakMap<object, Loader>();

  shared.request = (parameters) => {
    const transaction = contextTransaction();
    if (!transaction) {
      return requestWithoutTransaction(parameters);
    }

    if (!batchers.has(transaction)) {
      batchers.set(transaction, new Batcher(shared.options));
    }
    return batchers.get(transaction)!.request(parameters);
  };
}

/** Returns the pool, without the listener by which it would recognize and reject the adapter. */
function viewForPrisma(pool: pg.Pool): pg.Pool {
  const anonymous = new WeakMap<object, (...parameters: unknown[]) => void>();
  const view = {
    on(event: "error", listener: (...parameters: unknown[]) => void) {
      anonymous.set(listener, (...parameters) => listener(...parameters));
      pool.on(event, anonymous.get(listener)!);
    },
    removeListener: (event: "error", listener: object) => pool.off(event, anonymous.get(listener)!),
    query: pool.query.bind(pool),
    connect: pool.connect.bind(pool),
    end: pool.end.bind(pool),
  };
  return Object.setPrototypeOf(view, pool) as pg.Pool;
}
