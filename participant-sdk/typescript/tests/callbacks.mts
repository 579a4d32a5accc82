// TCC, sagas as code and named locks, with their test helpers. The conformance runner has the faults.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { after, describe, test } from "node:test";

import { context as traceContext, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { BasicTracerProvider } from "@opentelemetry/sdk-trace-base";
import * as vow from "vow-sdk";
import { openTelemetry } from "vow-sdk/opentelemetry";
import { assertCancelRevertsTry } from "vow-sdk/testing";

import { barrier, call, cluster, databases, fail, ignore, rejectsWith } from "./fixture.mjs";

const { transaction } = vow;
const WAIT_MS = 30_000;

for (const database of databases) {
  describe(`callbacks on ${database.type}`, () => {
    const { resource } = database;
    const remove = (name: string) => database.query(`delete from item where name = '${name}'`);
    const insert = (name: string) => database.insert(name).then(() => (name === "sold out" ? fail() : name));
    after(vow.stopWorker);

    test("the helper accepts only a cancel that reverts its try", async () => {
      await assertCancelRevertsTry(vow.defineAction(resource, "reserve", { try: insert, cancel: remove }), "a");

      const careless = vow.defineAction(resource, "careless", { try: insert, cancel: ignore });
      await assert.rejects(assertCancelRevertsTry(careless, "a"), /has not restored/);
    });

    test("a failed try prevents the commit, and the earlier ones are cancelled before the error", async () => {
      const reserve = vow.defineAction(resource, "book", { try: insert, cancel: remove });

      await assert.rejects(
        transaction("test", () => reserve("a").then(() => reserve("sold out").catch(ignore))),
        /VOW-5078/,
      );
      assert.deepEqual(await database.names(), []);
      assert.equal(await transaction("test", () => reserve("b")), "b");
      assert.deepEqual(await database.names(), ["b"]);
    });

    test("a try cannot call a service, commit by itself, or take a payload that JSON would change", async () => {
      const run = vow.defineAction(resource, "run", {
        try: (what: unknown): unknown => (what === "call" ? call("http://127.0.0.1:1") : database.query(String(what))),
        cancel: ignore,
      });
      const rejects = (text: RegExp, payload: unknown) =>
        rejectsWith(
          5004,
          text,
          transaction("test", () => run(payload)),
        );

      await rejects(/TCC callback/, "call");
      await rejects(/'expiry', an instance of Date/, { expiry: new Date() });
      if (database.type === "mysql") {
        await rejects(/would commit/, "create table if not exists item (name int)");
      }
    });

    test("a try that waits for its own transaction names the cause", async () => {
      const reserve = vow.defineAction(resource, "book", { try: insert, cancel: remove });
      const sameRow = transaction("test", () => insert("a").then(reserve));
      await rejectsWith(5023, /its own transaction has written/, sameRow);

      // Both drivers have ten connections by default.
      const connected = barrier(10);
      const work = (name: string) => () =>
        database
          .query("select 1")
          .then(connected)
          .then(() => reserve(name))
          .then(fail);
      const errors = await Promise.all([..."0123456789"].map((name) => transaction("test", work(name)).catch(String)));
      assert.match(errors.join(), /a try needs one of its own/);
    });

    test("a saga is compensated after its skipped waits", async () => {
      const book = vow.defineStep(resource, "book", { execute: insert, compensate: (_name, booked) => remove(booked) });
      const holiday = vow.defineSaga(`holiday-${resource}`, async (saga, room: string) => {
        await saga.step("room", book, room);
        await saga.sleep("pause", 3600_000);
        await saga.sleepUntil("arrival", new Date(await saga.record("tomorrow", () => Date.now() + 86_400_000)));
        if (!(await saga.waitFor("approval", { timeoutMs: 3600_000, fallback: false }))) {
          throw new vow.RefusedError("not approved");
        }
      });

      const id = await holiday.start("a");
      assert.equal(await cluster.skipWait(id), "pause");
      assert.deepEqual(await database.names(), ["a"]);
      assert.equal(await cluster.skipWait(id), "arrival");
      assert.equal(await cluster.skipWait(id), "approval");

      assert.match(JSON.stringify(await holiday.waitFor(id, WAIT_MS)), /not approved/);
      assert.deepEqual(await database.names(), []);
    });

    test("a confirm and a step continue the trace of their transaction or saga", async (context) => {
      const tracer = new BasicTracerProvider().getTracer("test");
      traceContext.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
      vow.configure({ tracer: openTelemetry(tracer) });
      context.after(() => vow.configure({ tracer: undefined }));

      const traceIds: unknown[] = [];
      const noteTrace = () => void traceIds.push(trace.getActiveSpan()?.spanContext().traceId);
      const action = vow.defineAction(resource, "traced", { try: ignore, confirm: noteTrace, cancel: ignore });
      const step = vow.defineStep(resource, "traced", { execute: noteTrace, compensate: ignore });
      const saga = vow.defineSaga(`traced-${resource}`, (run) => run.step("only", step, null));

      await tracer.startActiveSpan("request", async (span) => {
        await transaction("test", () => action(null));
        await saga.waitFor(await saga.start(null), WAIT_MS);
        assert.deepEqual(traceIds, Array(2).fill(span.spanContext().traceId));
      });
    });

    test("a confirm does not inherit the context of the request that has opened the session", async () => {
      const tenant = new AsyncLocalStorage<string>();
      const tenants: unknown[] = [];
      const confirm = () => void tenants.push(tenant.getStore());

      const action = tenant.run("first", () =>
        vow.defineAction(resource, "tenant", { try: ignore, confirm, cancel: ignore }),
      );
      await tenant.run("first", () => transaction("test", () => action(null)));
      await tenant.run("second", () => transaction("test", () => action(null)));

      assert.deepEqual(tenants, [undefined, undefined]);
    });

    test("a saga does not inherit the context that an earlier one has entered", async () => {
      const tenant = new AsyncLocalStorage<string>();
      const tenants: unknown[] = [];
      const saga = vow.defineSaga(`entering-${resource}`, async (_run, name: string) => {
        tenants.push(tenant.getStore());
        tenant.enterWith(name);
      });

      await saga.waitFor(await saga.start("first"), WAIT_MS);
      await saga.waitFor(await saga.start("second"), WAIT_MS);

      assert.deepEqual(tenants, [undefined, undefined]);
    });

    test("a definition restarts a worker that is stopping", async () => {
      const [started, restarted] = [barrier(2), barrier(2)];
      const slow = vow.defineStep(resource, "slow", { execute: () => started().then(restarted), compensate: ignore });
      const first = vow.defineSaga(`slow-${resource}`, (run) => run.step("only", slow, null));
      await first.start(null);
      await started();

      const stopping = vow.stopWorker();
      const second = vow.defineSaga(`late-${resource}`, async () => {});
      await second.waitFor(await second.start(null), WAIT_MS);
      await restarted();
      await stopping;

      assert.match(JSON.stringify(await second.waitFor(await second.start(null), WAIT_MS)), /completed/);
    });

    test("a fence rejects an earlier holder of the lock", async () => {
      const write = (lock: Pick<vow.Lock, "name" | "token">, name: string) =>
        transaction("test", () => vow.fence(resource, lock).then(() => database.insert(name)));

      const earlier = await vow.withLock("report", {}, async ({ name, token }) => {
        assert.equal(await vow.tryLock("report"), undefined);
        return { name, token };
      });
      await vow.withLock("report", {}, (lock) => write(lock, "a"));

      await rejectsWith(5043, /report/, write(earlier, "b"));
      assert.deepEqual(await database.names(), ["a"]);
    });
  });
}
