import { errors, mysqlError } from "../catalog.js";
import { describe, type VowError } from "../errors.js";
import { ignore } from "../time.js";
import { type Identity, NO_IDENTITY } from "../wire/check.js";
import { Branch, type Connection, type Facts, LOCK_TIMEOUT_MS, type Markers } from "./branch.js";

// The error numbers of MySQL that the SDK distinguishes.
const NULL_VALUE = 1048;
const DUPLICATE_KEY = 1062;
const TABLE_ACCESS_DENIED = 1142;
const NO_SUCH_TABLE = 1146;
const LOCK_WAIT_TIMEOUT = 1205;
const READ_ONLY = [1290, 1836];
const UNKNOWN_BRANCH = 1397;
const WRONG_BRANCH_STATE = 1399;
const BRANCH_ROLLED_BACK = 1402;
const CONNECTION_LOST = 2013;

const SELECT_BRIEFLY = `select /*+ SET_VAR(lock_wait_timeout = ${LOCK_TIMEOUT_MS / 1000}) */`;
const IS_WRITABLE = "not @@global.read_only";

/** The session's own settings wait in user variables, which costs no round trip. */
const SAVE_SETTINGS =
  "@vow_autocommit = @@session.autocommit, " +
  "@vow_row_lock_timeout = @@session.innodb_lock_wait_timeout, @vow_lock_timeout = @@session.lock_wait_timeout";
const CHANGE_SETTINGS =
  `SESSION autocommit = 0, SESSION innodb_lock_wait_timeout = ${LOCK_TIMEOUT_MS / 1000}, ` +
  `SESSION lock_wait_timeout = ${LOCK_TIMEOUT_MS / 1000}, @vow_session = 1`;
const RESTORE_SETTINGS =
  "SET SESSION autocommit = @vow_autocommit, " +
  "innodb_lock_wait_timeout = @vow_row_lock_timeout, lock_wait_timeout = @vow_lock_timeout, @vow_session = NULL";
const COMMIT = "COMMIT AND NO CHAIN NO RELEASE";

/**
 * A branch on MySQL or MariaDB. Without an xid, it is the local transaction of a callback. A prepared branch of MariaDB stays
 * with its connection, so a branch there must either only read, or be the only one.
 */
export class MysqlBranch extends Branch {
  protected async readFacts(connection: Connection): Promise<Facts> {
    const { rows } = await connection.execute("SHOW SESSION VARIABLES LIKE 'xa_detach_on_prepare'");

    // If the pool's connections have no autocommit, an earlier query may have left a snapshot.
    await connection.execute(COMMIT);
    return { tableId: 0, setting: rows[0]?.[1] ?? undefined };
  }

  protected async readIdentity(connection: Connection, cluster: number): Promise<Identity> {
    const identity = await this.queryIdentity(connection, SELECT_BRIEFLY, IS_WRITABLE, cluster).catch(
      (error: unknown) => {
        return numberOf(error) === NO_SUCH_TABLE ? NO_IDENTITY : Promise.reject(error);
      },
    );

    // Without autocommit, the query has begun a transaction.
    await connection.execute(COMMIT);
    return identity;
  }

  protected async readMarkers(connection: Connection, cluster: number): Promise<Markers | undefined> {
    // A scope may exceed the integers of JavaScript.
    const { prefix } = this.database;
    const query = `${SELECT_BRIEFLY} cast(scope as char), database() ${this.fromRegistration(prefix, cluster)}`;
    const result = await connection.execute(query).catch((error: unknown) => {
      return [NO_SUCH_TABLE, TABLE_ACCESS_DENIED].includes(numberOf(error)) ? undefined : Promise.reject(error);
    });
    await connection.execute(COMMIT);

    const row = result?.rows[0];
    return row && { prefix: prefix || `\`${row[1]!.replaceAll("`", "``")}\`.`, scope: row[0]! };
  }

  protected beginStatements(): string[] {
    const settings = `SET ${SAVE_SETTINGS}, ${CHANGE_SETTINGS}`;
    const level = (this.isolation ?? "read committed").toUpperCase();

    // MariaDB has another name for the level's variable.
    if (this.facts.setting !== "ON") {
      return [settings, `SET TRANSACTION ISOLATION LEVEL ${level}`];
    }

    // Without SESSION, the level applies to the next transaction only.
    const start = this.#isXa ? [`XA START ${this.#xa}`] : [];
    return [`${settings}, @@transaction_isolation = '${level.replace(" ", "-")}'`, ...start];
  }

  protected override requirePreparable(): void {
    if (!this.#isXa) {
      throw errors.localOnly(
        this.database.name,
        "its server does not detach a prepared branch from its session",
        "write in a TCC action, or use MySQL 8.0.29 or later, with xa_detach_on_prepare",
      );
    }
  }

  protected prepareStatements(): string[] {
    // A reset of the session clears the variable, so the marker cannot commit alone.
    const marker = this.insertMarker(`${this.preparation.nonce} * @vow_session`);
    return [marker, `XA END ${this.#xa}`, `XA PREPARE ${this.#xa}`];
  }

  protected checkStatements(): string[] {
    return [];
  }

  /** The server does not reveal whether a transaction has written, but a read can do so only through these objects. */
  protected hiddenEffectsQuery(): string {
    const throughRoles =
      this.facts.setting === "ON"
        ? `routine_name FROM information_schema.role_routine_grants UNION ALL SELECT '' FROM DUAL WHERE @@mandatory_roles <> ''`
        : "'' FROM DUAL WHERE CURRENT_ROLE() <> 'NONE'";

    return `SELECT routine_name FROM information_schema.routines WHERE routine_type = 'FUNCTION' AND routine_schema <> 'sys'
      UNION ALL SELECT ${throughRoles}
      UNION ALL SELECT table_name FROM information_schema.views WHERE table_schema <> 'sys' LIMIT 1000000`;
  }

  protected commitStatements(): string[] {
    return this.#isXa ? [`XA END ${this.#xa}`, `XA COMMIT ${this.#xa} ONE PHASE`] : [COMMIT];
  }

  protected async sendRollback(connection: Connection): Promise<unknown> {
    if (!this.#isXa) {
      return connection.execute("ROLLBACK AND NO CHAIN NO RELEASE");
    }

    await connection.execute(`XA END ${this.#xa}`).catch(ignore); // It fails after a deadlock.
    return connection.execute(this.rollbackPreparedStatement());
  }

  protected rollbackPreparedStatement(): string {
    return `XA ROLLBACK ${this.#xa}`;
  }

  protected restoreStatement(): string {
    return RESTORE_SETTINGS;
  }

  protected onError(error: unknown, _sql: string, isLost: boolean): void {
    // An error of the driver on an intact connection, as for an invalid parameter, is the application's own.
    const isFatal = isLost || (error as { fatal?: boolean } | undefined)?.fatal;
    if ((isServerError(error) || isFatal) && mysqlError(numberOf(error)).retryable) {
      this.owner.onTransientError(this, error, numberOf(error) === LOCK_WAIT_TIMEOUT);
    }
  }

  protected isReadOnly(error: unknown): boolean {
    return READ_ONLY.includes(numberOf(error));
  }

  protected beginError(error: unknown): VowError {
    return mysqlError(numberOf(error))(`beginning a branch on ${this.database.name}`, error);
  }

  protected prepareError(error: unknown): VowError {
    const number = numberOf(error);
    const message = describe(error);
    const name = this.preparedName;

    if (number === NO_SUCH_TABLE || (number === NULL_VALUE && message.includes("scope"))) {
      return this.notRegistered();
    }
    if (number === DUPLICATE_KEY) {
      return errors.duplicateBranch(this.preparation.branch);
    }
    if (number === WRONG_BRANCH_STATE && message.includes("ROLLBACK ONLY")) {
      return mysqlError(BRANCH_ROLLED_BACK)(`preparing ${name}`, error);
    }
    if (number === NULL_VALUE || number === UNKNOWN_BRANCH || number === WRONG_BRANCH_STATE) {
      return errors.mysqlSessionLeftBranch("XA PREPARE", name, number, error);
    }
    if (this.isInDoubt(error)) {
      return errors.mysqlPrepareInDoubt(name, error);
    }
    return mysqlError(number)(`preparing ${name}`, error);
  }

  protected isInDoubt(error: unknown): boolean {
    return mysqlError(numberOf(error)).code === mysqlError(CONNECTION_LOST).code;
  }

  get #isXa(): boolean {
    return Boolean(this.xid) && this.facts.setting === "ON";
  }

  get #xa(): string {
    return `'${this.preparedName}','',7761783`;
  }
}

function isServerError(error: unknown): error is { errno: number } {
  return typeof error === "object" && error !== null && "sqlState" in error && "errno" in error;
}

/** Returns the error number. Any error that does not come from the server counts as a lost connection. */
function numberOf(error: unknown): number {
  return isServerError(error) ? error.errno : CONNECTION_LOST;
}
