// The link for an Apollo client that batches.
import { ApolloLink } from "@apollo/client/link";

import { errors } from "../catalog.js";
import { contextTransaction } from "../transaction/transaction.js";

/** A link of Apollo. The library's own type differs between `import` and `require`, so it would reject one of them. */
export interface Link {
  request(operation: any, forward: any): any;
}

/**
 * Returns a link that sends each operation of a transaction through `single`, and all others through `batch`. A batch is
 * one request, so it would put all of its operations into the transaction of the first.
 *
 * The client must not answer one transaction's query with another's result, so turn off its deduplication and its cache.
 *
 * @example
 * ```ts
 * import { ApolloClient, HttpLink, InMemoryCache } from "@apollo/client";
 * import { BatchHttpLink } from "@apollo/client/link/batch-http";
 * import { wrapFetch } from "vow-sdk";
 * import { transactionLink } from "vow-sdk/apollo";
 *
 * const uri = "http://payments:8080/graphql";
 * const fetch = wrapFetch(["payments:8080"], { headers: { "X-Service-Token": process.env.SERVICE_TOKEN } });
 *
 * const payments = new ApolloClient({
 *   link: transactionLink({ single: new HttpLink({ uri, fetch }), batch: new BatchHttpLink({ uri }) }),
 *   cache: new InMemoryCache(),
 *   queryDeduplication: false,
 *   defaultOptions: { query: { fetchPolicy: "no-cache" } },
 * });
 * ```
 */
export function transactionLink<L extends Link>({ single, batch }: { single: L; batch: Link }): L {
  const link: Link = new ApolloLink((operation, forward) => {
    // A batch is sent in the context of one of its operations, and none of those has a transaction.
    const transaction = contextTransaction();
    if (!transaction) {
      return batch.request(operation, forward);
    }

    if (operation.getContext().queryDeduplication) {
      throw transaction.fail(
        errors.badOptions(
          "cannot send a query in a transaction: Apollo's client would give its result to equal queries of other callers",
          "create the client with queryDeduplication: false",
        ),
      );
    }
    return single.request(operation, forward);
  });
  return link as L;
}
