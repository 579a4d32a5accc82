// The rows of vow_branch that record TCC branches and saga steps. A row changes in the same local transaction as the work
// that it records, so a repeated or late command finds out what has taken effect.
import { VowError } from "../errors.js";
import { clusterOf, deadlineOf, firstXid, type Preparation } from "../wire/names.js";
import type { Branch, Database, Result } from "./branch.js";
import { literal, now, payloadInHex, UNTIL_RELEASED } from "./tables.js";

const MAX_LISTED = 10_000;

export type RowState = "attempting" | "prepared" | "committed" | "cancelled";

/** The identity of a row, and its columns that never change. */
export interface RowKey {
  xid: string;
  preparation: Preparation;
  /** "tcc" or "step", unless another SDK has written the row. */
  kind: string;
  action: string;
}

/** A missing payload is empty. */
export interface Row extends RowKey {
  state: RowState;
  payload: string;
}

export class BarrierRows {
  readonly #branch: Branch;
  readonly #database: Database;
  readonly #table: string;

  constructor(branch: Branch) {
    this.#branch = branch;
    this.#database = branch.database;
    this.#table = `${branch.database.prefix}vow_branch`;
  }

  /**
   * Inserts the row. Returns false if it exists, or if its deadline has passed. The database's clock decides that, because it
   * also measures the retention: a late try must not follow the deletion of the row that blocks it.
   */
  async add({ xid, preparation, kind, action }: RowKey, state: RowState, payload?: string): Promise<boolean> {
    const deadline = kind === "step" ? UNTIL_RELEASED : deadlineOf(xid);
    const time = now(this.#database);
    const texts = [xid, preparation.branch, kind, action, state].map((text) => literal(this.#database, text));
    const values = [...texts, preparation.nonce, this.#bytes(payload), time, deadline].join(", ");

    // MySQL counts a changed row twice. With INSERT IGNORE, two callers would deadlock on their shared locks.
    const [from, onConflict] =
      this.#database.dialect === "postgres"
        ? ["", "on conflict do nothing"]
        : ["from dual", "on duplicate key update created_at = vow_branch.created_at + 1"];

    const { affectedRows } = await this.#execute(
      `insert into ${this.#table} (xid, branch, kind, action, state, nonce, payload, created_at, deadline) ` +
        `select ${values} ${from} where ${time} < ${deadline} ${onConflict}`,
    );
    return affectedRows === 1;
  }

  /** Locks and returns the row with the key's xid and branch. */
  async find(key: RowKey): Promise<Row | undefined> {
    const columns = `nonce, kind, action, state, ${payloadInHex(this.#database)}`;
    const { rows } = await this.#execute(
      `select ${columns} from ${this.#table} ${this.#where(key)} limit 1 for update`,
    );
    if (!rows[0]) {
      return undefined;
    }

    // A failover could still lose a finished row. After this update, the commit waits until the standbys have it.
    const [nonce, kind, action, state, hex] = rows[0];
    if (state === "committed" || state === "cancelled") {
      await this.#execute(`update ${this.#table} set created_at = created_at + 1 ${this.#where(key)}`);
    }

    const preparation = { branch: key.preparation.branch, nonce: Number(nonce) };
    const payload = Buffer.from(hex ?? "", "hex").toString();
    return { xid: key.xid, preparation, kind: kind!, action: action!, state: state as RowState, payload };
  }

  async set(key: RowKey, state: RowState, payload?: string): Promise<void> {
    const changes = `state = '${state}', payload = ${this.#bytes(payload)}, created_at = ${now(this.#database)}`;
    await this.#execute(`update ${this.#table} set ${changes} ${this.#where(key)}`);
  }

  /** Returns whether the agent may have deleted the transaction's rows, which it does only after they have finished. */
  async mayHaveExpired(xid: string): Promise<boolean> {
    const { prefix, name } = this.#database;
    const scope = `select scope from ${prefix}vow_resource where name = '${name}' and cluster_id = ${clusterOf(xid)} limit 1`;
    const { rows } = await this.#execute(
      `select 1 from ${prefix}vow_expiry where scope = (${scope}) and deadline > ${deadlineOf(xid)} limit 1`,
    );
    return rows.length > 0;
  }

  /** Lists the unfinished branches. The cluster's own come first, because those of a lost one stay open forever. */
  async listOpen(cluster: number): Promise<(RowKey & { ageMs: number })[]> {
    const isOwn = `xid >= '${firstXid(cluster)}' and xid < '${firstXid(cluster + 1)}'`;
    const { rows } = await this.#execute(
      `select xid, branch, nonce, kind, action, ${now(this.#database)} - created_at from ${this.#table} ` +
        "where state in ('attempting', 'prepared') and kind <> 'step' " +
        `order by case when ${isOwn} then 0 else 1 end, created_at limit ${MAX_LISTED}`,
    );

    return rows.map(([xid, branch, nonce, kind, action, ageMs]) => ({
      xid: xid!,
      preparation: { branch: branch!, nonce: Number(nonce) },
      kind: kind!,
      action: action!,
      ageMs: Math.max(Number(ageMs), 0),
    }));
  }

  /** Reports a missing table as a missing agent. */
  async #execute(sql: string): Promise<Result> {
    const result = await this.#branch.execute(sql).catch((error: unknown) => {
      if (!(error instanceof VowError)) {
        this.#branch.requireRegistered();
      }
      throw error;
    });

    this.#branch.requireRegistered();
    return result;
  }

  #bytes(payload: string | undefined): string {
    return literal(this.#database, payload === undefined ? undefined : Buffer.from(payload));
  }

  /** With plain literals, the column's own collation applies, so the query uses the index. */
  #where({ xid, preparation }: RowKey): string {
    if (!/^[0-9a-z_-]+$/.test(xid + preparation.branch)) {
      throw new Error(`invalid name of a branch: ${xid}.${preparation.branch}`);
    }
    return `where xid = '${xid}' and branch = '${preparation.branch}'`;
  }
}
