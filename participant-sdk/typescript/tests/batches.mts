// Clients that put the operations of concurrent callers into one request.
import assert from "node:assert/strict";
import { describe, test, type TestContext } from "node:test";

import { ApolloClient, gql, HttpLink, InMemoryCache } from "@apollo/client";
import { BatchHttpLink } from "@apollo/client/link/batch-http";
import { ApolloServer } from "@apollo/server";
import { expressMiddleware } from "@as-integrations/express5";
import { createTRPCClient, httpBatchLink, httpLink } from "@trpc/client";
import { initTRPC } from "@trpc/server";
import { createExpressMiddleware } from "@trpc/server/adapters/express";
import express from "express";
import { createSchema, createYoga } from "graphql-yoga";
import { transaction } from "vow-sdk";
import { transactionLink as apolloLink } from "vow-sdk/apollo";
import { middleware } from "vow-sdk/express";
import { transactionLink as trpcLink } from "vow-sdk/trpc";

import { barrier, call, fail, ignore, listen, rejectsWith, stock, trusted } from "./fixture.mjs";

/** Starts a service, and returns a client's function that has it insert an item. */
type Library = (context: TestContext, app: express.Express) => Promise<(name: string) => Promise<unknown>>;

/** The item "broken" fails after its write. */
const reserve = (name: string) => stock.insert(name).then(() => name !== "broken" || fail());

const trpc: Library = async (context, app) => {
  const { router, procedure } = initTRPC.create();
  const routes = router({ reserve: procedure.input(String).mutation(({ input }) => reserve(input)) });
  const url = await listen(context, app.use(createExpressMiddleware({ router: routes })));

  const link = trpcLink({ single: httpLink({ url, fetch: call }), batch: httpBatchLink({ url, fetch: call }) });
  const client = createTRPCClient<typeof routes>({ links: [link] });
  return (name) => client.reserve.mutate(name);
};

function newApolloClient(uri: string, queryDeduplication: boolean): ApolloClient {
  const link = apolloLink({
    single: new HttpLink({ uri, fetch: call }),
    batch: new BatchHttpLink({ uri, fetch: call }),
  });
  return new ApolloClient({ link, cache: new InMemoryCache(), queryDeduplication });
}

const typeDefs = "type Query { count: Int } type Mutation { reserve(name: String!): Boolean }";
const resolvers = { Mutation: { reserve: (_parent: unknown, { name }: { name: string }) => reserve(name) } };

async function graphqlClient(context: TestContext, app: express.Express) {
  const client = newApolloClient(`${await listen(context, app)}/graphql`, false);
  const mutation = gql("mutation Reserve($name: String!) { reserve(name: $name) }");
  return (name: string) => client.mutate({ mutation, variables: { name } });
}

const apollo: Library = async (context, app) => {
  const server = new ApolloServer({ typeDefs, resolvers, allowBatchedHttpRequests: true });
  await server.start();
  context.after(() => server.stop());
  return graphqlClient(context, app.use("/graphql", express.json(), expressMiddleware(server)));
};

const yoga: Library = (context, app) => {
  const server = createYoga({ schema: createSchema({ typeDefs, resolvers }), batching: true, logging: false });
  return graphqlClient(context, app.use(server.graphqlEndpoint, server));
};

for (const [name, start] of Object.entries({ trpc, apollo, yoga })) {
  describe(`a batching client of ${name}`, () => {
    test("keeps each operation in its own transaction, and still batches the others", async (context) => {
      let plainRequests = 0;
      const app = express().use(middleware({ trusted }), (request, _response, next) => {
        plainRequests += Number(request.header("vow-context") === undefined);
        next();
      });
      const send = await start(context, app);

      // All operations are submitted in one tick, and the first is in a transaction.
      const ready = barrier(5);
      const sendTogether = (item: string) => ready().then(() => send(item));
      await Promise.all([
        transaction("test", () => sendTogether("a").then(fail)).catch(ignore),
        sendTogether("b"),
        transaction("test", () => sendTogether("c")),
        sendTogether("d"),
        transaction("test", () => sendTogether("e").then(fail)).catch(ignore),
      ]);
      assert.deepEqual([await stock.names(), plainRequests], [["b", "c", "d"], 1]);
    });

    test("cannot commit after a failed operation", async (context) => {
      const send = await start(context, express().use(middleware({ trusted })));
      const work = () => send("broken").catch(ignore);

      await rejectsWith(5020, /returned an error/, transaction("test", work));
      assert.deepEqual(await stock.names(), []);
    });
  });
}

test("Apollo's deduplication is rejected in a transaction", async () => {
  const work = () => newApolloClient("http://127.0.0.1:1", true).query({ query: gql("{ count }") });
  await rejectsWith(5004, /queryDeduplication: false/, transaction("test", work));
});
