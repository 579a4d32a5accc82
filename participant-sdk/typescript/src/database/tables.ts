import { errors } from "../catalog.js";
import { randomHex, type Step } from "../wire/names.js";
import { type Branch, type Database, NO_XID, withConnectionAside } from "./branch.js";

const LOCK_SLOTS = 250_000n;
/** The deadline of a row that stays until the agent has seen the end of its saga. */
export const UNTIL_RELEASED = 253402300800000;

/** A validated message, whose headers are JSON. */
export interface OutboxRow {
  id: string;
  topic: string;
  key: string;
  payload: Uint8Array;
  headers: string | undefined;
  xid: string | undefined;
}

/** The row of a saga step. It `isNew` if this request has inserted it. A missing payload is empty. */
export interface StepRow {
  nonce: number;
  state: string;
  payload: Buffer;
  isNew: boolean;
}

/**
 * The statements for messages, fences and HTTP saga steps, which run in a branch. Values are hexadecimal literals, so they depend
 * neither on the connection's character set nor on the application's settings for parameters.
 */
export class Tables {
  readonly #branch: Branch;
  readonly #prefix: string;
  readonly #isPostgres: boolean;

  constructor(branch: Branch) {
    this.#branch = branch;
    this.#prefix = branch.database.prefix;
    this.#isPostgres = branch.database.dialect === "postgres";
  }

  async insertMessage({ id, topic, key, payload, headers, xid }: OutboxRow): Promise<void> {
    const values = [id, topic, key, payload, headers, xid].map((value) => this.#literal(value)).join(", ");
    await this.#branch.execute(
      `insert into ${this.#prefix}vow_outbox (id, topic, message_key, payload, headers, xid, created_at) ` +
        `values (${values}, ${this.#now})`,
    );
  }

  /** Locks the slot of a topic and key until the branch has finished. */
  async lockKey(topic: string, key: string): Promise<void> {
    let hash = 0xcbf29ce484222325n; // FNV-1a
    for (const byte of Buffer.from(`${topic}/${key}`)) {
      hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
    }

    const change = this.#isPostgres ? "token = vow_fence.token" : "uses = uses + 1";
    await this.#branch.execute(
      `insert into ${this.#prefix}vow_fence (name, token) values ('outbox/${hash % LOCK_SLOTS}', 0) ` +
        this.#onConflict("name", change),
    );
  }

  /** Raises the token of a lock's row, and locks that row. Returns false if it already has a later token. */
  async fence(lock: string, token: number): Promise<boolean> {
    const table = `${this.#prefix}vow_fence`;
    const insert = `insert into ${table} (name, token) values (${this.#literal(lock)}, ${token})`;

    if (this.#isPostgres) {
      const raise = this.#onConflict("name", `token = ${token} where vow_fence.token <= ${token}`);
      return (await this.#branch.execute(`${insert} ${raise}`)).affectedRows === 1;
    }

    // After a crash, a prepared branch keeps only the locks of the rows that it has changed.
    const { rows } = await this.#branch.execute(
      `${insert} ${this.#onConflict("name", `token = greatest(token, ${token}), uses = uses + 1`)}`,
      `select 1 from ${table} where name = ${this.#literal(lock)} and token = ${token} limit 1 for update`,
    );
    return rows.length === 1;
  }

  /** Returns false if the row exists. It is then updated, so that the commit waits until the standbys have it. */
  async insertIntoInbox(consumer: string, id: string): Promise<boolean> {
    const insert =
      `insert into ${this.#prefix}vow_inbox values (${this.#literal(consumer)}, ${this.#literal(id)}, ${this.#now}, 0) ` +
      this.#onConflict("consumer, id", "duplicates = vow_inbox.duplicates + 1");

    if (this.#isPostgres) {
      const { rows } = await this.#branch.execute(`${insert} returning duplicates`);
      return rows[0]?.[0] === "0";
    }
    const { affectedRows } = await this.#branch.execute(insert);
    return affectedRows === 1;
  }

  /** Creates or locks the row of a step. */
  async lockStep(step: Step): Promise<StepRow> {
    const attempt = Buffer.from(randomHex(16));
    const values = `'${step.xid}', '${step.branch}', 1, 'step', '${step.name}', 'attempting', ${this.#literal(attempt)}`;

    const { rows } = await this.#branch.execute(
      `insert into ${this.#prefix}vow_branch (xid, branch, nonce, kind, action, state, payload, created_at, deadline) ` +
        `values (${values}, ${this.#now}, ${UNTIL_RELEASED}) ` +
        this.#onConflict("xid, branch", "created_at = vow_branch.created_at + 1"),
      `select nonce, state, ${payloadInHex(this.#branch.database)} from ${this.#prefix}vow_branch where ${matches(step)} limit 1 for update`,
    );

    const [nonce, state, hex] = rows[0]!;
    const payload = Buffer.from(hex ?? "", "hex");
    const isNew = payload.equals(attempt);
    if (state === "attempting" && !isNew) {
      throw errors.stepInDoubt();
    }
    return { nonce: Number(nonce), state: state!, payload, isNew };
  }

  async setStep(step: Step, state: "committed" | "cancelled", payload?: Buffer): Promise<void> {
    await this.#branch.execute(
      `update ${this.#prefix}vow_branch set nonce = ${step.generation + 1}, state = '${state}', ` +
        `payload = ${this.#literal(payload)}, created_at = ${this.#now} where ${matches(step)}`,
    );
  }

  get #now(): string {
    return now(this.#branch.database);
  }

  #onConflict(key: string, change: string): string {
    return this.#isPostgres ? `on conflict (${key}) do update set ${change}` : `on duplicate key update ${change}`;
  }

  #literal(value: string | Uint8Array | undefined): string {
    return literal(this.#branch.database, value);
  }
}

/** Returns the key with which the instances of a service sign their addresses. The first caller creates it. */
export function readHolderKey(database: Database): Promise<string> {
  const table = `${database.prefix}vow_branch`;
  const isPostgres = database.dialect === "postgres";

  const select = `select action from ${table} where xid = '${NO_XID}' and branch = 'key' limit 1`;
  const insert =
    `insert into ${table} (xid, branch, nonce, kind, action, state, created_at, deadline) ` +
    `values ('${NO_XID}', 'key', 1, 'id', '${randomHex(64)}', 'permanent', 0, 0) ` +
    (isPostgres ? "on conflict do nothing" : "on duplicate key update nonce = nonce");

  return withConnectionAside(database, async (connection) => {
    // If MySQL's connections have no autocommit, each statement begins a transaction.
    const commit = () => (isPostgres ? undefined : connection.execute("COMMIT AND NO CHAIN NO RELEASE"));
    const run = async (sql: string) => (await connection.execute(sql).finally(commit)).rows[0]?.[0];

    const existing = await run(select);
    if (existing) {
      return existing;
    }
    await run(insert);
    return (await run(select))!;
  });
}

/** Returns the expression for the server's time, in milliseconds. */
export function now({ dialect }: Database): string {
  return dialect === "postgres"
    ? "(extract(epoch from pg_catalog.clock_timestamp()) * 1000)::bigint"
    : "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)";
}

export function payloadInHex({ dialect }: Database): string {
  return dialect === "postgres" ? "pg_catalog.encode(payload, 'hex')" : "hex(payload)";
}

export function literal({ dialect }: Database, value: string | Uint8Array | undefined): string {
  if (value === undefined) {
    return "null";
  }
  return dialect === "postgres" ? postgresLiteral(value) : `x'${Buffer.from(value).toString("hex")}'`;
}

/** Returns an expression of the type text for a string, and of the type bytea for bytes. */
export function postgresLiteral(value: string | Uint8Array): string {
  const bytes = `pg_catalog.decode('${Buffer.from(value).toString("hex")}', 'hex')`;
  return typeof value === "string" ? `pg_catalog.convert_from(${bytes}, 'UTF8')` : bytes;
}

function matches(step: Step): string {
  return `xid = '${step.xid}' and branch = '${step.branch}'`;
}
