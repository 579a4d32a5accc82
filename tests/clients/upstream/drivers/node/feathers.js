// Runs the suite that Feathers publishes for database adapters against its adapter for Knex, on an enlisted pool.
const errors = require("@feathersjs/errors");
const { feathers } = require("@feathersjs/feathers");
const { KnexService, transaction } = require("@feathersjs/knex");
const knex = require("knex");
const pg = require("pg");

const { enlist } = require("./enlist.js");
const adapterTests = require("./upstream");

const database = knex({ client: "pg", connectionPool: enlist("upstream", new pg.Pool()) });
const allTests = Object.assign([], { includes: () => true });

exports.query = (sql) => database.raw(sql);

exports.defineTests = () => {
  const app = feathers();
  for (const name of ["statements", "transactions"]) {
    const columns = "id serial PRIMARY KEY, name text, age int, time int, created boolean";
    before(() => database.raw(`CREATE TABLE ${name} (${columns})`));
    app.use(name, new KnexService({ Model: database, name, events: ["testing"] }));
    adapterTests(allTests)(app, errors, name);
  }

  // Each call of the second service runs in one of Knex's own transactions.
  app.service("transactions").hooks({
    before: { all: [transaction.start()] },
    after: { all: [transaction.end()] },
    error: { all: [transaction.rollback()] },
  });
};
