// The common part of the integrations that observe a library from the inside.
import { errors } from "../catalog.js";
import { warn } from "../client.js";
import { singleton, within } from "../context.js";
import type { BaseTransaction } from "../transaction/transaction.js";

type Method = (this: unknown, ...parameters: unknown[]) => unknown;

/** The framework's objects of the requests whose handlers have thrown. An error handler may still respond with a 2xx. */
export const failedRequests = singleton("failedRequests", () => new WeakSet<object>());

const replacements = singleton("replacements", () => new WeakSet<object>());

/** Routes all calls of a library's method through the function, once for each process. Throws if it lacks the method. */
export function replaceMethod(
  prototype: object,
  name: string,
  replacement: (original: () => unknown, receiver: unknown, parameters: unknown[]) => unknown,
): void {
  if (replacements.has(prototype)) {
    return;
  }

  const members = prototype as Record<string, Method | undefined>;
  const original = members[name];
  if (!original) {
    const library = prototype.constructor.name;
    throw errors.badOptions(`the class ${library} lacks the method ${name}`, "use a supported version of its library");
  }

  replacements.add(prototype);
  members[name] = function (...parameters) {
    return replacement(() => original.apply(this, parameters), this, parameters);
  };
}

/** Calls one of the functions after the outcome. A library's subscriber may keep state until one of the two events. */
export function notifyOfOutcome(
  transaction: BaseTransaction,
  onCommit: () => unknown,
  onRollback: () => unknown,
): void {
  transaction.addCallback(onCommit);

  void within(undefined, async () => {
    if ((await transaction.outcome()) === "rolled_back") {
      await onRollback();
    }
  }).catch((error: unknown) => warn(`a subscriber has failed after the rollback of '${transaction.name}'`, error));
}
