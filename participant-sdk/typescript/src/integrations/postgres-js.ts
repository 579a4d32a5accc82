// Enlists pools of postgres.js. Its queries are lazy, and each one passes itself to a handler once it is awaited. In a
// transaction, this module replaces that handler.
import { errors } from "../catalog.js";
import { outside, singleton } from "../context.js";
import type { Database } from "../database/branch.js";
import { type EnlistOptions, newDatabase, tablePrefix } from "../drivers/pools.js";
import {
  type Handler,
  type Notices,
  type Query,
  type ReservedConnection,
  type Sql,
  take,
} from "../drivers/postgres-js.js";
import { resources } from "../transaction/resources.js";
import { Session } from "../transaction/session.js";
import { contextTransaction, inContext } from "../transaction/transaction.js";
import { replaceMethod } from "./hooks.js";

type Notice = { routine?: string; message: string };
type Settings = { onnotice?: ((notice: Notice) => void) | false };
type Work = (sql: object) => unknown;

/** The members of a pool that build parts of queries, and send nothing. */
const BUILDERS = ["types", "typed", "array", "json", "identifier"];

/** The handler to use in a transaction, for that of each enlisted pool or session. */
const handlers = singleton("postgresJsHandlers", () => new WeakMap<Handler, Handler>());

/**
 * Returns a replacement for the function `postgres`, whose pool takes part in transactions. An agent must serve its
 * database under this name. Outside a transaction, the pool is unchanged.
 *
 * @example
 * ```ts
 * import postgres from "postgres";
 * import { enlistPostgresJs } from "vow-sdk/postgres-js";
 *
 * const sql = enlistPostgresJs("orders", postgres)(process.env.ORDERS_URL!, { max: 20 });
 * ```
 */
export function enlistPostgresJs<Postgres extends (...parameters: any[]) => unknown>(
  name: string,
  postgres: Postgres,
  options: EnlistOptions = {},
): Postgres {
  tablePrefix(name, options);
  if (typeof postgres !== "function" || !("PostgresError" in postgres) || "unsafe" in postgres) {
    throw errors.badOptions(
      `cannot enlist '${name}': that is not the function of the package postgres`,
      `write enlistPostgresJs("${name}", postgres)(url)`,
    );
  }

  const create = (first?: string | Settings, second?: Settings) => {
    const [url, settings] = typeof first === "object" ? [undefined, first] : [first, second];

    // Version 3 accepts a listener for notices only here.
    const notices: Notices = {};
    const forward = settings?.onnotice ?? console.log;
    const onnotice = (notice: Notice) => {
      if (notice.routine === "SyncRepWaitForLSN") {
        notices.cancelledWait = notice;
      }
      return forward && forward(notice);
    };

    const sql = postgres(url, { ...settings, onnotice }) as Sql;
    if (sql.options.transform.row.from) {
      throw errors.badOptions(`cannot enlist '${name}' with transform.row`, "transform the rows after each query");
    }

    const connect = () => take(sql, notices, options);
    redirect(sql, newDatabase(name, "postgres", options, connect));
    return sql;
  };
  return Object.assign(create, postgres);
}

/** Makes the pool use sessions in a transaction. */
function redirect(sql: Sql, database: Database): void {
  const sample = sql.unsafe("");
  const { begin, reserve } = sql;
  replaceMethod(Object.getPrototypeOf(sample) as object, "handle", (original, query) => {
    selectHandler(query as Query);
    return original();
  });

  /** Calls `work` with a new session in a transaction, and otherwise `plain`. */
  const choose = <T>(work: (session: PoolSession) => T | Promise<T>, plain: () => T | Promise<T>) =>
    inContext<T>(database.name, async (transaction) =>
      transaction ? work(new PoolSession(await Session.open(transaction, database), sql)) : plain(),
    );

  const runAlone = (query: Query) =>
    choose<unknown>(
      (session) => session.handle(query).finally(session.release),
      () => sample.handler(query),
    ).catch((error: unknown) => query.reject(error));
  handlers.set(sample.handler, Object.assign(runAlone, sample.handler));

  sql.begin = (...parameters) => {
    const plain = () => begin(...parameters);
    const work = parameters.at(-1) as Work;
    const mode = parameters.length > 1 ? String(parameters[0]) : "";
    return contextTransaction() ? choose((session) => session.begin(mode, work), plain) : plain();
  };

  sql.reserve = () => {
    const lend = (session: PoolSession) => Object.assign(session.bind(), { release: session.release });
    return contextTransaction() ? choose(lend, reserve) : reserve();
  };
  resources.set(database.name, database);
}

/** Routes a query that starts in a transaction to its session, and rejects one that would commit alone. */
function selectHandler(query: Query): void {
  const transaction = contextTransaction();
  if (!transaction || query.executed) {
    return;
  }

  const own = handlers.get(query.handler);
  if (own) {
    query.handler = own;
  } else if (transaction.isActive) {
    const error = errors.badOptions(
      "cannot use this connection of postgres.js in a transaction: its statements would commit separately",
      "use a pool from enlistPostgresJs(), and call its begin() or reserve() inside the transaction; or use withoutTransaction()",
    );
    query.handler = Object.assign(() => query.reject(transaction.fail(error)), query.handler);
  }
}

/** A session in the form of the driver's objects. */
class PoolSession {
  #savepoints = 0;

  constructor(
    private readonly session: Session,
    private readonly pool: Sql,
  ) {}

  readonly release = (): void => this.session.release(false);

  /** Runs the query, and settles it. */
  async handle(query: Query): Promise<void> {
    try {
      if (query.cursorRows || query.streaming || query.strings.length === 0) {
        const remedy = "send one query at a time, and read many rows in pages";
        throw this.session.unsupported("a cursor, a stream, sql.batch() or sql.file()", remedy);
      }

      const { text, values } = describe(this.pool, query);
      const run = (connection: unknown) => outside(() => (connection as ReservedConnection).run(query));
      query.resolve((await this.session.run(text, values, run)) ?? Object.assign([], { count: null }));
    } catch (error) {
      query.reject(error);
    }
  }

  /** Returns a function like the pool's, whose queries use this session. `onError` receives their failures. */
  bind(onError?: (error: unknown) => void): Sql {
    const { pool } = this;
    const sample = pool.unsafe("");
    const send = (query: Query) => (onError && query.catch(onError), this.handle(query));
    const handler = Object.assign(send, sample.handler);
    handlers.set(handler, handler);

    const own = (result: object) =>
      result instanceof sample.constructor ? Object.assign(result, { handler }) : result;
    const sql = (...parameters: unknown[]) => own(pool(...parameters));
    return Object.assign(sql, Object.fromEntries(BUILDERS.map((name) => [name, Reflect.get(pool, name)])), {
      unsafe: (...parameters: [string]) => own(pool.unsafe(...parameters)),
      notify: async (channel: string, payload: unknown) => sql`select pg_notify(${channel}, ${String(payload)})`,
    }) as unknown as Sql;
  }

  /** Does what the pool's begin() does, and ends the session. */
  async begin(mode: string, work: Work): Promise<unknown> {
    try {
      await this.#execute(`begin ${mode.replace(/[^a-z ]/gi, "")}`);
      const result = await this.#runScope(work, "rollback");
      await this.#execute("commit");
      return result;
    } finally {
      this.release();
    }
  }

  /** As in the driver, a failed query fails the function even if that has caught the error. */
  async #runScope(work: Work, rollback: string): Promise<unknown> {
    const failures: unknown[] = [];
    const sql = this.bind((error) => failures.push(error));

    const savepoint = async (...parameters: unknown[]) => {
      const name = `s${this.#savepoints++}`;
      const isTemplate = Array.isArray(parameters[0]);
      const inner = isTemplate ? (scoped: object) => (scoped as Sql)(...parameters) : (parameters.at(-1) as Work);

      await this.#execute(`savepoint ${name}`);
      return this.#runScope(inner, `rollback to ${name}`);
    };
    const unsupported = (method: string) => () => {
      throw this.session.unsupported(`${method}() of postgres.js`, "return from the function, or throw an error");
    };
    Object.assign(sql, {
      savepoint,
      begin: savepoint,
      prepare: unsupported("prepare"),
      rollback: unsupported("rollback"),
    });

    try {
      const returned = work(sql);
      const result: unknown = await (Array.isArray(returned) ? Promise.all(returned) : returned);
      if (failures.length > 0) {
        throw failures[0];
      }
      return result;
    } catch (error) {
      await this.#execute(rollback);
      throw (error as { code?: string } | undefined)?.code === "25P02" ? (failures[0] ?? error) : error;
    }
  }

  #execute(text: string): Promise<unknown> {
    return this.session.run(text, undefined, (connection) => connection.execute(text));
  }
}

/** Returns the text and the parameters to examine. Version 3 builds the real ones only when it sends the query. */
function describe(sql: Sql, query: Query): { text: string; values: unknown } {
  if (!query.tagged) {
    return { text: query.strings[0]!, values: query.args };
  }
  if ("text" in query) {
    return { text: query.text!, values: query.parameters };
  }

  const values: unknown[] = [];
  const isQuery = (value: unknown): value is Query => value instanceof query.constructor;
  const [Identifier, Builder] = [sql("name").constructor, sql([]).constructor];

  const render = (value: any): string => {
    if (isQuery(value)) {
      return value.strings.reduce((text, part, index) => text + render(value.args[index - 1]) + part);
    }
    if (Array.isArray(value) && isQuery(value[0])) {
      return value.map(render).join(" ");
    }

    // The result of sql(rows) has only names and parameters, apart from the fragments among its values.
    if (value instanceof Builder) {
      const cells = [Reflect.get(value, "first")]
        .flat(2)
        .flatMap((row) => (isQuery(row) ? [row] : Object.values(row ?? {})));
      return ["$0", ...cells.filter(isQuery).map(render)].join(", ");
    }
    return value instanceof Identifier ? String(Reflect.get(value, "value")) : `$${values.push(value)}`;
  };
  return { text: render(query), values };
}
