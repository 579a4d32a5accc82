// Runs the transactions of the application's libraries inside Vow's transaction.
//
// A library such as an ORM takes a connection from the pool, and sends BEGIN, its statements and COMMIT. Inside Vow's
// transaction, all those connections are the one of the branch, and a real COMMIT would make the work permanent
// before the other databases have voted. So BEGIN sets a savepoint, COMMIT releases it, and ROLLBACK returns to it.
//
// A return to a savepoint reverts everything that the connection has done since, whichever caller did it. Suppose that
// A begins, B inserts a row and sees its success, and then A rolls back. B's row is gone, and Vow would commit the rest
// without an error.
//
// The rule is that only one library's transaction is open on a branch at a time. Until it ends, any other BEGIN, write
// or lock waits, and fails after the lock timeout. Queries run immediately. Some work neither waits nor clearly belongs
// to the open transaction: a message, a saga, a callback, and a query whose function may write. Such work is counted,
// and a rollback after it prevents Vow's commit. So does a rollback after a call that has left work in another service.
import { errors } from "../catalog.js";
import { storage } from "../context.js";
import { type Branch, type Connection, type Database, LOCK_TIMEOUT_MS } from "../database/branch.js";
import { localSettings } from "../database/settings.js";
import {
  classify,
  commitsImplicitly,
  isAmbiguous,
  looksLikeRead,
  type Modes,
  type Script,
  type Statement,
} from "../database/statements.js";
import { postgresLiteral } from "../database/tables.js";
import { describe, VowError } from "../errors.js";
import { ignore, Queue, settlesWithin } from "../time.js";
import { type BaseTransaction, contextTransaction, type OpenSession, type Savepoint } from "./transaction.js";

const SET_SAVEPOINT = "savepoint vow_app";
const RELEASE_SAVEPOINT = "release savepoint vow_app";
const RETURN_TO_SAVEPOINT = "rollback to savepoint vow_app";

/** The state of a session between its BEGIN and its COMMIT or ROLLBACK. */
class LibraryTransaction implements OpenSession {
  effects = 0;
  hasSavepoint = false;
  hasWritten = false;

  /** The values before SET LOCAL. Releasing a savepoint would keep the new ones. */
  readonly previousSettings = new Map<string, string | null>();

  end: () => void = ignore;
  readonly ended = new Promise<void>((resolve) => (this.end = resolve));

  /** The arguments are the numbers of calls and of the application's savepoints at the BEGIN. */
  constructor(
    readonly earlierCalls: number,
    readonly earlierSavepoints: number,
  ) {}
}

/** A statement of the application, which has been submitted after this many calls had begun. */
interface Submission<T> {
  statement: Script;
  sql: string;
  values: unknown;
  execute: (connection: Connection) => Promise<T>;
  earlierCalls: number;
}

/** A connection as a library sees it. All sessions of a transaction on one database share its branch. */
export class Session {
  readonly #transaction: BaseTransaction;
  readonly #branch: Branch;
  readonly #resource: string;
  readonly #queue = new Queue();

  #open: LibraryTransaction | undefined;
  #hasEverBegun = false;
  #isReadOnly = false;
  #isReleased = false;

  private constructor(transaction: BaseTransaction, branch: Branch) {
    this.#transaction = transaction;
    this.#branch = branch;
    this.#resource = branch.database.name;
  }

  static open(transaction: BaseTransaction, database: Database): Promise<Session> {
    return transaction.track(
      database.name,
      async () => new Session(transaction, await transaction.openBranch(database)),
    );
  }

  /** Runs a statement with `execute`, or emulates it and returns undefined. */
  async run<T>(sql: string, values: unknown, execute: (connection: Connection) => Promise<T>): Promise<T | undefined> {
    const other = contextTransaction();
    if (other?.isActive && other !== this.#transaction) {
      throw other.fail(errors.earlierSession(this.#resource));
    }

    if (!other && storage.getStore() && this.#transaction.isActive) {
      throw this.unsupported(
        "a connection of the transaction in withoutTransaction()",
        "take another one from the pool",
      );
    }

    // A library cleans up after the error that has ended the transaction, and must not get a second one.
    if (!this.#transaction.isActive && /^\s*rollback\b/i.test(sql)) {
      return undefined;
    }

    return this.#transaction.track(`a statement on ${this.#resource}`, () => {
      if (this.#isReleased) {
        throw errors.badOptions(`a connection to ${this.#resource} was used after its release`, "release it last");
      }

      const statement = classify(sql, this.#branch.database.dialect, this.#resource);
      if (statement.kind !== "read" && this.#isLocalOnMysql && commitsImplicitly(sql)) {
        throw errors.badOptions(
          `cannot run DDL, TRUNCATE or LOCK TABLES in '${this.#transaction.name}': the server would commit its work`,
          "use DELETE, and change the schema outside steps and TCC callbacks",
        );
      }

      const nesting = (other === this.#transaction && storage.getStore()?.nesting) || [];
      const earlierCalls = this.#transaction.calls.count;
      return this.#queue.run(async () => {
        await this.#awaitLockHolders(statement, nesting);
        return this.#dispatch({ statement, sql, values, execute, earlierCalls });
      });
    });
  }

  /** Prevents the commit, and returns the error for a feature of the driver that a session lacks. */
  unsupported(feature: string, remedy: string): VowError {
    return unsupported(this.#transaction, this.#resource, feature, remedy);
  }

  /** Ends the session. Destroying a connection rolls back its writes, but releasing it with any is a mistake. */
  release(isDestroyed: boolean): void {
    this.#isReleased = true;
    if (isDestroyed) {
      this.#branch.closesAfter = "anything";
    }

    const close = async () => {
      if (this.#open?.hasWritten && !isDestroyed) {
        this.#transaction.fail(errors.uncommittedWrites(this.#resource));
      }
      await this.#end("rollback");
    };
    this.#queue.run(close).catch(ignore); // The transaction has recorded any error.
  }

  /**
   * Takes the place of row locks between the concurrent functions of one transaction. They share a connection, so both of
   * two SELECT ... FOR UPDATE would succeed, and one of the following updates would be lost. Once a nested function has
   * locked rows, the others can therefore only read until it ends.
   */
  async #awaitLockHolders({ kind }: Statement, nesting: readonly Promise<void>[]): Promise<void> {
    if (kind !== "lock" && kind !== "write" && kind !== "other") {
      return;
    }

    const { lockHolders } = this.#transaction;
    for (let holder; (holder = [...lockHolders].find((ended) => !nesting.includes(ended)));) {
      await holder;
      lockHolders.delete(holder); // Work that its function did not await may have added it again.
    }
    if (kind === "lock") {
      nesting.forEach((ended) => lockHolders.add(ended));
    }
  }

  async #dispatch<T>(submission: Submission<T>): Promise<T | undefined> {
    const { statement, sql, values, earlierCalls } = submission;
    switch (statement.kind) {
      case "begin":
        await this.#begin(statement, earlierCalls);
        return undefined;
      case "set_modes":
        this.#setModes(statement);
        return undefined;
      case "commit":
      case "rollback":
        this.#requireBegin(statement.kind);
        await this.#end(statement.kind);
        return undefined;
    }

    // MySQL's rollback does not revert SET, and a failure may keep the application from resetting it. The pool's next
    // user would inherit the setting, so a rollback closes this connection.
    if (
      statement.kind === "set" &&
      this.#branch.database.dialect === "mysql" &&
      this.#branch.closesAfter === "nothing"
    ) {
      this.#branch.closesAfter = "rollback";
    }

    if (this.#open) {
      await this.#beforeStatement(this.#open, statement, sql, values);
    } else if (statement.kind === "call") {
      // The query does not wait for an open session, whose rollback would revert anything that its function writes.
      const other = this.#transaction.openSessions.get(this.#branch);
      if (other) {
        other.effects++;
      }
    } else if (statement.kind !== "read") {
      return this.#whenNoSessionIsOpen(() => this.#execute(submission));
    }
    return this.#execute(submission);
  }

  #execute<T>({ statement, sql, execute, earlierCalls }: Submission<T>): Promise<T> {
    this.#transaction.calls.requireUsable(this.#branch);
    if (looksLikeRead(statement) && !isAmbiguous(sql)) {
      this.#branch.noteRead(sql);
    } else {
      this.#branch.noteWrite();
    }

    for (const part of statement.parts ?? [statement]) {
      this.#followSavepoints(part, earlierCalls);
    }
    return this.#branch.run(sql, execute);
  }

  /** Keeps the list of the application's savepoints. A name denotes the latest savepoint that has it. */
  #followSavepoints(statement: Statement, earlierCalls: number): void {
    if (!("name" in statement)) {
      return;
    }

    const savepoints = this.#savepoints;
    const effects = this.#open?.effects ?? 0;
    const { irreversibleWork } = this.#transaction;
    const index = savepoints.findLastIndex(({ name }) => name === statement.name);

    if (statement.kind === "savepoint") {
      savepoints.push({ name: statement.name, effects, calls: earlierCalls, irreversibleWork });
    } else if (statement.kind === "rollback_to") {
      this.#requireNoEffects(effects - (savepoints[index]?.effects ?? 0));
      this.#requireNoEffects(irreversibleWork - (savepoints[index]?.irreversibleWork ?? 0));
      this.#transaction.calls.revertAfter(savepoints[index]?.calls ?? 0);
    }

    if (statement.kind !== "savepoint" && index >= 0) {
      savepoints.splice(statement.kind === "release" ? index : index + 1);
    }
  }

  /** The row of a callback would commit before its work. In an XA branch, the server itself prevents that. */
  get #isLocalOnMysql(): boolean {
    return this.#transaction.kind === "callback" && this.#branch.database.dialect === "mysql";
  }

  get #savepoints(): Savepoint[] {
    const savepoints = this.#transaction.savepoints.get(this.#branch) ?? [];
    this.#transaction.savepoints.set(this.#branch, savepoints);
    return savepoints;
  }

  async #begin(modes: Modes, earlierCalls: number): Promise<void> {
    if (this.#open) {
      throw errors.badOptions(`a second BEGIN on one connection to ${this.#resource}`, "use a savepoint instead");
    }

    this.#hasEverBegun = true;
    this.#setModes(modes);
    await this.#whenNoSessionIsOpen(() => {
      this.#open = new LibraryTransaction(earlierCalls, this.#savepoints.length);
      this.#transaction.openSessions.set(this.#branch, this.#open);
    });
  }

  /**
   * Rejects an end without a BEGIN on this connection. Each call of the pool's query() has a session of its own, so a
   * ROLLBACK through it would revert nothing, while the application believes that its writes are gone.
   */
  #requireBegin(kind: "commit" | "rollback"): void {
    if (!this.#hasEverBegun && this.#branch.isUsed) {
      throw errors.badOptions(
        `cannot run ${kind.toUpperCase()} on a connection to ${this.#resource} that has not run BEGIN`,
        "take one connection from the pool for BEGIN, the statements and the end; or remove BEGIN and the end",
      );
    }
  }

  #setModes({ isolation, isReadOnly = false }: Modes): void {
    this.#branch.requireIsolation(isolation);
    this.#isReadOnly ||= isReadOnly;
  }

  async #beforeStatement(open: LibraryTransaction, statement: Statement, sql: string, values: unknown): Promise<void> {
    if (statement.kind === "write" && this.#isReadOnly) {
      throw errors.badOptions(`cannot write to ${this.#resource} in a read-only transaction`, "remove that mode");
    }
    open.hasWritten ||= statement.kind !== "read";

    // The savepoint waits for the first statement, because SET TRANSACTION may still choose the branch's level.
    if (!open.hasSavepoint) {
      this.#transaction.calls.requireUsable(this.#branch);
      await this.#branch.execute(SET_SAVEPOINT);
      open.hasSavepoint = true;
    }

    if (["set", "lock", "other"].includes(statement.kind) && this.#branch.database.dialect === "postgres") {
      await this.#saveSettings(open, localSettings(sql, values));
    }
  }

  async #saveSettings(open: LibraryTransaction, names: string[]): Promise<void> {
    for (const name of names) {
      if (!open.previousSettings.has(name)) {
        const { rows } = await this.#branch.execute(
          `select pg_catalog.current_setting(${postgresLiteral(name)}, true)`,
        );
        open.previousSettings.set(name, rows[0]?.[0] ?? null);
      }
    }
  }

  async #end(kind: "commit" | "rollback"): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    this.#isReadOnly = false;
    if (!open) {
      return;
    }

    try {
      if (kind === "rollback") {
        this.#requireNoEffects(open.effects);
        this.#transaction.calls.revertAfter(open.earlierCalls);
      }
      if (open.hasSavepoint && this.#transaction.isActive) {
        const before = kind === "commit" ? restoreSettings(open) : [RETURN_TO_SAVEPOINT];
        await this.#branch.execute(...before, RELEASE_SAVEPOINT);
      }
    } catch (cause) {
      const reason = `the ${kind} of a library's transaction on ${this.#resource} has failed: ${describe(cause)}`;
      this.#transaction.preventCommit(reason, "let a failed statement roll back the library's transaction");
      if (kind === "commit") {
        throw cause;
      }
    } finally {
      this.#savepoints.splice(open.earlierSavepoints);
      this.#transaction.openSessions.delete(this.#branch);
      open.end();
    }
  }

  /**
   * Prevents the commit if a rollback follows any effects. They may be this session's, and must then be dropped, or a
   * concurrent caller's, and must then stay. The SDK cannot tell which.
   */
  #requireNoEffects(count: number): void {
    if (count > 0) {
      this.#transaction.preventCommit(
        `a library's transaction on ${this.#resource} has rolled back after a message, a saga, an action, a fence, a callback, or a function call beside it`,
        "let its failure end the transaction, or do those after the library's transaction",
      );
    }
  }

  /** Calls the function in the same microtask in which it has found no open session, so that none can intervene. */
  async #whenNoSessionIsOpen<T>(action: () => T | Promise<T>): Promise<T> {
    for (let open; (open = this.#transaction.openSessions.get(this.#branch));) {
      if (!(await settlesWithin(LOCK_TIMEOUT_MS, open.ended))) {
        throw errors.secondSession(this.#resource);
      }
    }
    return action();
  }
}

/** Prevents the commit, and returns the error for a feature of the driver that a transaction lacks. */
export function unsupported(transaction: BaseTransaction, resource: string, feature: string, remedy: string): VowError {
  return transaction.fail(errors.badOptions(`cannot use ${feature} on ${resource} in a transaction`, remedy));
}

function restoreSettings({ previousSettings }: LibraryTransaction): string[] {
  return [...previousSettings].reverse().map(([name, value]) => {
    return `select pg_catalog.set_config(${postgresLiteral(name)}, ${value === null ? "null" : postgresLiteral(value)}, true)`;
  });
}
