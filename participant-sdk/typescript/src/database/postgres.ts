import { errors } from "../catalog.js";
import { describe, type VowError } from "../errors.js";
import { type Identity, NO_IDENTITY } from "../wire/check.js";
import { Branch, type Connection, type Facts, LOCK_TIMEOUT_MS, type Markers } from "./branch.js";
import { hasNowait } from "./statements.js";

/** Fails if the application has swallowed an error, or has ended the transaction. */
const NONCE = "pg_catalog.current_setting('vow.nonce')::bigint";
const RESET_ROLE = "set local session authorization default; set local role to default";
const IS_WRITABLE =
  "not pg_catalog.pg_is_in_recovery() and not pg_catalog.current_setting('default_transaction_read_only')::bool";
const LIMIT_LOCK_WAITS = `set local lock_timeout = ${LOCK_TIMEOUT_MS}`;

// The SQLSTATEs that the SDK distinguishes.
const FEATURE_NOT_SUPPORTED = "0A000";
const INVALID_TEXT = "22P02";
const NOT_NULL_VIOLATION = "23502";
const UNIQUE_VIOLATION = "23505";
const READ_ONLY = "25006";
const ABORTED = "25P02";
const UNDEFINED_OBJECT = "42704";
const UNDEFINED_TABLE = "42P01";
const OUT_OF_MEMORY = "53200";
const WRONG_OBJECT_STATE = "55000";
const LOCK_NOT_AVAILABLE = "55P03";

const TRANSIENT = /^(?:08|57P|40|55P03|25006)/;
/** The SDK's own statements are retried after these errors too. */
const RETRYABLE = /^(?:53|57|58)/;
const IN_DOUBT = /^(?:08|57|40003)/;

/** A branch on PostgreSQL. Its connection sends the SDK's statements in one round trip. */
export class PostgresBranch extends Branch {
  /** The application's latest error, which has aborted the transaction unless a savepoint has reverted it. */
  #latestError: unknown;

  protected async readFacts(connection: Connection): Promise<Facts> {
    const { rows } = await connection.execute(
      RESET_ROLE,
      "select pg_catalog.current_setting('synchronous_commit'), rolname, rolsuper::text " +
        "from pg_catalog.pg_roles where rolname = current_user",
    );

    const [durability, role, isSuperuser] = rows[0]!;
    const setting = durability === "remote_apply" ? durability : "on";
    return { tableId: 0, setting, role: role!, isSuperuser: isSuperuser === "true" };
  }

  protected async readIdentity(connection: Connection, cluster: number): Promise<Identity> {
    // A local commit needs neither the table nor the privilege.
    const table = `pg_catalog.to_regclass('${this.database.prefix}vow_branch')::pg_catalog.oid`;
    const { rows } = await connection.execute(`select pg_catalog.has_table_privilege(${table}, 'select')::text`);
    if (rows[0]![0] !== "true") {
      return NO_IDENTITY;
    }
    return this.queryIdentity(connection, `${LIMIT_LOCK_WAITS}; select`, IS_WRITABLE, cluster);
  }

  protected async readMarkers(connection: Connection, cluster: number): Promise<Markers | undefined> {
    const schemas = await connection.execute(
      "select relnamespace::pg_catalog.regnamespace::text from pg_catalog.pg_class " +
        `where oid = pg_catalog.to_regclass('${this.database.prefix}vow_resource') ` +
        "and pg_catalog.has_table_privilege(oid, 'select')",
    );
    if (schemas.rows.length === 0) {
      return undefined;
    }

    const prefix = `${schemas.rows[0]![0]}.`;
    const query = `select scope ${this.fromRegistration(prefix, cluster)}`;
    const [row] = (await connection.execute(LIMIT_LOCK_WAITS, query)).rows;
    return row && { prefix, scope: row[0]! };
  }

  protected beginStatements(): string[] {
    return [
      this.isolation ? `begin isolation level ${this.isolation}` : "begin",
      LIMIT_LOCK_WAITS,
      `set local vow.nonce = '${this.preparation.nonce}'`,
    ];
  }

  protected prepareStatements(): string[] {
    const outbox = `${this.database.prefix}vow_outbox`;
    const addXid = `update ${outbox} set xid = '${this.xid}' where txid = pg_catalog.txid_current() and xid is null`;
    return [
      "set constraints all immediate",
      RESET_ROLE,
      ...(this.hasMessagesWithoutXid ? [addXid] : []),
      this.insertMarker(NONCE),
      ...this.#durably(`prepare transaction '${this.preparedName}'`),
    ];
  }

  protected checkStatements(): string[] {
    return ["savepoint vow_check", "set constraints all immediate", "rollback to savepoint vow_check"];
  }

  protected hiddenEffectsQuery(): string {
    return `select '' where pg_catalog.txid_current_if_assigned() is not null
      or pg_catalog.current_setting('transaction_isolation') <> 'read committed'
      or pg_catalog.current_setting('vow.nonce', true) is distinct from '${this.preparation.nonce}'
      or exists (select from pg_catalog.pg_locks where pid = pg_catalog.pg_backend_pid()
                 and (locktype = 'advisory' or locktype <> 'virtualxid' and mode <> 'AccessShareLock'))
      union all select 'pg_notify' union all select 'set_config'
      union all select proname::text from pg_catalog.pg_proc p where oid >= 16384 and prorettype <> 'trigger'::regtype
        and case prosrc when '' then p::text ~ ':funcid (2078|3036) '
            else prosrc ~* 'notify|set_config|(^|[;'']|begin|then|else|loop)[[:space:]]*set[[:space:]]' end`;
  }

  protected commitStatements(): string[] {
    return ["set constraints all immediate", `select ${NONCE}`, ...this.#durably("commit")];
  }

  protected sendRollback(connection: Connection): Promise<unknown> {
    return connection.execute("rollback");
  }

  protected rollbackPreparedStatement(): string {
    return `rollback prepared '${this.preparedName}'`;
  }

  protected restoreStatement(): undefined {
    return undefined;
  }

  protected onError(error: unknown, sql: string, isLost: boolean): void {
    // An error of the driver on an intact connection, as for an invalid parameter, is the application's own.
    const state = isServerError(error) || isLost ? stateOf(error) : "";
    if (state !== ABORTED) {
      this.#latestError = error;
    } else {
      this.owner.onAborted(this, this.prepareError(error));
    }

    const isLockTimeout = state === LOCK_NOT_AVAILABLE;
    if (TRANSIENT.test(state) && !(isLockTimeout && hasNowait(sql))) {
      this.owner.onTransientError(this, error, isLockTimeout);
    }
  }

  protected isReadOnly(error: unknown): boolean {
    return stateOf(error) === READ_ONLY;
  }

  protected beginError(error: unknown): VowError {
    return errors.postgresBeginFailed(this.preparation.branch, error).retryableIf(isRetryable(error));
  }

  protected prepareError(error: unknown): VowError {
    const state = stateOf(error);
    const message = describe(error);
    const name = this.preparedName;

    if (state === ABORTED && this.#latestError) {
      return errors.commitPrevented(
        this.database.name,
        `the application has caught an error that aborted the transaction in PostgreSQL: ${describe(this.#latestError)}`,
        "run a statement that may fail in your library's own transaction, which becomes a savepoint",
      );
    }
    if (
      (state === NOT_NULL_VIOLATION && message.includes("scope")) ||
      (state === UNDEFINED_TABLE && message.includes("vow_"))
    ) {
      return this.notRegistered();
    }
    if (state === UNIQUE_VIOLATION && message.includes("vow_xa")) {
      return errors.duplicateBranch(this.preparation.branch);
    }
    if (state === INVALID_TEXT || (state === UNDEFINED_OBJECT && message.includes("vow.nonce"))) {
      return errors.postgresEndedByApplication(this.preparation.branch);
    }
    if (this.isInDoubt(error)) {
      return errors.postgresPrepareInDoubt(name, error);
    }
    if (state === WRONG_OBJECT_STATE && !message.includes("session-level")) {
      return errors.postgresPrepareDisabled(name);
    }
    if (state === OUT_OF_MEMORY) {
      return errors.postgresTooManyPrepared(name, error);
    }
    if (state === WRONG_OBJECT_STATE || state === FEATURE_NOT_SUPPORTED) {
      return errors.postgresCannotBePrepared(name, error, "remove the statement that the server names");
    }
    return errors.postgresPrepareFailed(name, error).retryableIf(isRetryable(error));
  }

  protected isInDoubt(error: unknown): boolean {
    return IN_DOUBT.test(stateOf(error));
  }

  #durably(ending: string): string[] {
    return [`set local synchronous_commit = ${this.facts.setting}`, "set local client_min_messages = warning", ending];
  }
}

function isServerError(error: unknown): error is { code: string } {
  return typeof error === "object" && error !== null && "severity" in error && "code" in error;
}

/** Returns the SQLSTATE. Any error that does not come from the server counts as a lost connection. */
function stateOf(error: unknown): string {
  return isServerError(error) ? error.code : "08006";
}

function isRetryable(error: unknown): boolean {
  return TRANSIENT.test(stateOf(error)) || RETRYABLE.test(stateOf(error));
}
