// The plugin for Fastify.
import type { IncomingMessage } from "node:http";

import type { FastifyInstance } from "fastify";

import type { ServeOptions } from "../transaction/api.js";
import { failedRequests } from "./hooks.js";
import { middleware } from "./express.js";

/**
 * Runs a request in its caller's transaction, or as a saga step. Register it before the routes.
 *
 * @example
 * ```ts
 * import fastify from "fastify";
 * import { trustHeader } from "vow-sdk";
 * import { vowPlugin } from "vow-sdk/fastify";
 *
 * const app = fastify();
 * await app.register(vowPlugin, { trusted: trustHeader("X-Service-Token", process.env.SERVICE_TOKEN) });
 * app.post("/orders", () => placeOrder());
 * ```
 */
export async function vowPlugin(app: FastifyInstance, options: ServeOptions<IncomingMessage>): Promise<void> {
  const intercept = middleware(options);
  app.addHook("onRequest", (request, reply, done) => intercept(request.raw, reply.raw, () => done()));
  app.addHook("onError", (request, _reply, _error, done) => {
    failedRequests.add(request.raw);
    done();
  });
}

// Without this, Fastify would apply the hook only to routes that the plugin itself defines.
Object.assign(vowPlugin, { [Symbol.for("skip-override")]: true });
