import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { describe, test, type TestContext } from "node:test";

import { context as traceContext } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-base";
import * as vow from "vow-sdk";
import { openTelemetry } from "vow-sdk/opentelemetry";

import { databases, fail, Failure, ignore, orders, rejectsWith, stock, warnings } from "./fixture.mjs";

const { transaction } = vow;
const writeBoth = (name: string) => Promise.all([orders.insert(name), stock.insert(name)]);

/** Adds a trigger that executes these statements when a branch on the orders prepares. */
async function addDeferredTrigger(context: TestContext, statements: string): Promise<void> {
  await orders.inspect(
    `create function slow() returns trigger language plpgsql as $$ begin ${statements}; return null; end $$`,
  );
  context.after(() => orders.inspect("drop function slow cascade"));
  await orders.inspect(
    "create constraint trigger slow after insert on item initially deferred for each row execute function slow()",
  );
}

for (const database of databases) {
  describe(`messages on ${database.type}`, () => {
    const { resource } = database;

    test("a message shares the outcome, and has the xid of a two-phase commit", async () => {
      const message = { topic: "placed", key: "Müller'", payload: "€", headers: { Kind: "é" }, lockKey: true };
      await assert.rejects(
        transaction("test", () => vow.publish(resource, message).then(fail)),
        Failure,
      );
      const [id, xid] = await transaction("test", async (current) => [
        await vow.publish(resource, message),
        await current.xid(),
      ]);

      const rows = await database.inspect(
        "select id, message_key, payload, headers, xid from vow_outbox where topic = 'placed'",
      );
      const expected = [id, "Müller'", "€", '{"kind":"\\u00e9"}', xid];
      assert.deepEqual(
        rows.map((row) => Object.values(row).map(String)),
        [expected],
      );
    });

    test("once() is true until it has committed", async () => {
      const once = () => vow.once(resource, "billing", "1");
      await assert.rejects(
        transaction("test", () => once().then(fail)),
        Failure,
      );
      assert.deepEqual([await transaction("test", once), await transaction("test", once)], [true, false]);
      await rejectsWith(5065, /no transaction/, once());
    });
  });
}

describe("sagas", () => {
  const approval = { name: "approval", steps: [{ name: "approve", wait_for: { signal: "approved" } }] };

  test("one starts with a commit, and is signalled and awaited", async () => {
    const id = await transaction("test", () =>
      orders.insert("a").then(() => vow.startSaga(approval, { input: { id: 1 } })),
    );
    assert.equal((await vow.waitForSaga(id, 0)).state, "running");

    await rejectsWith(
      5004,
      /after the commit/,
      transaction("test", () => vow.signalSaga(id, "approved")),
    );
    assert.equal(await vow.signalSaga(id, "approved", { by: "ann" }), "accepted");
    assert.equal((await vow.waitForSaga(id, 10_000)).state, "completed");
  });

  test("a key makes the start idempotent", async () => {
    const id = await vow.startSaga(approval, { key: "order-1", labels: { order: 1 } });
    assert.equal(await vow.startSaga(approval, { key: "order-1", labels: { order: 1 } }), id);

    assert.equal(await vow.signalSaga({ name: "approval", key: "order-1" }, "approved"), "accepted");
    await rejectsWith(5036, /rejected/, vow.startSaga({ name: "invalid", steps: [{}] }));
  });
});

describe("transactions", () => {
  test("callbacks run after the commit, in the context of their registration", async () => {
    const tenant = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    const register = () => {
      vow.afterCommit(fail);
      vow.afterCommit(async () => seen.push(tenant.getStore(), vow.currentTransaction(), await stock.names()));
    };

    await assert.rejects(
      transaction("test", () => (register(), fail())),
      Failure,
    );
    await transaction("test", () => writeBoth("a").then(() => tenant.run("east", register)));
    assert.deepEqual(seen, ["east", undefined, ["a"]]);
    assert.match(warnings.join(), /callback of 'test' has failed/);
  });

  test("a callback learns that the commit is visible", async () => {
    const seen: boolean[] = [];
    await transaction("test", async () => {
      await writeBoth("a");

      const current = vow.currentTransaction()!;
      seen.push(current.visible);
      vow.afterCommit(() => seen.push(current.visible));
    });
    assert.deepEqual([seen, warnings], [[false, true], []]);
  });

  // A scan takes branches that are 3 s old, and recurs within 7.5 s.
  test(
    "a prepared branch survives the slow prepare of another",
    { skip: "VOW_QUICK" in process.env },
    async (context) => {
      await addDeferredTrigger(context, "perform pg_sleep(12)");

      await transaction({ name: "test", timeoutMs: 30_000 }, () => writeBoth("a"));
      assert.deepEqual([await orders.names(), await stock.names()], [["a"], ["a"]]);
    },
  );

  test("an early vote is rolled back after another prepare has failed", async (context) => {
    await addDeferredTrigger(context, "perform pg_sleep(1.5); raise 'too late'");

    await assert.rejects(
      transaction("test", () => writeBoth("a")),
      /too late/,
    );
    assert.deepEqual([await stock.inspect("XA RECOVER"), await stock.names()], [[], []]);
  });

  test("the outcome can be queried", async () => {
    const xid = await transaction({ name: "test", labels: { order: 1 } }, (current) =>
      writeBoth("a").then(() => current.xid()),
    );
    assert.equal(await vow.waitForOutcome(xid, 5000), "committed");
  });

  test("a local setting ends with the library's transaction, and NOWAIT is left to the application", async () => {
    await orders.insert("a");
    const lock = "select * from item for update nowait";

    await transaction("test", async () => {
      const connection = await orders.pool.connect();
      void connection.query("begin");
      void connection.query("select set_config($1, $2, true)", ["app.tenant", "east"]);
      void connection.query("set local time zone 'Asia/Tokyo'");
      await connection.query("commit");

      const [settings] = await orders.query(
        "select current_setting('app.tenant') as tenant, current_setting('timezone') as zone",
      );
      assert.ok(settings?.tenant === "" && settings.zone !== "Asia/Tokyo");

      const contend = async () => {
        const inner = await orders.pool.connect();
        await inner.query("begin");
        await assert.rejects(inner.query(lock), { code: "55P03" });
        await inner.query("rollback");
      };
      await orders.query(lock);
      await vow.withoutTransaction(() => transaction("other", contend));
    });
  });

  test("spans nest, and a failing tracer changes no outcome", async (context) => {
    const exporter = new InMemorySpanExporter();
    const provider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
    traceContext.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    context.after(() => vow.configure({ tracer: undefined }));

    vow.configure({ tracer: openTelemetry(provider.getTracer("test")) });
    await transaction("test", () => writeBoth("a"));

    const spans = exporter.getFinishedSpans();
    const parentOf = (span: (typeof spans)[0]) =>
      spans.find((each) => each.spanContext().spanId === span.parentSpanContext?.spanId);
    assert.deepEqual(
      spans.map((span) => `${parentOf(span)?.name} > ${span.name}: ${span.attributes["vow.outcome"]}`),
      [
        "vow.attempt > vow.prepare: prepared",
        "vow.attempt > vow.prepare: prepared",
        "vow.attempt > vow.decision: committed",
        "vow.transaction > vow.attempt: committed",
        "undefined > vow.transaction: committed",
      ],
    );

    vow.configure({ tracer: { start: () => ({ activate: fail, end: fail }), traceparent: fail } });
    await transaction("test", () => writeBoth("b"));
    assert.deepEqual(await stock.names(), ["a", "b"]);
  });

  test("after many transactions with failures, the pools have all their connections and settings", async () => {
    const endings = [
      ignore,
      fail,
      () => void orders.query("select 1").catch(ignore),
      () => stock.query("commit; select"),
    ];
    const count = Number(process.env.TRANSACTIONS ?? 400);

    let next = 0;
    const worker = async () => {
      for (let index; (index = next++) < count;) {
        await transaction("test", () =>
          orders
            .insert(`n${index}`)
            .then(() => stock.insert(`n${index}`))
            .then(endings[index % 4] as () => void),
        ).catch(ignore);
      }
    };
    await Promise.all(Array.from({ length: 16 }, worker));

    assert.deepEqual(await stock.names(), await orders.names());
    assert.ok((await orders.names()).length >= count / 4);
    assert.equal(orders.pool.idleCount, orders.pool.totalCount);

    const connections = await Promise.all(Array.from({ length: 10 }, () => stock.pool.getConnection()));
    for (const connection of connections) {
      const [rows] = await connection.query(
        "select @@autocommit as a, @@innodb_lock_wait_timeout as b, @@transaction_isolation as c",
      );
      assert.deepEqual(rows, [{ a: 1, b: 50, c: "REPEATABLE-READ" }]);
      connection.release();
    }
  });
});
