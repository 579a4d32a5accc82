// Usage: node run.js DRIVER [TEST_FILE...]
// Runs tests with Mocha, records their results, and can put each of them into a transaction.
const { appendFileSync } = require("node:fs");
const { inspect, promisify } = require("node:util");

const Mocha = require("mocha");

const { inTransaction, mode } = require("./enlist.js");

const [driverName, ...files] = process.argv.slice(2);
const driver = require(`./${driverName}.js`);

function record(test, error) {
  const line = { test: test.fullTitle(), error: error ? inspect(error) : null };
  appendFileSync(process.env.UPSTREAM_RESULTS, `${JSON.stringify(line)}\n`);
}

async function main() {
  if (mode !== "without_vow") {
    await inTransaction(() => driver.query("CREATE TABLE enlisted (); DROP TABLE enlisted"));
  }

  if (mode === "in_transaction") {
    const run = promisify(Mocha.Test.prototype.run);
    Mocha.Test.prototype.run = function (done) {
      inTransaction(() => run.call(this)).then(() => done(), done);
    };
  }

  const mocha = new Mocha({ timeout: 30_000 });
  mocha.files = files;
  mocha.suite.emit("pre-require", globalThis, driverName, mocha); // defines describe() and it()
  driver.defineTests?.();

  const runner = mocha.run(() => process.exit());
  runner.on("pass", record).on("fail", record);
}

main();
