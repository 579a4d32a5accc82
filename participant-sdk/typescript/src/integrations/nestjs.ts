// The decorator and the middleware for NestJS, on Express or on Fastify.
import type { IncomingMessage } from "node:http";

import type { ServeOptions } from "../transaction/api.js";
import { transaction, type TransactionOptions } from "../transaction/initiator.js";
import { failedRequests, replaceMethod } from "./hooks.js";
import { middleware as plainMiddleware } from "./express.js";

/** The arguments of an exception filter. The first is Express's request, or one of Fastify. */
interface ArgumentsHost {
  getArgByIndex(index: 0): { raw?: object };
}

/**
 * Returns a middleware that runs a request in its caller's transaction, or as a saga step. An exception fails the
 * request, whatever status a filter gives it.
 *
 * @example
 * ```ts
 * import type { INestApplication } from "@nestjs/common";
 * import { trustHeader } from "vow-sdk";
 * import { middleware } from "vow-sdk/nestjs";
 *
 * function addVow(app: INestApplication) {
 *   app.use(middleware({ trusted: trustHeader("X-Service-Token", process.env.SERVICE_TOKEN) }));
 * }
 * ```
 */
export function middleware<Native extends IncomingMessage = IncomingMessage>(options: ServeOptions<Native>) {
  // Only one filter gets an exception, and an interceptor misses those of guards and middleware. All pass this method.
  const { ExceptionsHandler } = require("@nestjs/core/exceptions/exceptions-handler.js") as Record<string, Function>;
  replaceMethod(ExceptionsHandler!.prototype as object, "next", (original, _handler, [, host]) => {
    const request = (host as ArgumentsHost).getArgByIndex(0);
    failedRequests.add(request).add(request.raw ?? request);
    return original();
  });

  return plainMiddleware(options);
}

/** The part of reflect-metadata that copies what other decorators have recorded. */
interface Metadata {
  getOwnMetadataKeys?(target: object): unknown[];
  getOwnMetadata(key: unknown, target: object): unknown;
  defineMetadata(key: unknown, value: unknown, target: object): void;
}

/**
 * Runs an asynchronous method in `transaction()`. The default name is that of the class and the method.
 *
 * @example
 * ```ts
 * import { VowTransactional } from "vow-sdk/nestjs";
 *
 * class OrdersService {
 *   @VowTransactional({ timeoutMs: 5000 })
 *   async place() {
 *     await orders.query("INSERT INTO purchase (item) VALUES ('lamp')");
 *     await stock.query("UPDATE item SET quantity = quantity - 1 WHERE name = 'lamp'");
 *   }
 * }
 * ```
 */
export function VowTransactional(options: Partial<TransactionOptions> = {}) {
  return <Method extends (...parameters: never[]) => PromiseLike<unknown>>(
    target: object,
    key: string | symbol,
    descriptor: TypedPropertyDescriptor<Method>,
  ): void => {
    const method = descriptor.value!;
    const name = `${target.constructor.name}.${String(key)}`;

    function transactional(this: unknown, ...parameters: never[]) {
      return transaction({ name, ...options }, () => method.apply(this, parameters));
    }

    // NestJS finds a route by the metadata of its function, and other tools use the name.
    const metadata = Reflect as unknown as Metadata;
    for (const entry of metadata.getOwnMetadataKeys?.(method) ?? []) {
      metadata.defineMetadata(entry, metadata.getOwnMetadata(entry, method), transactional);
    }
    descriptor.value = Object.defineProperty(transactional, "name", { value: method.name }) as unknown as Method;
  };
}
