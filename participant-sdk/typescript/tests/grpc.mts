// Calls over gRPC, with a service whose messages are plain strings.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";

import * as grpc from "@grpc/grpc-js";
import { transaction, withoutTransaction } from "vow-sdk";
import { clientInterceptor, expecting, serverInterceptor } from "vow-sdk/grpc";

import { fail, Failure, ignore, orders, rejectsWith, stock, trusted } from "./fixture.mjs";

const encode = (text: string) => Buffer.from(text);
const method = (name: string, responseStream: boolean) => ({
  path: `/Stock/${name}`,
  requestStream: false,
  responseStream,
  requestSerialize: encode,
  requestDeserialize: String,
  responseSerialize: encode,
  responseDeserialize: String,
});

describe("gRPC", () => {
  const server = new grpc.Server({ interceptors: [serverInterceptor({ trusted })] });
  let client: grpc.Client;
  let address: string;

  /** An item that is named like a code fails with it, after its write. */
  const reserve: grpc.handleUnaryCall<string, string> = ({ request }, respond) => {
    const code = grpc.status[request as "OK"];
    stock.insert(request).then(() => (code ? respond({ code, details: "sold out" }) : respond(null, request)), respond);
  };

  const connect = (secret: string, target = address) => {
    const interceptors = [clientInterceptor({ metadata: { "x-service-token": secret } })];
    return new grpc.Client(target, grpc.credentials.createInsecure(), { interceptors });
  };

  function send(item: string, options: grpc.CallOptions = {}, through = client): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const respond = (error: unknown, reply?: string) => (error ? reject(error) : resolve(reply));
      through.makeUnaryRequest("/Stock/Reserve", encode, String, item, options, respond);
    });
  }

  before(async () => {
    server.addService({ reserve: method("Reserve", false), list: method("List", true) }, { reserve, list: ignore });
    const port = await promisify(server.bindAsync).call(server, "127.0.0.1:0", grpc.ServerCredentials.createInsecure());
    address = `127.0.0.1:${port}`;
    client = connect("secret");
  });
  after(() => (client.close(), server.forceShutdown()));

  test("a service shares the outcome of its caller, and is unchanged without one", async () => {
    await assert.rejects(
      transaction("test", () => send("a").then(fail)),
      Failure,
    );
    assert.equal(await transaction("test", () => orders.insert("b").then(() => send("b"))), "b");
    assert.equal(await send("c"), "c");
    assert.deepEqual([await orders.names(), await stock.names()], [["b"], ["b", "c"]]);
  });

  test("a call stays in its transaction if an earlier interceptor starts it from another context", async () => {
    const fromOutside: grpc.Interceptor = (options, next) =>
      new grpc.InterceptingCall(next(options), {
        start: (metadata, listener, start) => void withoutTransaction(() => start(metadata, listener)),
      });
    const interceptors = [fromOutside, clientInterceptor({ metadata: { "x-service-token": "secret" } })];

    await assert.rejects(
      transaction("test", () => send("a", { interceptors }).then(fail)),
      Failure,
    );
    assert.deepEqual(await stock.names(), []);
  });

  test("shared calls see the earlier ones", async () => {
    const twice = () => send("a").then(() => send("a"));
    await rejectsWith(
      5020,
      /Duplicate entry/,
      transaction({ name: "test", calls: "shared" }, () => twice().catch(ignore)),
    );
    await transaction({ name: "test", calls: "shared" }, () => send("a").then(() => send("b")));
    assert.deepEqual(await stock.names(), ["a", "b"]);
  });

  test("an error prevents the commit, unless the caller expects its code", async () => {
    const work = (item: string) => async () => {
      await orders.insert(item);
      await assert.rejects(send(item, expecting(grpc.status.ALREADY_EXISTS)), { code: grpc.status[item as "OK"] });
    };

    await rejectsWith(5020, /sold out/, transaction("test", work("ABORTED")));
    await transaction("test", work("ALREADY_EXISTS"));
    assert.deepEqual([await orders.names(), await stock.names()], [["ALREADY_EXISTS"], []]);
  });

  test("an untrusted caller, a lost service and a stream fail the transaction", async (context) => {
    const [stranger, lost] = [connect("wrong"), connect("secret", "127.0.0.1:1")];
    context.after(() => (stranger.close(), lost.close()));
    const stream = () => client.makeServerStreamRequest("/Stock/List", encode, String, "").toArray();

    const once = (work: () => Promise<unknown>) =>
      transaction({ name: "test", maxAttempts: 1 }, () => work().catch(ignore));
    await rejectsWith(
      5020,
      /not trusted|untrusted/,
      once(() => send("a", {}, stranger)),
    );
    await rejectsWith(
      5021,
      /UNAVAILABLE/,
      once(() => send("a", {}, lost)),
    );
    await rejectsWith(5004, /streaming method/, once(stream));
    assert.deepEqual(await stock.names(), []);
  });
});
