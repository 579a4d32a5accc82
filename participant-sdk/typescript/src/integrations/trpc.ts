// The link for a tRPC client that batches.
import { contextTransaction } from "../transaction/transaction.js";

/**
 * A link of tRPC. This module does not import the library, which has separate classes for `import` and for `require`.
 * The client would not recognize an error of the other copy.
 */
export type Link = (runtime: any) => (options: any) => unknown;

/**
 * Returns a link that sends each operation of a transaction through `single`, and all others through `batch`. A batch is
 * one request, so it would put all of its operations into the transaction of the first.
 *
 * @example
 * ```ts
 * import { createTRPCClient, httpBatchLink, httpLink } from "@trpc/client";
 * import { wrapFetch } from "vow-sdk";
 * import { transactionLink } from "vow-sdk/trpc";
 *
 * const url = "http://payments:8080/trpc";
 * const fetch = wrapFetch(["payments:8080"], { headers: { "X-Service-Token": process.env.SERVICE_TOKEN } });
 *
 * const payments = createTRPCClient({
 *   links: [transactionLink({ single: httpLink({ url, fetch }), batch: httpBatchLink({ url }) })],
 * });
 * ```
 */
export function transactionLink<L extends Link>({ single, batch }: { single: L; batch: L }): L {
  const link: Link = (runtime) => {
    const sendAlone = single(runtime);
    const sendInBatch = batch(runtime);

    // A batch is sent in the context of one of its operations, and none of those has a transaction.
    return (options) => (contextTransaction() ? sendAlone : sendInBatch)(options);
  };
  return link as L;
}
