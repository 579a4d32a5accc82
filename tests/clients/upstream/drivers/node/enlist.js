// Gives the other files the SDK, which a run without Vow must not load.
const Pool = require("pg-pool");

const mode = process.env.UPSTREAM_MODE;
const sdk = (name) => require(`${process.env.UPSTREAM_SDK}/dist/${name}.js`);

function enlist(name, pool) {
  return mode === "without_vow" ? pool : sdk("integrations/pg").enlistPostgres(name, pool);
}

const witness = enlist("witness", new Pool({ database: "witness" }));

/** Also writes to a second database, because a transaction on one database commits without the coordinator. */
function inTransaction(work) {
  return sdk("index").transaction({ name: "test", timeoutMs: 30_000, maxAttempts: 1 }, async () => {
    await witness.query("INSERT INTO witness DEFAULT VALUES");
    await work();
  });
}

module.exports = { enlist, inTransaction, mode };
