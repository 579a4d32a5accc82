// The client of the cluster, against a fake node. It is internal, so it comes from the build's directory.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";

import { listen } from "./fixture.mjs";

const load = createRequire(`${process.cwd()}/dist/`);
const { Client } = load("./client.js");
const { Deadline } = load("./time.js");
const { Request } = load("./wire/transport.js");

test("the wait of a commit at a frozen leader is no outage", async (context) => {
  // The commit gets no response. The next two attempts, which are a full round, fall into the election.
  let attempts = 0;
  const endpoints = await listen(context, (request, response) => {
    if (request.url === "/begin") {
      response.writeHead(++attempts <= 2 ? 421 : 200).end('{"xid": "new"}');
    }
  });

  const { coordinator } = new Client({ endpoints, coordinatorTimeoutMs: 4000 });
  await coordinator.send(new Request("/commit", {}, 2100), Deadline.after(0));

  const response = await coordinator.sendFirst(new Request("/begin", {}));
  assert.equal(response.body.xid, "new");
});
