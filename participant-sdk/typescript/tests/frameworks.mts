// The same called service in each framework.
import "reflect-metadata";

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request as httpRequest, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { PassThrough, Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { type ArgumentsHost, Body, Catch, Controller, HttpException, Module, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { ExpressAdapter } from "@nestjs/platform-express";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import express from "express";
import session from "express-session";
import Fastify from "fastify";
import { Hono } from "hono";
import {
  afterCommit,
  currentTransaction,
  type IncomingRequest,
  type OutgoingResponse,
  transaction,
  withoutTransaction,
  wrapFetch,
} from "vow-sdk";
import { middleware } from "vow-sdk/express";
import { vowPlugin } from "vow-sdk/fastify";
import { middleware as honoMiddleware } from "vow-sdk/hono";
import { middleware as nestMiddleware, VowTransactional } from "vow-sdk/nestjs";
import { wrapHandler } from "vow-sdk/web";

import {
  barrier,
  call,
  eventually,
  fail,
  Failure,
  ignore,
  listen,
  orders,
  otherInstance,
  rejectsWith,
  stock,
  trusted,
} from "./fixture.mjs";

/** The body of a request. */
interface Order {
  name?: string;
  status?: number;
  throws?: boolean;
  /** The handler throws an error that the application turns into a 200. */
  declines?: boolean;
  floats?: boolean;
  notifies?: boolean;
  responseBytes?: number;
  padding?: string;
}

const options = {
  trusted,
  maxBodyBytes: 100_000,
  mandatory: (request: IncomingRequest) => request.header("x-mandatory") !== undefined,
  stepResource: () => stock.resource,
};

class Declined extends Error {}

const ENVELOPE = { code: 500, message: "sold out" };

const notifications: unknown[] = [];

/** The service's only handler. */
async function reserve({ name, status = 201, throws, declines, floats, notifies, responseBytes = 1 }: Order) {
  if (name) {
    await stock.insert(name);
  }
  if (floats) {
    void stock.query("select sleep(0.2)").catch(ignore);
  }
  if (notifies) {
    afterCommit(async () => notifications.push([currentTransaction(), await stock.names()]));
  }
  if (declines) {
    throw new Declined();
  }
  return throws ? fail() : { status, body: { text: "x".repeat(responseBytes) } };
}

/** A running service. A handler of the standard Request needs no server. */
interface Service {
  url: string;
  fetch?: typeof fetch;
  server?: Server;
}

async function started(server: Server): Promise<Service> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/reserve`, server };
}

async function nest(adapter: ExpressAdapter | FastifyAdapter): Promise<Service> {
  @Catch(Declined)
  class Filter {
    catch(_error: Declined, host: ArgumentsHost) {
      adapter.reply(host.switchToHttp().getResponse(), ENVELOPE, 200);
    }
  }

  @Controller()
  class Reservations {
    @Post("reserve")
    async reserve(@Body() order: Order) {
      const { status, body } = await reserve(order);
      return status === 201 ? body : Promise.reject(new HttpException(body, status));
    }
  }

  @Module({ controllers: [Reservations] })
  class Application {}

  const app = await NestFactory.create(Application, adapter as ExpressAdapter, { logger: false });
  app.use(nestMiddleware(options));
  app.useGlobalFilters(new Filter());
  await app.listen(0, "127.0.0.1");
  return { url: `${await app.getUrl()}/reserve`, server: app.getHttpServer() };
}

const sendEnvelope: express.ErrorRequestHandler = (error, _request, response, next) =>
  error instanceof Declined ? response.json(ENVELOPE) : next(error);

const frameworks: Record<string, () => Promise<Service>> = {
  express: () => {
    const app = express().set("env", "test").use(middleware(options), express.json());
    app.post("/reserve", async (request, response) => {
      const { status, body } = await reserve(request.body);
      response.status(status).json(body);
    });
    app.use(sendEnvelope);
    return started(createServer(app));
  },

  fastify: async () => {
    const app = Fastify();
    await app.register(vowPlugin, options);
    app.setErrorHandler((error, _request, reply) => reply.send(error instanceof Declined ? ENVELOPE : error));
    app.post<{ Body: Order }>("/reserve", async (request, reply) => {
      const { status, body } = await reserve(request.body);
      reply.code(status).send(body);
    });
    await app.ready();
    return started(app.server);
  },

  "NestJS on Express": () => nest(new ExpressAdapter()),
  "NestJS on Fastify": () => nest(new FastifyAdapter()),

  hono: async () => {
    const app = new Hono().use(honoMiddleware(options));
    app.onError((error, context) => (error instanceof Declined ? context.json(ENVELOPE) : context.text("failed", 500)));
    app.post("/reserve", async (context) => {
      const { status, body } = await reserve(await context.req.json());
      return context.json(body, status as 200);
    });

    return { url: "http://127.0.0.1/reserve", fetch: async (input, init) => app.fetch(new Request(input, init)) };
  },

  "a plain web handler": async () => {
    const isFailure = ({ json }: OutgoingResponse) => json?.code === 500;
    const handler = wrapHandler({ ...options, isFailure }, async (request) => {
      try {
        const { status, body } = await reserve((await request.json()) as Order);
        return Response.json(body, { status });
      } catch (error) {
        return error instanceof Declined ? Response.json(ENVELOPE) : new Response(null, { status: 500 });
      }
    });
    return { url: "http://127.0.0.1/reserve", fetch: (input, init) => handler(new Request(input, init)) };
  },
};

for (const [name, start] of Object.entries(frameworks)) {
  describe(`a service with ${name}`, () => defineCases(start));
}

function defineCases(start: () => Promise<Service>): void {
  let service: Service;
  before(async () => (service = await start()));
  after(() => service.server?.close().closeAllConnections());

  function send(order: Order, { expect = [] as number[], headers = {}, token = "secret" } = {}): Promise<Response> {
    const wrapped = wrapFetch(["127.0.0.1"], { fetch: service.fetch, headers: { "X-Service-Token": token } });
    const body = JSON.stringify(order);
    return wrapped(service.url, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body,
      expect,
    });
  }

  test("commits with its caller, even if the body arrives in several events", async () => {
    const response = await transaction("test", async () => {
      await orders.insert("a");
      const received = await send({ name: "b", padding: "x".repeat(90_000) });
      assert.deepEqual(await stock.names(), []);
      return received;
    });

    assert.deepEqual([response.status, await response.json()], [201, { text: "x" }]);
    assert.deepEqual([await orders.names(), await stock.names()], [["a"], ["b"]]);
  });

  test("rolls back with its caller", async () => {
    await assert.rejects(
      transaction("test", () => send({ name: "a" }).then(fail)),
      Failure,
    );
    assert.deepEqual(await stock.names(), []);
  });

  test("passes a request without a transaction through", async () => {
    assert.equal((await send({ name: "a" })).status, 201);
    assert.deepEqual(await stock.names(), ["a"]);
  });

  test("fails the transaction if it throws, or if the caller ignores its status", async () => {
    await rejectsWith(
      5020,
      /500/,
      transaction("test", () => orders.insert("a").then(() => send({ name: "b", throws: true }))),
    );
    await rejectsWith(
      5020,
      /expect: \[402\]/,
      transaction("test", () => orders.insert("a").then(() => send({ name: "b", status: 402 }).then(ignore))),
    );
    assert.deepEqual([await orders.names(), await stock.names()], [[], []]);
  });

  test("reverts only its own work with an expected status", async () => {
    await transaction("test", async () => {
      await orders.insert("a");
      assert.equal((await send({ name: "b", status: 402 }, { expect: [402] })).status, 402);
    });
    assert.deepEqual([await orders.names(), await stock.names()], [["a"], []]);
  });

  test("fails if its error handler responds with 200, and keeps that response", async () => {
    const work = (expect: number[]) => async () => {
      await orders.insert("a");
      const response = await send({ name: "b", declines: true }, { expect });
      assert.deepEqual([response.status, await response.json()], [200, ENVELOPE]);
    };

    await rejectsWith(5020, /sold out.*expect: \[200\]/, transaction("test", work([])));
    await transaction("test", work([200]));
    assert.deepEqual([await orders.names(), await stock.names()], [["a"], []]);
  });

  test("forwards a shared call to the instance that has its branch", async (context) => {
    const holder = await otherInstance(context);
    const init = { method: "POST", headers: await holder.headersFor(service.url), body: '{"name": "a"}' };
    const response = await (service.fetch ?? fetch)(`${service.url}?at=once`, init);

    assert.deepEqual(holder.received, [{ target: "/reserve?at=once", body: init.body, isMarked: true }]);
    assert.deepEqual(
      [response.status, response.headers.get("vow-branches"), response.headers.getSetCookie(), await response.text()],
      [202, "1", ["a=1", "b=2"], "forwarded"],
    );
  });

  test("replaces a success that cannot commit", async () => {
    await rejectsWith(
      5020,
      /VOW-5005.*not awaited/,
      transaction("test", () => send({ name: "a", floats: true })),
    );
    await rejectsWith(
      5020,
      /VOW-5066/,
      transaction("test", () => send({})),
    );
    await rejectsWith(
      5020,
      /VOW-5071/,
      transaction("test", () => send({ name: "a", responseBytes: 100_001 })),
    );
    assert.deepEqual(await stock.names(), []);
  });

  test("rejects an untrusted caller, and a mandatory request without a transaction", async () => {
    await rejectsWith(
      5020,
      /403.*VOW-5063/,
      transaction("test", () => send({ name: "a" }, { token: "wrong" })),
    );
    assert.equal((await send({ name: "a" }, { headers: { "x-mandatory": "1" } })).status, 400);
    assert.deepEqual(await stock.names(), []);
  });

  test("runs a callback only after the commit", async () => {
    notifications.length = 0;
    await assert.rejects(
      transaction("test", () => send({ name: "a", notifies: true }).then(fail)),
      Failure,
    );
    await transaction("test", () => send({ name: "b", notifies: true }).then(() => sleep(50)));

    await eventually("the callback has run", () => notifications.length > 0);
    assert.deepEqual(notifications, [[undefined, ["b"]]]);
  });

  test("runs a saga step once, and reverts a refusal", async () => {
    const saga = await transaction("test", (current) => current.xid());
    const step = (key: string, order: Order) =>
      send(order, {
        headers: {
          "X-Service-Token": "secret",
          "Vow-Saga": saga,
          "Vow-Step": key,
          "Idempotency-Key": `${saga}/${key}`,
        },
      });

    assert.equal((await step("first", { name: "z", declines: true })).status, 500);
    for (const name of ["a", "b"]) {
      const response = await step("first", { name });
      assert.deepEqual([response.status, await response.json()], [201, { text: "x" }]);
    }
    assert.equal((await step("second", { name: "c", status: 422 })).status, 422);
    assert.equal((await step("second", { name: "d" })).status, 422);
    assert.deepEqual(await stock.names(), ["a"]);
  });
}

describe("the response in Express", () => {
  const newApp = () => express().set("env", "test").use(middleware({ trusted }));

  test("may be streamed, and keeps the headers that later middleware adds last", async (context) => {
    const app = newApp().post("/", async (_request, response) => {
      const writeHead = response.writeHead.bind(response);
      response.writeHead = ((status: number) => writeHead(status, { "x-late": "1" })) as typeof writeHead;

      response.write("a");
      await stock.insert("a");
      response.end(Buffer.from("b"));
    });

    const url = await listen(context, app);
    const response = await transaction("test", () => call(url, { method: "POST" }));
    assert.deepEqual([response.headers.get("x-late"), await response.text(), await stock.names()], ["1", "ab", ["a"]]);
  });

  test("must follow all work of a called service", async (context) => {
    const app = newApp().post("/", async (_request, response) => {
      await stock.insert("a");
      response.json({});
      await stock.insert("b").catch(ignore);
    });

    const url = await listen(context, app);
    await rejectsWith(
      5020,
      /VOW-5005/,
      transaction("test", () => call(url, { method: "POST" })),
    );
    assert.deepEqual(await stock.names(), []);
  });

  test("must follow the commit of an initiator", async (context) => {
    const app = newApp().post("/:status", (request, response) =>
      transaction("test", () => stock.insert("a").then(() => response.status(Number(request.params.status)).json({}))),
    );

    const url = await listen(context, app);
    assert.match(await (await fetch(`${url}/200`, { method: "POST" })).text(), /cannot respond inside the transaction/);
    assert.equal((await fetch(`${url}/402`, { method: "POST" })).status, 402);
    await stock.insert("a"); // It waits for the transaction's lock.
  });

  test("fails promptly if it is endless", async (context) => {
    const endless = new Readable({ read: () => endless.push(Buffer.alloc(1 << 20)) });
    const app = newApp().post("/", (_request, response) => void endless.pipe(response));

    const url = await listen(context, app);
    await rejectsWith(
      5020,
      /VOW-5071/,
      transaction("test", () => call(url, { method: "POST" })),
    );
  });

  test("may be streamed behind a session store, from a body that earlier middleware has piped", async (context) => {
    const [rows, firstRow] = [new PassThrough(), barrier(2)];
    const app = express().use((request, _response, next) => request.pipe(rows) && next());
    app.use(middleware({ trusted }), session({ secret: "secret", resave: true, saveUninitialized: true }));
    app.post("/", async (_request, response) => {
      const write = (row: Buffer, _: unknown, done: () => void) =>
        void stock.insert(String(row)).then(firstRow).then(done, done);
      await pipeline(rows, new Writable({ write }));
      Readable.from(["c", "d"]).pipe(response);
    });

    async function* upload() {
      yield Buffer.from("a");
      await firstRow().then(() => sleep(20));
      yield Buffer.from("b");
    }
    const url = await listen(context, app);
    const work = () => call(url, { method: "POST", body: upload(), duplex: "half" } as never).then(fail);
    await assert.rejects(transaction("test", work), Failure);
    assert.deepEqual(await stock.names(), []);
  });

  test("is a failure after next(error), also in a nested router, and is never compressed", async (context) => {
    const router = express.Router().post("/", (request, _response, next) => {
      assert.equal(request.header("accept-encoding"), undefined);
      void stock.insert("a").then(() => next(new Declined()));
    });

    const url = await listen(context, newApp().use(router.use(sendEnvelope)));
    const work = () => call(url, { method: "POST" });
    await rejectsWith(5020, /sold out/, transaction("test", work));
    assert.deepEqual(await stock.names(), []);
  });

  test("is sent once", async (context) => {
    const app = newApp().post("/", (_request, response) => stock.insert("a").then(() => response.json([1]).json([])));

    const url = await listen(context, app);
    await rejectsWith(
      5020,
      /responded twice/,
      transaction("test", () => call(url, { method: "POST" })),
    );
  });

  test("and the request keep their listeners in the transaction that has added them", async (context) => {
    const [firstRow, errors] = [barrier(2), [] as unknown[]];
    const app = newApp();
    app.post("/import", async (request, response) => {
      const write = (row: Buffer, _: unknown, done: () => void) =>
        void stock.insert(String(row)).then(firstRow).then(done, done);
      await transaction("test", () => pipeline(request, new Writable({ write })).then(fail)).catch(ignore);
      response.end();
    });
    app.post("/audited", async (_request, response) => {
      response.once("finish", () => stock.insert("late").catch((error) => errors.push(error.code)));
      await stock.insert("c");
      response.end();
    });
    const url = await listen(context, app);

    const upload = httpRequest(`${url}/import`, { method: "POST" });
    upload.write("a");
    await firstRow();
    await once(upload.end("b"), "response");

    await assert.rejects(
      transaction("test", () => call(`${url}/audited`, { method: "POST" }).then(fail)),
      Failure,
    );
    assert.deepEqual([errors, await stock.names()], [["VOW-5005"], []]);
  });

  test("is not awaited after the caller has disconnected", async (context) => {
    const abort = new AbortController();
    const app = newApp().post("/", () => stock.insert("a").then(() => abort.abort()));

    const url = await listen(context, app);
    const work = () => call(url, { method: "POST", signal: abort.signal });
    await rejectsWith(5021, /aborted/, transaction({ name: "test", timeoutMs: 60_000 }, work));
    await transaction("test", () => stock.insert("a"));
  });
});

test("a transaction around Hono's next() rolls back when the handler throws", async () => {
  const app = new Hono().onError((_error, context) => context.json(ENVELOPE));
  app.use((_context, next) => transaction("test", next));
  app.post("/", () => stock.insert("a").then(fail));

  assert.deepEqual([(await app.request("/", { method: "POST" })).status, await stock.names()], [200, []]);
});

test("@VowTransactional keeps a route's metadata and its receiver", async () => {
  class Orders {
    readonly name = "a";

    @VowTransactional()
    @Post("orders")
    async place(succeeds: boolean) {
      await orders.insert(this.name);
      assert.deepEqual(await withoutTransaction(() => orders.names()), []);
      return succeeds ? currentTransaction()?.name : fail();
    }
  }

  await assert.rejects(new Orders().place(false), Failure);
  assert.equal(await new Orders().place(true), "Orders.place");
  assert.equal(Reflect.getMetadata("path", Orders.prototype.place), "orders");
});
