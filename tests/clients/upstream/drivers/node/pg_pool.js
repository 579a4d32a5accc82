// Gives the tests of pg-pool the current release of their class, and enlists each instance.
const PlainPool = require("pg-pool");

const { enlist } = require("./enlist.js");

class Pool extends PlainPool {
  constructor(...parameters) {
    super(...parameters);
    enlist("upstream", this);
  }
}

require.cache[require.resolve("./upstream")] = { exports: Pool, loaded: true };

exports.query = (sql) => new Pool().query(sql);
