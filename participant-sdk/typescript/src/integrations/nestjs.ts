// The decorator and the middleware for NestJS, on Express or on Fastify.
import { transaction, type TransactionOptions } from "../transaction/initiator.js";

export { middleware } from "./express.js";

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
