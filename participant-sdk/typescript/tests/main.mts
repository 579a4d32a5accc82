// Runs all tests in one process, because they share a cluster and two databases. README.md describes the variables.
import { after, afterEach, beforeEach } from "node:test";

import { configure } from "vow-sdk";
import { startCluster } from "vow-sdk/testing";

import { databases, requireNothingPrepared, warnings } from "./fixture.mjs";

const urls = Object.fromEntries(databases.map(({ resource, url }) => [resource, url]));
const cluster = await startCluster({ databases: urls });
configure({ onWarning: (message, cause) => warnings.push(`${message} ${String(cause ?? "")}`) });

beforeEach(async () => {
  warnings.length = 0;
  for (const table of ["item", "vow_inbox", "vow_outbox"]) {
    await Promise.all(databases.map((database) => database.inspect(`delete from ${table}`)));
  }
});
afterEach(requireNothingPrepared);

after(async () => {
  await Promise.all(databases.map((database) => database.close()));
  await cluster.stop();
});

// The imports only define the tests.
await Promise.all([
  import("./features.mjs"),
  import("./frameworks.mjs"),
  import("./libraries.mjs"),
  import("./mistakes.mjs"),
  import("./process.mjs"),
  import("./vectors.mjs"),
]);
