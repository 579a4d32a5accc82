// The SDK in a process of its own, which loads it with require().
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, test } from "node:test";
import { promisify } from "node:util";

import { orders, stock } from "./fixture.mjs";

const PRELUDE = `
  const { configure, transaction, VowError } = require("vow-sdk");
  const pool = new (require("pg").Pool)({ connectionString: process.env.POSTGRES_URL, allowExitOnIdle: true });
  const orders = require("vow-sdk/pg").enlistPostgres("orders", pool);
  const stock = require("vow-sdk/mysql2").enlistMysql("stock", require("mysql2/promise").createPool(process.env.MYSQL_URL));
  const insert = (database, name) => database.query("insert into item values ('" + name + "', 1)");
`;

/** Returns the output of the script, which must exit by itself. */
async function run(script: string): Promise<string> {
  const source = `${PRELUDE} (async () => { ${script} })().finally(() => stock.end());`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--eval", source], { timeout: 30_000 });
  return stdout.trim();
}

describe("a script", () => {
  test("has no timer after its transaction, and exits by itself", async () => {
    const output = await run(`
      await transaction({ name: "test", timeoutMs: 60000 }, () => Promise.all([insert(orders, "a"), insert(stock, "a")]));
      await new Promise(setImmediate);
      console.log(process.getActiveResourcesInfo().includes("Timeout"));
    `);
    assert.deepEqual([output, await orders.names(), await stock.names()], ["false", ["a"], ["a"]]);
  });

  test("exits by itself after it has shared a branch", async () => {
    const output = await run(`
      const serve = require("vow-sdk/web").wrapHandler({ trusted: () => true }, () => insert(orders, "a").then(() => new Response()));
      const call = require("vow-sdk").wrapFetch(["service"], { fetch: (url, init) => serve(new Request(url, init)) });
      await transaction({ name: "test", calls: "shared" }, () => call("http://service/"));

      const committed = performance.now();
      process.on("exit", () => console.log(performance.now() - committed < 8000)); // An idle session lasts for 10 s.
    `);
    assert.deepEqual([output, await orders.names()], ["true", ["a"]]);
  });

  test("needs no coordinator for plain statements, or for one PostgreSQL database", async () => {
    const output = await run(`
      configure({ endpoints: "127.0.0.1:1", coordinatorTimeoutMs: 200 });
      await insert(stock, "a");
      await transaction("test", () => insert(orders, "a"));
      await transaction("test", () => insert(orders, "b").then(() => insert(stock, "b"))).catch((error) => console.log(error.message));
    `);
    assert.match(output, /^VOW-5001: .*ECONNREFUSED/);
    assert.deepEqual([await orders.names(), await stock.names()], [["a"], ["a"]]);
  });

  test("shares its transaction with a second copy of the SDK", async () => {
    const output = await run(`
      Object.keys(require.cache).filter((path) => !path.includes("node_modules")).forEach((path) => delete require.cache[path]);
      const copy = require("vow-sdk");
      const work = () => insert(orders, "a").then(() => orders.query("select pg_advisory_lock(1)"));
      await copy.transaction("test", work).catch((error) => console.log(copy.VowError !== VowError, error instanceof copy.VowError));
    `);
    assert.deepEqual([output, await orders.names()], ["true true", []]);
  });
});
