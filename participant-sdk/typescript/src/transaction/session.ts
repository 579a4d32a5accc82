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
// and a rollback after it prevents Vow's commit.
import { errors } from "../catalog.js";
import { storage } from "../context.js";
import { type Branch, type Connection, type Database, LOCK_TIMEOUT_MS } from "../database/branch.js";
import { localSettings } from "../database/settings.js";
import { classify, type Modes, type Statement } from "../database/statements.js";
import { postgresLiteral } from "../database/tables.js";
import { describe, VowError } from "../errors.js";
import { ignore, Queue, settlesWithin } from "../time.js";
import { type BaseTransaction, contextTransaction, type OpenSession } from "./transaction.js";

const SET_SAVEPOINT = "savepoint vow_app";
const RELEASE_SAVEPOINT = "release savepoint vow_app";
const RETURN_TO_SAVEPOINT = "rollback to savepoint vow_app";

/** The state of a session between its BEGIN and its COMMIT or ROLLBACK. */
class LibraryTransaction implements OpenSession {
  effects = 0;
  hasSavepoint = false;
  hasWritten = false;

  /** The value of `effects` at each of the library's own savepoints. */
  readonly effectsAtSavepoint = new Map<string, number>();
  /** The values before SET LOCAL. Releasing a savepoint would keep the new ones. */
  readonly previousSettings = new Map<string, string | null>();

  end: () => void = ignore;
  readonly ended = new Promise<void>((resolve) => (this.end = resolve));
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

  constructor(transaction: BaseTransaction, database: Database) {
    this.#transaction = transaction;
    this.#resource = database.name;
    this.#branch = transaction.guard(database.name, () => transaction.branchOn(database));
  }

  /** Runs a statement with `execute`, or emulates it and returns undefined. */
  async run<T>(sql: string, values: unknown, execute: (connection: Connection) => Promise<T>): Promise<T | undefined> {
    const other = contextTransaction();
    if (other?.isActive && other !== this.#transaction) {
      throw other.fail(errors.earlierSession(this.#resource));
    }

    if (!other && storage.getStore()) {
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
      const nesting = (other === this.#transaction && storage.getStore()?.nesting) || [];
      return this.#queue.run(async () => {
        await this.#awaitLockHolders(statement, nesting);
        return this.#dispatch(statement, sql, values, execute);
      });
    });
  }

  /** Prevents the commit, and returns the error for a feature of the driver that a session lacks. */
  unsupported(feature: string, remedy: string): VowError {
    return this.#transaction.fail(
      errors.badOptions(`cannot use ${feature} on ${this.#resource} in a transaction`, remedy),
    );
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

  async #dispatch<T>(
    statement: Statement,
    sql: string,
    values: unknown,
    execute: (connection: Connection) => Promise<T>,
  ) {
    switch (statement.kind) {
      case "begin":
        await this.#begin(statement);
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
      return this.#whenNoSessionIsOpen(() => this.#branch.run(sql, execute));
    }
    return this.#branch.run(sql, execute);
  }

  async #begin(modes: Modes): Promise<void> {
    if (this.#open) {
      throw errors.badOptions(`a second BEGIN on one connection to ${this.#resource}`, "use a savepoint instead");
    }

    this.#hasEverBegun = true;
    this.#setModes(modes);
    await this.#whenNoSessionIsOpen(() => {
      this.#open = new LibraryTransaction();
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
      await this.#branch.execute(SET_SAVEPOINT);
      open.hasSavepoint = true;
    }

    if (statement.kind === "savepoint") {
      open.effectsAtSavepoint.set(statement.name, open.effects);
    } else if (statement.kind === "rollback_to") {
      this.#requireNoEffects(open.effects - (open.effectsAtSavepoint.get(statement.name) ?? 0));
    } else if (["set", "lock", "other"].includes(statement.kind) && this.#branch.database.dialect === "postgres") {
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
        `a library's transaction on ${this.#resource} has rolled back after a message, a saga, a callback, or a function call beside it`,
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

function restoreSettings({ previousSettings }: LibraryTransaction): string[] {
  return [...previousSettings].reverse().map(([name, value]) => {
    return `select pg_catalog.set_config(${postgresLiteral(name)}, ${value === null ? "null" : postgresLiteral(value)}, true)`;
  });
}
