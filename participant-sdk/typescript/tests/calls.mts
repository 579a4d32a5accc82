// Repeated calls, as far as the conformance runner cannot show them.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, request as httpRequest } from "node:http";
import { describe, test, type TestContext } from "node:test";

import express from "express";
import knex, { type Knex } from "knex";
import mysql from "mysql2/promise";
import pg from "pg";
import { type CallMode, transaction, withoutTransaction } from "vow-sdk";
import { middleware } from "vow-sdk/express";

import { barrier, call, fail, ignore, listen, orders, otherInstance, rejectsWith, stock, trusted } from "./fixture.mjs";

const INSERT = "insert into item values ('a', 1)";
const INCREMENT = "update item set quantity = quantity + 1";
const READ = "select * from item";

/** Starts a service that runs the statement in its request, and then the function. Returns the function that calls it. */
async function startService(context: TestContext, afterStatement: (sql: string) => unknown = ignore) {
  const app = express().use(middleware({ trusted }), express.text());
  app.post("/", async (request, response) => {
    await stock.query(request.body);
    await afterStatement(request.body);
    response.end();
  });

  const url = await listen(context, app);
  return (sql: string) => call(url, { method: "POST", body: sql });
}

describe("concurrent calls", () => {
  const together = (calls: CallMode, ...works: (() => unknown)[]) =>
    transaction({ name: "test", calls }, () => Promise.all(works.map((work) => work())));

  for (const first of [READ, INSERT]) {
    test(`fail if one writes, and the first response is that to: ${first}`, async (context) => {
      const [bothHaveRun, firstHasResponded] = [barrier(2), barrier(2)];
      const run = await startService(context, (sql) => bothHaveRun().then(sql === first ? ignore : firstHasResponded));

      const works = [READ, INSERT].map((sql) => () => run(sql).then(firstHasResponded));
      await rejectsWith(5060, /`shared`/, together("single", ...works));
      assert.deepEqual(await stock.names(), []);
    });
  }

  test("may all read", async (context) => {
    const run = await startService(context, barrier(2));
    await together("single", ...[READ, READ].map((sql) => () => run(sql)));
  });

  test("run in their order if they are shared", async (context) => {
    const run = await startService(context);
    await together("shared", ...[INSERT, INCREMENT, INCREMENT].map((sql) => () => run(sql)));
    assert.deepEqual(await stock.inspect("select quantity from item"), [{ quantity: 3 }]);
  });

  test("are not sent after a shared one has failed", async (context) => {
    const received: string[] = [];
    const run = await startService(context, (sql) => received.push(sql) && fail());

    const works = [INSERT, INCREMENT].map((sql) => () => run(sql).catch(ignore));
    await rejectsWith(5020, /500/, together("shared", ...works));
    assert.deepEqual(received, [INSERT]);
  });
});

describe("a placeholder of mysql2", () => {
  const pool = stock.pool as mysql.Pool;

  /** Returns the uses that a service lists after it has run the query. */
  async function usesAfter(context: TestContext, query: () => Promise<unknown>): Promise<string | null> {
    const app = express().use(middleware({ trusted }));
    app.get("/", (_, response) => query().then(() => response.end()));

    const url = await listen(context, app);
    return transaction("test", async () => (await call(url)).headers.get("vow-resources"));
  }

  test("cannot hide a lock", async (context) => {
    assert.equal(await usesAfter(context, () => pool.query(`${READ} ?`, [mysql.raw("for update")])), "1,stock=w");
  });

  test("cannot hide a name", async () => {
    const lock = () => pool.query("select ??('a', 0)", ["get_lock"]);
    await assert.rejects(transaction("test", lock), /get_lock/i);
  });

  test("is no part of the statement if it is a value", async (context) => {
    assert.equal(await usesAfter(context, () => pool.query("select ?", ["it's an update"])), "1,stock=r");
  });
});

describe("a call before a rollback", () => {
  const db = knex({ client: "pg", connectionPool: orders.pool } as Knex.Config);
  const nested = (work: () => unknown) =>
    db.transaction((outer) => outer.transaction(async () => (await work(), fail())).catch(ignore));

  test("prevents the commit if it has written", async (context) => {
    const run = await startService(context);
    const own = (work: () => unknown) => db.transaction(async () => (await work(), fail())).catch(ignore);
    const inScript = async (work: () => unknown) => {
      await orders.query("select 1; savepoint s");
      await work();
      await orders.query("savepoint s; release savepoint s; delete from item; rollback to savepoint s");
    };

    for (const revert of [own, nested, inScript]) {
      const work = () => revert(() => run(INSERT));
      await rejectsWith(5078, /cannot revert/, transaction("test", work));
    }
    assert.deepEqual(await stock.names(), []);
  });

  test("prevents it even if the response follows the rollback", async (context) => {
    const rolledBack = barrier(2);
    const run = await startService(context, rolledBack);

    const work = async () => {
      let response: Promise<unknown> | undefined;
      await nested(() => void (response = run(INSERT)));
      await Promise.all([rolledBack(), response]);
    };
    await rejectsWith(5078, /cannot revert/, transaction("test", work));
  });

  test("is harmless if it has only read, or has preceded the savepoint", async (context) => {
    const run = await startService(context);
    await transaction("test", async () => {
      await nested(() => run(READ));
      await run(INSERT);
      await nested(ignore);
    });
    assert.deepEqual(await stock.names(), ["a"]);
  });
});

describe("a service", () => {
  test("may pass on the response of its own call", async (context) => {
    const run = await startService(context);
    const proxy = express().use(middleware({ trusted }), async (_request, response) => {
      const { headers } = await run(INSERT);
      ["vow-branches", "vow-resources"].forEach((name) => response.set(name, headers.get(name)!));
      response.end();
    });

    const url = await listen(context, proxy);
    await transaction("test", () => call(url, { method: "POST" }));
    assert.deepEqual(await stock.names(), ["a"]);
  });

  test("continues the shared branch that its own callback has begun", async (context) => {
    const run = await startService(context);
    const app = express().use(middleware({ trusted }), async (_request, response) => {
      await run(INSERT);
      await stock.query(INCREMENT);
      response.end();
    });

    const url = await listen(context, app);
    await transaction({ name: "test", calls: "shared" }, () => call(url, { method: "POST" }));
    assert.deepEqual(await stock.inspect("select quantity from item"), [{ quantity: 2 }]);
  });

  test("does not wait long for a pool that shared branches have exhausted", async (context) => {
    const pool = orders.enlist(orders.resource, new pg.Pool({ connectionString: orders.url, max: 1 }));
    context.after(() => (orders.enlist(orders.resource, orders.pool), pool.end()));

    const app = express().use(middleware({ trusted }), async (_request, response) => {
      await pool.query("delete from item");
      response.end();
    });
    const url = await listen(context, app);
    const share = (then: () => unknown) =>
      transaction({ name: "test", calls: "shared" }, () => call(url, { method: "POST" }).then(then));

    await share(() =>
      rejectsWith(
        5020,
        /VOW-5023.*no free connection/,
        withoutTransaction(() => share(ignore)),
      ),
    );
  });

  test("forwards to the holder, whatever address the path names", async (context) => {
    const url = await listen(context, express().use(middleware({ trusted })));
    const decoy = await listen(context, (_request, response) => response.writeHead(418).end());
    const holder = await otherInstance(context);

    for (const path of [`${decoy}/a`, `//${new URL(decoy).host}/a`, `/@${new URL(decoy).host}`]) {
      const request = httpRequest(url, { path, headers: await holder.headersFor(url) }).end();
      const [response] = (await once(request, "response")) as IncomingMessage[];
      assert.deepEqual([response!.resume().statusCode, holder.received.at(-1)?.target], [202, path]);
    }
  });

  test("does not forward a request whose body is gone", async (context) => {
    const url = await listen(context, express().use(express.text(), middleware({ trusted })));
    const holder = await otherInstance(context);

    const response = await fetch(url, { method: "POST", headers: await holder.headersFor(url), body: "a" });
    assert.match(await response.text(), /before the body parsers.*VOW-2109/);
    assert.deepEqual(holder.received, []);
  });
});
