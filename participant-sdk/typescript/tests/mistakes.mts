// Natural mistakes fail with a remedy, and commit nothing.
import assert from "node:assert/strict";
import { once } from "node:events";
import { get } from "node:http";
import { describe, test } from "node:test";

import express from "express";
import pg from "pg";
import {
  afterCommit,
  configure,
  exemptPool,
  publish,
  transaction,
  trustHeader,
  withoutTransaction,
  wrapFetch,
} from "vow-sdk";
import { middleware } from "vow-sdk/express";
import { enlistPostgres } from "vow-sdk/pg";

import {
  barrier,
  call,
  databases,
  fail,
  Failure,
  ignore,
  listen,
  orders,
  rejectsWith,
  stock,
  trusted,
  warnings,
} from "./fixture.mjs";

for (const database of databases) {
  describe(`mistakes on ${database.type}`, () => {
    /** Makes the mistake after a write, and swallows its error. */
    async function isRejected(code: number, text: RegExp, mistake: () => unknown): Promise<void> {
      const work = () => database.insert("a").then(mistake).catch(ignore);
      await rejectsWith(code, text, transaction("test", work));
      assert.deepEqual(await database.names(), []);
    }

    async function inSession(...statements: (string | (() => unknown))[]): Promise<void> {
      const connection = await database.connect();
      try {
        for (const statement of statements) {
          await (typeof statement === "string" ? connection.query(statement) : statement());
        }
      } finally {
        connection.release();
      }
    }

    test("a connection from before the transaction", async () => {
      const connection = await database.connect();
      await isRejected(5068, /began before the transaction/, () =>
        connection.query("insert into item values ('b', 1)"),
      );
      connection.release();
    });

    test("a connection of another transaction, or of one that has finished", async () => {
      const kept = await transaction("other", async () => {
        const connection = await database.connect();
        await withoutTransaction(() => isRejected(5068, /began before/, () => connection.query("select 1")));
        return connection;
      });
      await rejectsWith(5005, /outlived/, kept.query("insert into item values ('b', 1)"));
    });

    test("a pool that is not enlisted, unless it is exempt", async (context) => {
      const pool = database.newPlainPool();
      context.after(() => pool.end());
      const insert = () => database.query("insert into item values ('b', 1)", pool);

      await isRejected(5067, /exemptPool/, insert);
      exemptPool(pool);
      await assert.rejects(
        transaction("test", () => insert().then(fail)),
        Failure,
      );
      assert.deepEqual(await database.names(), ["b"]);
    });

    test("work that starts after the transaction", async () => {
      const finished = barrier(2);
      const { late } = await transaction("test", () => ({ late: finished().then(() => database.insert("a")) }));

      await finished();
      await rejectsWith(5005, /outlived/, late);
      assert.deepEqual(await database.names(), []);
    });

    test("a session without its COMMIT", async () => {
      const thenOther = () => inSession("begin", "insert into item values ('b', 1)").then(() => database.insert("c"));
      await isRejected(5069, /neither committed/, thenOther);
      await isRejected(5069, /neither committed/, async () => (await database.connect()).query("begin"));
    });

    test("a write through the pool inside a library's transaction", async () => {
      await isRejected(5068, /write through it/, () => inSession("begin", () => database.insert("b")));
    });

    test("statements that need a real commit", async () => {
      await isRejected(5004, /COMMIT/, () => database.query("select ';'; /* ' */ commit"));
      await isRejected(5004, /not run BEGIN/, () => database.query("begin").then(() => database.query("rollback")));
      await isRejected(5004, /released before/, () => database.query("select pg_advisory_lock(1), get_lock('a', 0)"));
      await isRejected(5004, /read-only/, () => inSession("start transaction read only", "delete from item"));
    });

    test("a swallowed failure of a nested transaction", async () => {
      await isRejected(5078, /nested transaction 'inner' has failed/, () => transaction("inner", fail));
    });

    test("a message or a callback in a library's transaction that rolls back", async () => {
      const message = () => publish(database.resource, { topic: "t", key: "k", payload: "p" });
      await isRejected(5078, /has rolled back after/, () => inSession("begin", "select 1", message, "rollback"));
      await isRejected(5078, /has rolled back after/, () =>
        inSession("begin", "savepoint s", () => afterCommit(fail), "rollback to savepoint s", "commit"),
      );
      await transaction("test", () =>
        inSession("begin", () => afterCommit(ignore), "savepoint s", "rollback to savepoint s", "commit"),
      );
    });

    test("a swallowed lock timeout can be retried", async () => {
      const [locked, retried] = [barrier(2), barrier(2)];
      const holder = transaction("holder", () => database.insert("a").then(locked).then(retried).then(fail));
      await locked();

      let attempts = 0;
      const waiter = transaction({ name: "test", maxAttempts: 2 }, async () => {
        await (++attempts === 2 && retried());
        await database.insert("b");
        await database.insert("a").catch(ignore);
      });
      await Promise.all([assert.rejects(holder, Failure), waiter]);
      assert.deepEqual([attempts, await database.names()], [2, ["a", "b"]]);
    });

    test("a statement that outlasts the deadline loses its locks", async () => {
      const slow = database.type === "postgres" ? "select pg_sleep(60)" : "select benchmark(1e10, sha2('a', 256))";
      const work = () => database.insert("a").then(() => database.query(slow));

      await rejectsWith(5006, /timeoutMs/, transaction({ name: "test", timeoutMs: 500 }, work));
      await transaction("test", () => database.insert("a"));
    });

    test("a write outside any transaction commits, however the connection's last transaction has ended", async (context) => {
      // The pool is used serially, so it hands out its only connection again, unless that has been closed.
      const pool = database.enlist(database.resource, database.newPlainPool());
      context.after(() => (database.enlist(database.resource, database.pool), pool.end()));
      const query = (sql: string) => database.query(sql, pool);

      const isPostgres = database.type === "postgres";
      const endings = {
        commit: () => query("select 1"),
        deadline: () => query(isPostgres ? "select pg_sleep(60)" : "select benchmark(1e10, sha2('a', 256))"),
        // On MySQL, this is the variable from which the SDK restores autocommit.
        failed_restore: () => query(isPostgres ? "select 1" : "set @vow_autocommit = 'invalid'"),
        rollback: () => query("select 1").then(fail),
      };
      for (const [name, work] of Object.entries(endings)) {
        await transaction({ name, timeoutMs: name === "deadline" ? 500 : undefined }, work).catch(ignore);
        await query(`insert into item values ('${name}', 1)`);
        assert.equal((await database.names()).at(-1), name);
      }
    });

    test("a lock beside a library's transaction, whose rollback would release it", async () => {
      const lock = database.type === "postgres" ? "select pg_advisory_xact_lock(1)" : "select * from item for update";
      await isRejected(5068, /write through it/, () => inSession("begin", "select 1", () => database.query(lock)));
    });

    test("a connection of the transaction in withoutTransaction()", async () => {
      await isRejected(5004, /take another one/, async () => {
        const connection = await database.connect();
        await withoutTransaction(() => connection.query("insert into item values ('b', 1)"));
      });
    });

    test("a function call beside a library's transaction that rolls back", async () => {
      const beside = (sql: string) => inSession("begin", "select 1", () => database.query(sql), "rollback");
      await isRejected(5078, /function call beside it/, () => beside("select version()"));
      await transaction("test", () => beside("select count(*) from item where name in ('a')"));
    });

    test("concurrent nested transactions lose no update", async () => {
      const increment = async () => {
        const [row] = await transaction("read", () => database.query("select quantity from item for update"));
        await database.query(`update item set quantity = ${Number(row?.quantity) + 1}`);
      };

      await database.insert("a");
      await transaction("test", () => Promise.all([1, 2, 3].map(() => transaction("increment", increment))));
      assert.deepEqual(await database.inspect("select quantity from item"), [{ quantity: 4 }]);
    });

    test("nested transactions that lock no rows may wait for each other", async () => {
      const both = barrier(2);
      const insert = (name: string) => transaction(name, () => database.insert(name).then(both));
      await transaction("test", () => Promise.all([insert("a"), insert("b")]));
    });

    test("a resource that no agent serves", async (context) => {
      const pool = database.enlist("misspelled", database.newPlainPool());
      context.after(() => pool.end());

      const work = () =>
        Promise.all([
          database.query("insert into item values ('a', 1)", pool),
          ...databases.map((each) => each.insert("b")),
        ]);
      await rejectsWith(5175, /misspelled/, transaction("test", work));
      assert.deepEqual([await orders.names(), await stock.names()], [[], []]);
    });
  });
}

describe("other mistakes", () => {
  test("a swallowed error on PostgreSQL", async () => {
    const work = () => orders.insert("a").then(() => orders.insert("a").catch(ignore));
    await rejectsWith(5078, /duplicate key.*becomes a savepoint/s, transaction("test", work));
  });

  test("a standalone client, a cursor and a stream", async (context) => {
    const client = new pg.Client(orders.url);
    await client.connect();
    context.after(() => client.end());

    const cursor = async () => once((await orders.pool.connect()).query(new pg.Query("select 1")), "end");
    await rejectsWith(
      5067,
      /enlistPostgres/,
      transaction("test", () => client.query("select 1")),
    );
    await rejectsWith(
      5067,
      /enlistPostgres/,
      transaction("test", () => once(client.query(new pg.Query("select 1")), "end")),
    );
    await rejectsWith(5004, /cursor/, transaction("test", cursor));
    await rejectsWith(
      5004,
      /stream/,
      transaction("test", () => stock.pool.pool.query("select 1").stream().toArray()),
    );
  });

  test("a swallowed error that a later statement reveals", async () => {
    const work = () => orders.insert("a").then(() => orders.insert("a").catch(() => orders.insert("b")));
    await rejectsWith(5078, /duplicate key/, transaction("test", work));
  });

  test("a function that is stuck ends after the deadline, and is not retried", async () => {
    let attempts = 0;
    const work = () => new Promise(() => attempts++);
    await rejectsWith(5006, /deadline/, transaction({ name: "test", timeoutMs: 100, maxAttempts: 2 }, work));
    assert.equal(attempts, 1);
  });

  test("a setting that the application could not reset does not reach the pool", async () => {
    await assert.rejects(
      transaction("test", () => stock.query("set foreign_key_checks = 0").then(fail)),
      Failure,
    );
    assert.deepEqual(await stock.query("select @@foreign_key_checks as checks"), [{ checks: 1 }]);

    await transaction("test", async () => {
      const connection = await orders.pool.connect();
      await connection.query("set application_name = leaked");
      connection.release(true);
    });
    assert.deepEqual(await orders.query("show application_name"), [{ application_name: "" }]);
  });

  test("a prepared statement from before the transaction", async () => {
    const connection = await stock.pool.getConnection();
    const statement = await connection.prepare("insert into item values (?, 1)");
    await rejectsWith(
      5068,
      /began before/,
      transaction("test", () => statement.execute(["a"])),
    );
    connection.release();
  });

  test("an array of values that changes, and a large literal", async () => {
    const values = [""];
    const insert = (name: string) => stock.pool.query("insert into item values (?, 1)", values.fill(name));
    await transaction("test", () =>
      Promise.all([insert("a"), insert("b"), stock.pool.query("do ?", ['"'.repeat(8e6)])]),
    );
    assert.deepEqual(await stock.names(), ["a", "b"]);
  });

  test("an array of queries, or a generator, as the result", async () => {
    const lazyQuery = { then: fail };
    await rejectsWith(
      5005,
      /array of promises/,
      transaction("test", () => [lazyQuery]),
    );
    await rejectsWith(
      5005,
      /generator/,
      transaction("test", async function* () {}),
    );
  });

  test("a Response with an error status rolls back", async () => {
    const response = await transaction("test", () => orders.insert("a").then(() => Response.json({}, { status: 402 })));
    assert.deepEqual([response.status, await orders.names()], [402, []]);
  });

  test("an HTTP client that is not wrapped", async (context) => {
    const app = express().use(middleware({ trusted }), (_request, response) =>
      stock.insert("a").then(() => response.end()),
    );
    const url = await listen(context, app);

    await rejectsWith(
      5064,
      /wrapFetch/,
      transaction("test", () => fetch(url, { method: "POST" })),
    );
    assert.deepEqual(await stock.names(), []);

    const withHttpModule = () => new Promise((resolve) => get(url, resolve).on("error", resolve));
    await rejectsWith(5064, /wrapFetch/, transaction("test", withHttpModule));
  });

  test("a third party", async (context) => {
    const url = (await listen(context, (_request, response) => response.end())).replace("127.0.0.1", "localhost");

    await rejectsWith(
      5064,
      /not listed/,
      transaction("test", () => call(url)),
    );
    await transaction("test", () => withoutTransaction(() => call(url, { method: "POST" })));
    assert.deepEqual(warnings, []);

    await transaction("test", () => fetch(url, { method: "POST" }));
    assert.match(warnings.join(), /a rollback cannot revert/);
  });

  test("a call that is not awaited, or that outlasts the deadline", async (context) => {
    const url = await listen(context, ignore);
    await rejectsWith(
      5005,
      /the call to .* was not awaited/,
      transaction("test", () => void call(url).catch(ignore)),
    );
    await rejectsWith(
      5006,
      /deadline/,
      transaction({ name: "test", timeoutMs: 300 }, () => call(url)),
    );
  });

  test("invalid settings", async () => {
    await rejectsWith(5004, /unknown option 'timeout'/, transaction({ name: "test", timeout: 5 } as never, ignore));
    await rejectsWith(5004, /then a function/, transaction(ignore as never, undefined as never));
    await rejectsWith(
      5004,
      /use one of: orders, stock/,
      transaction("test", () => publish("order", undefined as never)),
    );

    assert.throws(() => configure({ endpoints: "vow://a" }), /no HTTP address/);
    assert.throws(() => configure({ caFile: "missing.pem" }), /missing\.pem/);
    assert.throws(() => trustHeader("X-Service-Token", undefined), /missing or empty/);
    assert.throws(() => wrapFetch(["http://payments"]), /not a URL/);
    assert.throws(() => middleware({} as never), /trustHeader/);
    assert.throws(() => enlistPostgres("a", new pg.Client() as never), /not a Pool/);
  });
});
