// The same cases for each library and database, with data access code that knows nothing of Vow.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { PrismaPg } from "@prisma/adapter-pg";
import { eq } from "drizzle-orm";
import * as mysqlCore from "drizzle-orm/mysql-core";
import { drizzle as drizzleMysql } from "drizzle-orm/mysql2";
import { drizzle as drizzlePostgres } from "drizzle-orm/node-postgres";
import * as pgCore from "drizzle-orm/pg-core";
import knex, { type Knex } from "knex";
import { Kysely, MysqlDialect, PostgresDialect } from "kysely";
import { DataSource, type EntityManager, EntitySchema } from "typeorm";
import { transaction } from "vow-sdk";
import { enlistPostgres } from "vow-sdk/pg";
import { createPrisma } from "vow-sdk/prisma";
import { enlistDriver } from "vow-sdk/typeorm";

import { barrier, type Database, databases, fail, Failure, ignore, orders, rejectsWith, stock } from "./fixture.mjs";
import { type Prisma, PrismaClient } from "./prisma/client/client.js";

interface Item {
  name: string;
  quantity: number;
}

/** The operations of a library, on its root object or in its own transaction. Each returns the library's lazy query. */
interface Access {
  insert(name: string): PromiseLike<unknown>;
  find(name: string): PromiseLike<unknown>;
  transaction(work: (inner: Access) => Promise<unknown>, isolation?: "serializable"): Promise<unknown>;
}

type Library = (database: Database) => Promise<Access & { close?(): Promise<unknown> }>;

const drizzle: Library = async ({ type }) => {
  const postgresItem = pgCore.pgTable("item", { name: pgCore.text(), quantity: pgCore.integer() });
  const mysqlItem = mysqlCore.mysqlTable("item", { name: mysqlCore.text(), quantity: mysqlCore.int() });

  // The dialects have different types for the same methods.
  const onPostgres = drizzlePostgres({ client: orders.pool });
  const root =
    type === "postgres" ? onPostgres : (drizzleMysql({ client: stock.pool }) as unknown as typeof onPostgres);
  const item = type === "postgres" ? postgresItem : (mysqlItem as unknown as typeof postgresItem);

  const access = (db: Omit<typeof root, "$client">): Access => ({
    insert: (name) => db.insert(item).values({ name, quantity: 1 }),
    find: async (name) => (await db.select().from(item).where(eq(item.name, name)))[0],
    transaction: (work, isolationLevel) =>
      db.transaction((tx) => work(access(tx)), isolationLevel && { isolationLevel }),
  });
  return access(root);
};

const kysely: Library = async ({ type }) => {
  const dialect =
    type === "postgres"
      ? new PostgresDialect({ pool: orders.pool })
      : new MysqlDialect({ pool: stock.pool.pool as never });

  const access = (db: Kysely<{ item: Item }>): Access => ({
    insert: (name) => db.insertInto("item").values({ name, quantity: 1 }).execute(),
    find: (name) => db.selectFrom("item").selectAll().where("name", "=", name).executeTakeFirst(),
    transaction: (work, level) =>
      (level ? db.transaction().setIsolationLevel(level) : db.transaction()).execute((tx) => work(access(tx))),
  });
  return access(new Kysely({ dialect }));
};

const knexLibrary: Library = async ({ type }) => {
  const config =
    type === "postgres"
      ? { client: "pg", connectionPool: orders.pool }
      : { client: "mysql2", connectionPool: stock.pool.pool };

  const access = (db: Knex): Access => ({
    insert: (name) => db("item").insert({ name, quantity: 1 }),
    find: (name) => db("item").where({ name }).first(),
    transaction: (work, isolationLevel) => db.transaction((tx) => work(access(tx)), { isolationLevel }),
  });
  return access(knex(config as Knex.Config));
};

const typeorm: Library = async ({ type, resource, url, enlist, pool }) => {
  const item = new EntitySchema<Item>({
    name: "item",
    columns: { name: { type: String, primary: true }, quantity: { type: Number } },
  });
  const source = await new DataSource({
    type,
    url,
    entities: [item],
    driver: enlistDriver(resource, type),
  }).initialize();

  const access = (manager: EntityManager): Access => ({
    insert: (name) => manager.insert(item, { name, quantity: 1 }),
    find: (name) => manager.findOneBy(item, { name }),
    transaction: (work, level) => {
      const run = (inner: EntityManager) => work(access(inner));
      return level ? manager.transaction("SERIALIZABLE", run) : manager.transaction(run);
    },
  });

  // The data source's own pool has taken the resource's name.
  return { ...access(source.manager), close: () => source.destroy().then(() => enlist(resource, pool)) };
};

const newPrisma = () => createPrisma(orders.pool, (adapter) => new PrismaClient({ adapter }));

const prisma: Library = async () => {
  const client = newPrisma();

  const access = (db: Prisma.TransactionClient): Access => ({
    insert: (name) => db.item.create({ data: { name, quantity: 1 } }),
    find: (name) => db.item.findUnique({ where: { name } }),
    transaction: (work, level) =>
      client.$transaction((tx) => work(access(tx)), { isolationLevel: level && "Serializable" }),
  });
  return { ...access(client), close: () => client.$disconnect() };
};

const libraries = { drizzle, kysely, knex: knexLibrary, typeorm, prisma };

for (const [name, open] of Object.entries(libraries)) {
  for (const database of name === "prisma" ? databases.slice(0, 1) : databases) {
    describe(`${name} on ${database.type}`, () => defineCases(open, database));
  }
}

function defineCases(open: Library, database: Database): void {
  const other = databases.find((each) => each !== database)!;
  let db: Awaited<ReturnType<Library>>;
  before(async () => (db = await open(database)));
  after(() => db.close?.());

  test("commits together with another database, and is invisible until then", async () => {
    await transaction("test", async () => {
      await db.insert("a");
      await other.insert("b");
      assert.ok(await db.find("a"));
      assert.deepEqual(await database.names(), []);
    });
    assert.deepEqual([await database.names(), await other.names()], [["a"], ["b"]]);
  });

  test("rolls back", async () => {
    await assert.rejects(
      transaction("test", () => db.insert("a").then(fail)),
      Failure,
    );
    assert.deepEqual(await database.names(), []);
  });

  test("runs a lazy query that the function returns in the transaction", async () => {
    await assert.rejects(
      transaction("outer", () => transaction("inner", () => db.insert("a")).then(fail)),
      Failure,
    );
    assert.deepEqual(await database.names(), []);
  });

  test("is unchanged without a transaction", async () => {
    await db.transaction(async (tx) => tx.insert("a"));
    await assert.rejects(
      db.transaction(async (tx) => tx.insert("b").then(fail)),
      Failure,
    );
    assert.deepEqual(await database.names(), ["a"]);
  });

  test("shares the outcome with its own committed transaction", async () => {
    await transaction("test", () => db.transaction(async (tx) => tx.insert("a")));
    await assert.rejects(
      transaction("test", () => db.transaction(async (tx) => tx.insert("b")).then(fail)),
      Failure,
    );
    assert.deepEqual(await database.names(), ["a"]);
  });

  test("reverts only its own transaction when that rolls back", async () => {
    await transaction("test", async () => {
      await db.insert("a");
      await assert.rejects(
        db.transaction(async (tx) => tx.insert("b").then(fail)),
        Failure,
      );
      await db.insert("c");
    });
    assert.deepEqual(await database.names(), ["a", "c"]);
  });

  test("continues after a failed statement in its own transaction", async () => {
    await transaction("test", async () => {
      await db.insert("a");
      await assert.rejects(db.transaction(async (tx) => tx.insert("b").then(() => tx.insert("a"))));
      await db.insert("c");
    });
    assert.deepEqual(await database.names(), ["a", "c"]);
  });

  test("keeps two concurrent transactions of its own apart", async () => {
    const failing = async (tx: Access) =>
      tx
        .insert("a")
        .then(() => sleep(20))
        .then(fail);
    const succeeding = async (tx: Access) => tx.insert("b").then(() => tx.insert("c"));

    await transaction("test", () =>
      Promise.all([assert.rejects(db.transaction(failing), Failure), db.transaction(succeeding)]),
    );
    assert.deepEqual(await database.names(), ["b", "c"]);
  });

  test("keeps a write beside its own transaction that rolls back", async () => {
    const inserted = barrier(2);
    const failing = async (tx: Access) =>
      tx
        .insert("a")
        .then(inserted)
        .then(() => sleep(20))
        .then(fail);

    await transaction("test", () =>
      Promise.all([assert.rejects(db.transaction(failing), Failure), inserted().then(() => db.insert("b"))]),
    );
    assert.deepEqual(await database.names(), ["b"]);
  });

  test("gets a stricter isolation level only before the first statement", async () => {
    const serializable = () => db.transaction(async (tx) => tx.insert("a"), "serializable");

    await rejectsWith(
      5068,
      /SERIALIZABLE/,
      transaction("test", () => db.find("a").then(serializable)),
    );
    await assert.rejects(
      transaction("test", () => serializable().then(fail)),
      Failure,
    );
    await transaction({ name: "test", isolation: "serializable" }, () => db.find("a").then(serializable));
    assert.deepEqual(await database.names(), ["a"]);
  });

  test("does not commit work that is not awaited", async () => {
    let floating: PromiseLike<unknown> | undefined;
    const work = async () => {
      await db.insert("a");
      floating = db
        .insert("b")
        .then(() => db.insert("c"))
        .then(() => db.insert("d"))
        .then(ignore, ignore);
    };

    await rejectsWith(5005, /was not awaited|outlived/, transaction("test", work));
    await floating;
    assert.deepEqual(await database.names(), []);
  });

  test("keeps eight transactions apart that issue each statement in the same tick", async () => {
    const [begun, written] = [barrier(8), barrier(8)];
    const work = async (index: number) => {
      await begun();
      await db.insert(`n${index}`);
      await written();
      assert.ok(await db.find(`n${index}`));
      assert.ok(!(await db.find(`n${(index + 1) % 8}`)) || (index + 1) % 2 === 0);
      return index % 2 === 0 || fail();
    };

    const results = await Promise.allSettled(
      [0, 1, 2, 3, 4, 5, 6, 7].map((index) => transaction("test", () => work(index))),
    );
    results.forEach((result) => assert.ok(result.status === "fulfilled" || result.reason instanceof Failure));
    assert.deepEqual(await database.names(), ["n0", "n2", "n4", "n6"]);
  });
}

describe("Prisma's batches", () => {
  const item = (name: string) => ({ data: { name, quantity: 1 } });

  test("stay in their transaction when a request without one comes first", async () => {
    const client = newPrisma().$extends({});
    const ready = barrier(2);

    const alone = ready().then(() =>
      client.$transaction([client.item.create(item("a")), client.item.create(item("b"))]),
    );
    const rolledBack = transaction("test", async () => {
      await ready();
      await client.$transaction([client.item.create(item("c")), client.item.create(item("d"))]);
      fail();
    });

    await Promise.all([alone, assert.rejects(rolledBack, Failure)]);
    assert.deepEqual(await orders.names(), ["a", "b"]);
  });

  test("are rejected without createPrisma()", async () => {
    const client = new PrismaClient({ adapter: new PrismaPg(orders.pool) });
    await assert.rejects(client.item.count(), /VOW-5004.*createPrisma/s);
  });

  test("need a supported client that uses the enlisted pool", () => {
    const ofVersion = (adapter: object) =>
      Object.assign(new PrismaClient({ adapter: adapter as PrismaPg }), { _clientVersion: "5.22.0" });
    const withOwnAdapter = () => new PrismaClient({ adapter: new PrismaPg({ connectionString: orders.url }) });

    assert.throws(() => createPrisma(orders.pool, ofVersion), /5\.22\.0 is not supported; use Prisma/);
    assert.throws(() => createPrisma(orders.pool, () => ({})), /is not supported/);
    assert.throws(() => createPrisma(orders.pool, withOwnAdapter), /does not use the enlisted pool/);
    assert.throws(() => createPrisma(orders.newPlainPool(), withOwnAdapter), /enlistPostgres/);
    assert.equal(enlistPostgres(orders.resource, orders.pool), orders.pool);
  });
});
