import { errors } from "./catalog.js";
import { client } from "./client.js";
import { within } from "./context.js";
import type { Outcome } from "./errors.js";
import { Deadline } from "./time.js";
import type { Transaction } from "./transaction/api.js";
import { contextTransaction } from "./transaction/transaction.js";
import { XID } from "./wire/names.js";
import { Request } from "./wire/transport.js";

/**
 * Returns the transaction or saga step in which the caller runs.
 *
 * @example
 * ```ts
 * import { currentTransaction } from "vow-sdk";
 *
 * currentTransaction()?.label({ customer: "ann" });
 * ```
 */
export function currentTransaction(): Transaction | undefined {
  return contextTransaction();
}

/**
 * Runs the function outside the current transaction. Its effects stay after a rollback.
 *
 * @example
 * ```ts
 * import { transaction, withoutTransaction } from "vow-sdk";
 *
 * await transaction("place-order", async () => {
 *   await withoutTransaction(() => orders.query("INSERT INTO attempt (action) VALUES ('place-order')"));
 *   await placeOrder();
 * });
 * ```
 */
export function withoutTransaction<T>(work: () => T | PromiseLike<T>): Promise<T> {
  return within({}, work);
}

/**
 * Runs the callback outside the current transaction, once that has committed. A crash loses the callback, and its failure
 * is only logged. Without a transaction, it throws.
 *
 * @example
 * ```ts
 * import { afterCommit, transaction } from "vow-sdk";
 *
 * const prices = new Map<string, number>();
 *
 * await transaction("change-price", async () => {
 *   await orders.query("UPDATE product SET price_cents = 1999 WHERE name = 'lamp'");
 *   afterCommit(() => prices.delete("lamp"));
 * });
 * ```
 */
export function afterCommit(callback: () => unknown): void {
  const transaction = contextTransaction();
  if (!transaction) {
    throw errors.badOptions("cannot call afterCommit() without a transaction", "call it inside transaction()");
  }
  transaction.afterCommit(callback);
}

/**
 * Waits for the outcome after an `OutcomeUnknownError`. After the timeout, it is still "unknown".
 *
 * @example
 * ```ts
 * import { OutcomeUnknownError, transaction, waitForOutcome } from "vow-sdk";
 *
 * try {
 *   await transaction("place-order", placeOrder);
 * } catch (error) {
 *   const xid = error instanceof OutcomeUnknownError && error.xid;
 *   if (!xid || (await waitForOutcome(xid, 60_000)) !== "committed") {
 *     throw error;
 *   }
 * }
 * ```
 */
export async function waitForOutcome(xid: string | undefined, timeoutMs: number): Promise<Outcome> {
  if (!xid || !XID.test(xid)) {
    throw errors.badOptions(`'${xid}' is not an xid`, "a local commit has none; look for its changes in the database");
  }

  const response = await client().coordinator.send(Request.about(xid, "outcome"), Deadline.after(timeoutMs || 0));
  return response.outcome;
}
