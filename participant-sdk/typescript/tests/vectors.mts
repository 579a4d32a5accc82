// The vectors that all SDKs share. The functions under test are internal, so they come from the build's directory.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { describe, test } from "node:test";

import "./fixture.mjs";

const load = createRequire(`${process.cwd()}/dist/`);
const names = load("./wire/names.js");
const { parseEndpoints } = load("./wire/transport.js");
const { encodeMessage } = load("./messages.js");

const vectors: Record<string, any[]> = JSON.parse(readFileSync("../vectors.json", "utf8"));

function forEach(list: string, check: (vector: any) => void): void {
  test(list, () => {
    assert.ok(vectors[list]!.length > 0);
    vectors[list]!.forEach(check);
  });
}

describe("vectors", () => {
  forEach("xids", ({ xid, cluster_id, deadline_ms, registered }) => {
    assert.deepEqual(
      [names.clusterOf(xid), names.deadlineOf(xid), names.isRegistered(xid)],
      [cluster_id, Number(deadline_ms), registered],
    );
  });
  forEach("invalid_xids", (xid) => assert.doesNotMatch(xid, names.XID));

  forEach("stateless_call_paths", ({ path, index, call_path }) => assert.equal(names.callPath(path, index), call_path));
  forEach("stateless_branch_names", ({ path, resource, branch }) =>
    assert.equal(names.newPreparation(path, resource).branch, branch),
  );
  forEach("prepared_names", ({ xid, branch, nonce, name }) =>
    assert.equal(names.preparedName(xid, { branch, nonce: Number(nonce) }), name),
  );

  forEach("contexts", ({ header, xid, path }) => {
    assert.deepEqual(names.parseContext(header), { xid, path: BigInt(path).toString(16).padStart(16, "0") });
  });
  forEach("invalid_contexts", (header) => assert.equal(names.parseContext(header), undefined));

  forEach("branch_lists", ({ header }) => assert.equal(names.formatBranches(names.parseBranches(header)), header));
  forEach("invalid_branch_lists", (header) => assert.equal(names.parseBranches(header), undefined));

  forEach("endpoints", ({ text, http }) => {
    assert.deepEqual(
      parseEndpoints(text).map(({ host, port }: { host: string; port: number }) => `${host}:${port}`),
      http,
    );
  });
  forEach("invalid_endpoints", (text) => assert.throws(() => parseEndpoints(text), /VOW-5004/));

  forEach("http_steps", ({ saga, step, key, xid, branch, is_compensation: isCompensation, generation }) => {
    assert.deepEqual(names.parseStep(saga, step, key), { xid, branch, name: step, isCompensation, generation });
  });

  forEach("messages", ({ topic, key, headers }) => encodeMessage({ topic, key, headers, payload: "" }));
  forEach("invalid_messages", ({ topic, key, headers }) => {
    assert.throws(() => encodeMessage({ topic, key, headers, payload: "" }), /invalid message/);
  });
});
