// Measures transfers between two PostgreSQL databases, with Vow or with a bare two-phase commit loop. The modes "enlisted"
// and "plain" measure queries outside any transaction instead.
import assert from "node:assert/strict";
import { randomInt, randomUUID } from "node:crypto";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { parseArgs } from "node:util";

import pg from "pg";
import { transaction } from "vow-sdk";
import { enlistPostgres } from "vow-sdk/pg";

const ACCOUNTS = 10_000;
const WARM_UP_SECONDS = 4;
const UPDATE = "update node_account set balance = balance + $1 where id = $2";

const text = { type: "string" } as const;
const { values: options } = parseArgs({
  options: { mode: text, east: text, west: text, threads: text, seconds: text, directory: text },
});
const concurrency = Number(options.threads);
const east = new pg.Pool({ connectionString: options.east, max: concurrency });
const west = new pg.Pool({ connectionString: options.west, max: concurrency });

type Operation = () => Promise<unknown>;

const modes: Record<string, () => Promise<Operation>> = {
  async vow() {
    enlistPostgres("typescript-east", east);
    enlistPostgres("typescript-west", west);

    return () =>
      transaction({ name: "transfer", maxAttempts: 12 }, async () => {
        await east.query(UPDATE, [-1, randomInt(ACCOUNTS)]);
        await west.query(UPDATE, [1, randomInt(ACCOUNTS)]);
      });
  },

  async bare() {
    const decisions = await open(join(options.directory!, "node-decisions"), "a");

    return async () => {
      const name = randomUUID();
      const connections = [await east.connect(), await west.connect()];
      for (const [index, connection] of connections.entries()) {
        await connection.query("begin");
        await connection.query(UPDATE, [index === 0 ? -1 : 1, randomInt(ACCOUNTS)]);
      }

      // The decision becomes durable between the two phases.
      await Promise.all(connections.map((connection) => connection.query(`prepare transaction '${name}'`)));
      await decisions.write(`commit ${name}\n`);
      await decisions.datasync();
      await Promise.all(connections.map((connection) => connection.query(`commit prepared '${name}'`)));
      connections.forEach((connection) => connection.release());
    };
  },

  async plain() {
    return () => east.query("select balance from node_account where id = $1", [randomInt(ACCOUNTS)]);
  },

  // The first transaction makes Node.js track the context of all promises, so one must have run.
  async enlisted() {
    enlistPostgres("typescript-east", east);
    await transaction("first", () => east.query("select 1"));
    return modes.plain!();
  },
};

/** Runs the operation in concurrent loops, and returns the number of calls. */
async function repeat(operation: Operation, seconds: number): Promise<number> {
  const until = performance.now() + 1000 * seconds;
  let count = 0;

  const loop = async () => {
    for (; performance.now() < until; count++) {
      await operation();
    }
  };
  await Promise.all(Array.from({ length: concurrency }, loop));
  return count;
}

async function totalOf(pool: pg.Pool): Promise<number> {
  return Number((await pool.query("select sum(balance) from node_account")).rows[0].sum);
}

async function main(): Promise<void> {
  for (const pool of [east, west]) {
    await pool.query("drop table if exists node_account");
    await pool.query("create table node_account (id int primary key, balance bigint not null)");
    await pool.query(`insert into node_account select generate_series(0, ${ACCOUNTS - 1}), 0`);
  }

  const operation = await modes[options.mode!]!();
  const warmUp = await repeat(operation, WARM_UP_SECONDS);

  const [started, cpuStarted] = [performance.now(), process.cpuUsage()];
  const count = await repeat(operation, Number(options.seconds));
  const [seconds, cpu] = [(performance.now() - started) / 1000, process.cpuUsage(cpuStarted)];

  // Each transfer must have changed both databases exactly once.
  const transfers = options.mode === "vow" || options.mode === "bare" ? warmUp + count : 0;
  assert.deepEqual([(await totalOf(east)) + transfers, await totalOf(west)], [0, transfers]);

  console.log(
    JSON.stringify({ per_second: Math.round(count / seconds), cpu_us: Math.round((cpu.user + cpu.system) / count) }),
  );
  await Promise.all([east.end(), west.end()]);
}

void main();
