// Work that outlives its transaction.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { after, before, describe, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { DataSource, type EntitySubscriberInterface } from "typeorm";
import { configure, currentTransaction, transaction, wrapFetch } from "vow-sdk";
import { enlistDriver } from "vow-sdk/typeorm";
import { wrapHandler } from "vow-sdk/web";

import {
  databases,
  eventually,
  fail,
  Failure,
  ignore,
  orders,
  rejectsWith,
  stock,
  trusted,
  warnings,
} from "./fixture.mjs";

/** Runs the function as a called service. */
function callService(handler: () => unknown): Promise<Response> {
  const serve = wrapHandler({ trusted }, async () => (await handler(), new Response()));
  const fetch = (input: string | URL | Request, init?: RequestInit) => serve(new Request(input, init));
  return wrapFetch(["service"], { fetch, headers: { "X-Service-Token": "secret" } })("http://service/");
}

/** Calls a service that inserts an item, and returns its context. Next.js keeps that in the same way for after(). */
async function contextOfCall(handler: () => unknown = () => stock.insert("a")) {
  let inContext!: ReturnType<typeof AsyncLocalStorage.snapshot>;
  await callService(() => ((inContext = AsyncLocalStorage.snapshot()), handler()));
  return inContext;
}

function deferLateWork(context: TestContext): void {
  configure({ deferLateWork: true });
  context.after(() => configure({ deferLateWork: false }));
}

describe("late work", () => {
  test("fails with the remedy, which is logged once", async () => {
    const inContext = await transaction("test", () => contextOfCall());
    for (const database of databases) {
      await rejectsWith(
        5005,
        /deferLateWork/,
        inContext(() => database.insert("b")),
      );
    }
    assert.equal(warnings.filter((warning) => warning.includes("deferLateWork")).length, 1);
  });

  test("can wait until the commit is visible, and then has no transaction", async (context) => {
    deferLateWork(context);
    const works = [
      () => stock.query("insert into item select 'b', 1 from item where name = 'a'"),
      () => orders.insert("c").then(() => assert.equal(currentTransaction(), undefined)),
      () => stock.pool.getConnection().then((connection) => connection.release()),
      () => transaction("late", () => orders.insert("d")),
    ];

    const { results } = await transaction("test", async () => {
      const inContext = await contextOfCall();
      const results = Promise.all(works.map((work) => inContext(async () => void (await work()))));
      await sleep(50);
      assert.deepEqual(await orders.names(), []);
      return { results };
    });

    await results;
    assert.deepEqual(
      [await stock.names(), await orders.names()],
      [
        ["a", "b"],
        ["c", "d"],
      ],
    );
  });

  test("can follow a call that has only read", async (context) => {
    deferLateWork(context);
    const inContext = await transaction("test", () => contextOfCall(() => stock.query("select 1")));

    await inContext(() => stock.insert("a"));
    assert.deepEqual(await stock.names(), ["a"]);
  });

  test("that has waited fails after a rollback", async (context) => {
    deferLateWork(context);
    const contexts: ReturnType<typeof AsyncLocalStorage.snapshot>[] = [];
    const work = async () => contexts.push(AsyncLocalStorage.snapshot(), await contextOfCall()) && fail();
    await assert.rejects(transaction("test", work), Failure);

    for (const inContext of contexts) {
      await rejectsWith(
        5005,
        /not known to have committed/,
        inContext(() => stock.insert("b")),
      );
    }
    assert.deepEqual(await stock.names(), []);
  });

  test("cannot use a connection of the transaction in any case", async (context) => {
    deferLateWork(context);
    const { late } = await transaction("test", async () => {
      const connection = await orders.connect();
      return { late: AsyncLocalStorage.bind(() => connection.query("select 1")) };
    });
    await rejectsWith(5005, /finished/, late());
  });
});

for (const database of databases) {
  describe(`TypeORM's commit event on ${database.type}`, () => {
    const { type, url, resource } = database;
    let source: DataSource;

    before(
      async () => (source = await new DataSource({ type, url, driver: enlistDriver(resource, type) }).initialize()),
    );
    after(() => source.destroy().then(() => database.enlist(resource, database.pool)));

    function subscribe(context: TestContext, subscriber: EntitySubscriberInterface): void {
      source.subscribers.push(subscriber);
      context.after(() => source.subscribers.pop());
    }

    const insert = (name: string) =>
      source.transaction((manager) => manager.query(`insert into item values ('${name}', 1)`));

    test("follows the real commit, and becomes a rollback event after a rollback", async (context) => {
      const events: unknown[] = [];
      subscribe(context, {
        afterTransactionCommit: async ({ manager }) => events.push(await manager.query("select name from item")),
        afterTransactionRollback: () => void events.push("rollback"),
      });

      await assert.rejects(
        transaction("test", () => callService(() => insert("a")).then(fail)),
        Failure,
      );
      await eventually("the rollback is reported", () => events.length > 0);

      await transaction("test", () => insert("b").then(() => assert.deepEqual(events, ["rollback"])));
      assert.deepEqual(events, ["rollback", [{ name: "b" }]]);

      await source.transaction((manager) => manager.query("delete from item"));
      assert.deepEqual(events.slice(2), [[]]);
    });

    test("can resume a listener that the handler has started", async (context) => {
      deferLateWork(context);
      let onCommit = ignore;
      const committed = new Promise<void>((resolve) => (onCommit = resolve));
      subscribe(context, { afterTransactionCommit: () => onCommit() });

      let listener: Promise<unknown> | undefined;
      const handler = async () => {
        listener = committed.then(() => insert("b"));
        await insert("a");
        await source.query("select 1");
      };

      await transaction("test", () => callService(handler));
      await listener;
      assert.deepEqual(await database.names(), ["a", "b"]);
    });
  });
}
