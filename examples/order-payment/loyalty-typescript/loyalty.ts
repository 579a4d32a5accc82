// The loyalty service, which awards a point for each cent of an order. It joins the transaction of the orders service.
//
// Environment: LISTEN, DATABASE, VOW_ENDPOINTS.
import { drizzle } from "drizzle-orm/node-postgres";
import { integer, pgTable, text } from "drizzle-orm/pg-core";
import Fastify from "fastify";
import pg from "pg";
import { vowPlugin } from "vow-sdk/fastify";
import { enlistPostgres } from "vow-sdk/pg";

const { LISTEN = "127.0.0.1:7505", DATABASE = "postgresql:///loyalty" } = process.env;

const pool = new pg.Pool({ connectionString: DATABASE, connectionTimeoutMillis: 5000 });
pool.on("error", (error) => console.warn(`an idle connection has failed: ${error.message}`));
await pool.query("CREATE TABLE IF NOT EXISTS reward (order_id text PRIMARY KEY, customer text, points integer)");

const db = drizzle({ client: enlistPostgres("loyalty-db", pool) });
const rewards = pgTable("reward", { order: text("order_id"), customer: text(), points: integer() });

const app = Fastify({ logger: { level: "warn" } });
await app.register(vowPlugin, {
  // The shop runs on one machine. Elsewhere, check a secret with trustHeader(), or a client certificate.
  trusted: ({ native }) => native.socket.remoteAddress === "127.0.0.1",
  mandatory: ({ path }) => path === "/rewards",
});

app.get("/health", async () => ({}));

app.post<{ Body: { order: string; customer: string; amount: number } }>("/rewards", async ({ body }) => {
  await db.insert(rewards).values({ order: body.order, customer: body.customer, points: body.amount });
  return { points: body.amount };
});

const { hostname, port } = new URL(`http://${LISTEN}`);
await app.listen({ host: hostname, port: Number(port) });
