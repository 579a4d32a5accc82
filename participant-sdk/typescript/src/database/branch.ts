// One database's part of a transaction, on a connection that is borrowed from the application's pool.
//
// A branch begins a transaction on that connection and prepares it. Its vote then reports the prepare to the coordinator,
// which decides for all databases, and an agent commits or rolls back the prepared transaction. Two things can go wrong.
//
// First, the process sends the vote, receives no response, and rolls the branch back. The coordinator may have counted
// that vote and committed the other databases, so half of the transaction is lost. The rule: once takeVote() has been
// called, only the coordinator's verdict rolled_back permits a rollback here.
//
// Second, a statement outlasts the deadline, and the connection returns to the pool with its transaction open or, on
// MySQL, with autocommit off. The pool's next user inserts a row and sees a success, but nothing ever commits it. The
// rule: the connection is released only after the server has acknowledged the end of the transaction and the restore of
// the settings. After any other result its socket is closed, which also rolls back work that is not prepared.
import { errors } from "../catalog.js";
import type { Client } from "../client.js";
import { outside } from "../context.js";
import { VowError } from "../errors.js";
import { type Deadline, ignore, Queue, settlesWithin } from "../time.js";
import { checkDatabase, type Identity } from "../wire/check.js";
import { clusterOf, deadlineOf, newPreparation, type Preparation, preparedName, SHARED_PATH } from "../wire/names.js";
import type { Response } from "../wire/response.js";
import { isStricter, type Isolation, wordsOf } from "./statements.js";
import type { Dialect } from "./tokens.js";

export const LOCK_TIMEOUT_MS = 2000;
/** The xid of the rows in vow_branch that belong to no transaction. */
export const NO_XID = "0".repeat(40);

const SET_CALL_SAVEPOINT = "savepoint vow_call";
const RETURN_TO_CALL_SAVEPOINT = "rollback to savepoint vow_call";
const RELEASE_CALL_SAVEPOINT = "release savepoint vow_call";

/** The errors of a check that has found a copy, or a demoted primary. */
const WRONG_DATABASE_CODES = [errors.databaseRejected.code, errors.transient.code];

/** The result of one of the SDK's own statements. */
export interface Result {
  rows: (string | null)[][];
  affectedRows: number;
}

/** A connection of the application's pool, as the integration with a driver provides it. */
export interface Connection {
  /** The driver's object, which runs the application's statements. */
  readonly native: object;
  /** Whether the driver has reported the loss of this connection. */
  readonly isLost: boolean;

  /** Runs the SDK's statements, and returns the result of the last. */
  execute(...statements: string[]): Promise<Result>;
  /** Waits for the driver's result. After the pool's response timeout, the connection is lost, which fails that result. */
  awaitResponse<T>(result: Promise<T>): Promise<T>;
  /** Requests the server to end the running statement. */
  cancel(): void;
  /** Returns the connection to its pool. */
  release(): void;
  /** Closes the socket. */
  destroy(): void;
}

/** An enlisted pool. */
export interface Database {
  readonly name: string;
  readonly dialect: Dialect;
  /** The schema of Vow's tables with a dot, or nothing. */
  readonly prefix: string;

  connect(): Promise<Connection>;
  newBranch(owner: Owner): Branch;
  /** Gives a TCC callback or a saga step a library's context of its own, apart from that of its caller. */
  aroundCallback?<T>(work: () => Promise<T>): Promise<T>;
}

/** The transaction of a branch. */
export interface Owner {
  /** The path that names the branch. */
  readonly branchPath: string;
  readonly deadline: Deadline;
  readonly client: Client;
  readonly knownXid: string | undefined;
  /** True if the coordinator will rely on the branch's local commit, which so needs a checked database. */
  readonly hasBarrierRow: boolean;
  /** True for the local transaction of a TCC try. */
  readonly isTry: boolean;

  /** Returns the xid for a database that needs it at the begin. A saga step has none. */
  xidForBegin(): Promise<string | undefined>;
  /** Learns that the branch is about to run its first statement that is not a read. */
  onFirstWrite(branch: Branch): void;
  /** Receives a transient error of one of the application's statements. */
  onTransientError(branch: Branch, error: unknown, isLockTimeout: boolean): void;
  /** Learns that the server rejects all statements, until a return to a savepoint. */
  onAborted(branch: Branch, error: VowError): void;
}

/** A branch whose work is durable, and awaits the outcome: a prepared transaction, or a try of TCC. */
export interface Voter {
  readonly preparation: Preparation;
  /** Whether the coordinator may count this branch's vote. */
  readonly hasVoted: boolean;

  /** Returns the vote. From now on, only the verdict rolled_back permits a rollback. */
  takeVote(): object;
  /** Records that the coordinator will never commit this branch. */
  onRolledBack(response: Response): void;
}

/** Returns the vote of a branch that another process may finish. */
export function preparedVote(preparation: Preparation, resource: string, tableId: number): object {
  return { ...preparation, resource, vote_kind: "prepared", is_stateless: true, table_id: tableId };
}

/** The facts that hold for the life of a connection. */
export interface Facts {
  /** It is 0 before the check. */
  tableId: number;
  setting: string | undefined;
  role?: string;
  isSuperuser?: boolean;
  /** The place of the markers for the cluster that has accepted the connection. */
  markers?: Markers & { cluster: number };
}

/** The schema of Vow's tables with a dot, and the first column of the resource's markers. */
export interface Markers {
  prefix: string;
  scope: string;
}

/** For each database, the driver's connections that the cluster has accepted. */
const accepted = new WeakMap<Database, WeakMap<object, Facts>>();

/*
 *   unused --run()--> active --prepare()--> prepared --takeVote()--> voted
 *                       |                    |     \--onRolledBack()--/
 *     commit(), rollBack(), abort()      rollBack()
 *                       \---> finished <-----/
 *
 * Only an active branch has a connection. Only an agent finishes a branch that has voted.
 */
type State = "unused" | "active" | "prepared" | "voted" | "finished";

/** A transaction's work in one database. Its statements run one at a time, on one connection. */
export abstract class Branch implements Voter {
  readonly preparation: Preparation;
  /** True if the branch has published a message before its transaction had an xid. */
  hasMessagesWithoutXid = false;
  /** The endings after which the connection may have state that the pool's next user must not inherit. */
  closesAfter: "nothing" | "rollback" | "anything" = "nothing";

  protected xid: string | undefined;
  protected isolation: Isolation | undefined;
  protected facts: Facts = { tableId: 0, setting: undefined };

  #state: State = "unused";
  #isUsed = false;
  #isContinued = false;
  /** The words of the application's statements, as long as all of those have looked like reads. */
  #wordsOfReads: Set<string> | undefined = new Set();
  #connection: Connection | undefined;
  readonly #queue = new Queue();

  /** The reason why the branch has finished before its transaction. */
  #failure: VowError | undefined;
  /** The reason why the branch has begun on a connection that is not accepted. */
  #checkFailure: VowError | undefined;
  /** Ends the current wait for the pool or the server. */
  #interrupt: (error: Error) => void = ignore;
  #isRunningStatement = false;

  constructor(
    readonly database: Database,
    protected owner: Owner,
  ) {
    this.preparation = newPreparation(owner.branchPath, database.name);
  }

  /** Whether any statement has been submitted. */
  get isUsed(): boolean {
    return this.#isUsed;
  }

  /** Whether the branch has the work of an earlier request. */
  get isContinued(): boolean {
    return this.#isContinued;
  }

  /** Whether the SDK has seen anything but reads. */
  get mayHaveWritten(): boolean {
    return this.#wordsOfReads === undefined;
  }

  get hasVoted(): boolean {
    return this.#state === "voted";
  }

  /** Returns the table ID of a branch that has begun. Throws if no agent has created Vow's tables. */
  requireRegistered(): number {
    if (this.facts.tableId === 0) {
      throw this.notRegistered();
    }
    return this.facts.tableId;
  }

  /** Makes the branch begin at this level, or at least verifies that it has. */
  requireIsolation(level: Isolation | undefined): void {
    if (level === undefined) {
      return;
    }

    const current = this.isolation ?? "read committed";
    if (this.#isUsed && isStricter(level, current)) {
      throw errors.isolationTooLate(
        level.toUpperCase(),
        this.database.name,
        this.isolation?.toUpperCase() ?? "its default",
      );
    }
    if (!this.#isUsed && !isStricter(current, level)) {
      this.isolation = level;
    }
  }

  /** Notes the text of a statement that looks like a read. */
  noteRead(sql: string): void {
    const words = this.#wordsOfReads;
    if (words) {
      wordsOf(sql).forEach((word) => words.add(word));
    }
  }

  noteWrite(): void {
    if (this.#wordsOfReads) {
      this.#wordsOfReads = undefined;
      this.owner.onFirstWrite(this);
    }
  }

  /** Returns true only if a rollback would lose no write, lock, notification or snapshot. It queries the server. */
  async hasOnlyRead(): Promise<boolean> {
    const words = this.#wordsOfReads;
    if (!words || isStricter(this.isolation ?? "read committed", "read committed")) {
      return false;
    }

    const { rows } = await this.#executeOwn(this.hiddenEffectsQuery());
    return !rows.some(([name]) => wordsOf(name ?? "").every((word) => words.has(word)));
  }

  /** Passes a shared branch on to a further request, whose work follows a savepoint. */
  async continueFor(owner: Owner): Promise<void> {
    this.owner = owner;
    this.#isContinued = true;
    this.noteWrite();
    await this.#executeOwn(SET_CALL_SAVEPOINT);
  }

  /** Ends a request's work in a shared branch. Throws for a mistake that would otherwise fail only the later prepare. */
  async keepCall(): Promise<void> {
    await this.#executeOwn(...this.checkStatements(), RELEASE_CALL_SAVEPOINT);
    this.requirePreparable();
    this.requireRegistered();
  }

  /** Reverts a request's work in a shared branch, and keeps that of the earlier ones. */
  async revertCall(): Promise<void> {
    await this.#executeOwn(RETURN_TO_CALL_SAVEPOINT, RELEASE_CALL_SAVEPOINT);
  }

  /** Runs a statement of the application. The first one begins the branch. Throws the driver's error. */
  run<T>(sql: string, statement: (connection: Connection) => Promise<T>): Promise<T> {
    this.#isUsed = true;
    return this.#queue.run(async () => {
      const connection = this.#connection ?? (await this.#begin());
      try {
        this.#isRunningStatement = true;
        return await this.#await(() => connection.awaitResponse(statement(connection)));
      } catch (error) {
        // A demoted server still responds, so the pool would never replace its connections.
        if (this.isReadOnly(error)) {
          this.closesAfter = "anything";
        }
        this.onError(error, sql, connection.isLost);
        throw this.#failure ?? error;
      } finally {
        this.#isRunningStatement = false;
      }
    });
  }

  /** Runs statements of the SDK in the branch, as if they were the application's. */
  execute(...statements: string[]): Promise<Result> {
    return this.run("", (connection) => connection.execute(...statements));
  }

  /**
   * Writes the marker, prepares the branch, and releases the connection. After a failure, the branch must not vote.
   *
   * The marker is a row that commits together with the work. If the agent finds no prepared transaction, that row shows
   * whether the work has committed or is lost.
   */
  prepare(xid: string): Promise<void> {
    this.xid = xid;
    return this.#queue.run(async () => {
      this.#require("active", "prepare");
      if (this.#checkFailure) {
        await this.#runOwn((connection) => this.#checkInBranch(connection));
      }
      this.requirePreparable();
      this.requireRegistered();
      await this.#end(this.prepareStatements(), (error) => this.prepareError(error));
      this.#state = "prepared";
    });
  }

  /** Commits without the coordinator, and releases the connection. */
  commit(): Promise<void> {
    return this.#queue.run(async () => {
      this.#require("active", "commit");
      await this.#end(this.commitStatements(), (error) =>
        this.isInDoubt(error) ? errors.localCommitUnknown(this.database.name, error) : this.prepareError(error),
      );
    });
  }

  takeVote(): object {
    this.#state = "voted";
    return preparedVote(this.preparation, this.database.name, this.facts.tableId);
  }

  onRolledBack(response: Response): void {
    if (this.#state === "voted") {
      this.#state = "prepared";
    }

    // The resource may have moved to another database.
    if (response.body.reason === "resource_unserved") {
      accepted.delete(this.database);
    }
  }

  /** Rolls back the branch, after the statements that are still running, unless it has voted. It never fails. */
  rollBack(): Promise<void> {
    // A branch that still waits for the pool has nothing to roll back.
    if (this.#state === "unused") {
      this.abort(errors.transactionFinished(this.database.name));
    }

    return this.#queue.run(async () => {
      if (this.#state === "active") {
        await this.#await(() => this.sendRollback(this.#connection!)).then(
          () => (this.closesAfter === "nothing" ? this.#release() : this.#discard()),
          () => this.#discard(),
        );
      } else if (this.#state === "prepared") {
        this.#state = "finished";
        await executeAside(this.database, this.rollbackPreparedStatement());
      }
    });
  }

  /** Closes the socket of an unprepared branch, which rolls back its work. All further statements fail with the error. */
  abort(error: VowError): void {
    if (this.#state !== "unused" && this.#state !== "active") {
      return;
    }

    // The server would not notice the closed socket, and would keep the locks until the statement has ended.
    if (this.#isRunningStatement) {
      this.#connection?.cancel();
    }
    this.#failure = error;
    this.#discard();
    this.#interrupt(new Error(error.detail));
  }

  /** Queries the server's setting and the role that the prepare depends on. It leaves no transaction open. */
  protected abstract readFacts(connection: Connection): Promise<Facts>;
  /** Queries the table ID and the position. It fails instead of waiting for a locked table. */
  protected abstract readIdentity(connection: Connection, cluster: number): Promise<Identity>;
  /** Queries the agent's row for the resource. Returns undefined if it is missing or unreadable. */
  protected abstract readMarkers(connection: Connection, cluster: number): Promise<Markers | undefined>;
  protected abstract beginStatements(): string[];
  protected abstract prepareStatements(): string[];
  /** Returns the statements that check the deferred constraints, and leave them deferred. */
  protected abstract checkStatements(): string[];
  /** Returns the query for the names through which a read can have an effect. The empty one shows that it has had one. */
  protected abstract hiddenEffectsQuery(): string;
  protected abstract commitStatements(): string[];
  protected abstract sendRollback(connection: Connection): Promise<unknown>;
  protected abstract rollbackPreparedStatement(): string;
  /** Returns the statement that reverts the begin's changes to the connection, if there are any. */
  protected abstract restoreStatement(): string | undefined;

  /** Examines the failure of one of the application's statements. */
  protected abstract onError(error: unknown, sql: string, isLost: boolean): void;
  /** Returns whether the server has rejected a write because it is read-only. */
  protected abstract isReadOnly(error: unknown): boolean;
  protected abstract beginError(error: unknown): VowError;
  protected abstract prepareError(error: unknown): VowError;
  /** Returns whether a prepare or a commit with this error may have taken effect. */
  protected abstract isInDoubt(error: unknown): boolean;

  /** Throws if the server cannot pass a prepared branch to an agent. */
  protected requirePreparable(): void {}

  protected get preparedName(): string {
    return this.xid === undefined ? this.database.name : preparedName(this.xid, this.preparation);
  }

  /** `select` is that keyword, with anything that limits the wait for a lock. `isWritable` is a condition. */
  protected async queryIdentity(
    connection: Connection,
    select: string,
    isWritable: string,
    cluster: number,
  ): Promise<Identity> {
    const { name, prefix } = this.database;
    const from = `from ${prefix}vow_branch where xid = '${NO_XID}'`;
    const tableId = `select nonce ${from} and branch = 'id'`;
    const position = `select deadline ${from} and kind = 'position' and action = '${name}' and nonce = ${cluster}`;

    const { rows } = await connection.execute(
      `${select} coalesce((${tableId}), 0), coalesce((${position}), 0), case when ${isWritable} then 1 else 0 end limit 1`,
    );
    const row = rows[0]!;
    return { tableId: Number(row[0]), position: Number(row[1]), isWritable: row[2] === "1" };
  }

  /** Returns the end of a query for the agent's row of the resource. */
  protected fromRegistration(prefix: string, cluster: number): string {
    return `from ${prefix}vow_resource where name = '${this.database.name}' and cluster_id = ${cluster} limit 1`;
  }

  /** Returns the insert of the marker. It fails where no agent has registered the resource. */
  protected insertMarker(nonce: string): string {
    const xid = this.xid!;
    const cluster = clusterOf(xid);

    // The subquery costs the server almost as much as the insert.
    const known = this.facts.markers?.cluster === cluster ? this.facts.markers : undefined;
    const prefix = known?.prefix ?? this.database.prefix;
    const scope = known?.scope ?? `(select scope ${this.fromRegistration(prefix, cluster)})`;

    const key = `${scope}, ${deadlineOf(xid)}, '${xid}', '${this.preparation.branch}'`;
    return `insert into ${prefix}vow_xa values (${key}, ${nonce}, 0)`;
  }

  protected notRegistered(): VowError {
    return errors.resourceNotRegistered(this.preparedName, this.database.name, this.xid ? clusterOf(this.xid) : "");
  }

  #executeOwn(...statements: string[]): Promise<Result> {
    return this.#queue.run(async () => {
      this.#require("active", "continue");
      return this.#runOwn((connection) => connection.execute(...statements));
    });
  }

  /** Runs statements of the SDK in the active branch. Their failure is reported like that of the prepare. */
  async #runOwn<T>(action: (connection: Connection) => Promise<T>): Promise<T> {
    try {
      return await this.#await(() => action(this.#connection!));
    } catch (error) {
      if (error instanceof VowError) {
        this.#failure ??= error;
      }
      this.#failure ??= this.isInDoubt(error) ? errors.transient(this.database.name, error) : this.prepareError(error);
      this.#discard();
      throw this.#failure;
    }
  }

  async #begin(): Promise<Connection> {
    this.#require("unused", "begin");
    try {
      // The request precedes the wait for the pool, so that an outage of the coordinator occupies no connection.
      if (this.database.dialect === "mysql") {
        this.xid = await this.owner.xidForBegin();
      }

      const isShared = this.owner.branchPath === SHARED_PATH;
      const connecting = this.#await(() => this.#connect());

      // A shared branch keeps its connection until the commit, so two transactions can wait for each other's pools.
      // Likewise, the callers of tries may hold all connections of one pool.
      if ((isShared || this.owner.isTry) && !(await settlesWithin(LOCK_TIMEOUT_MS, connecting))) {
        const cause = `the pool has had no free connection for ${LOCK_TIMEOUT_MS} ms; a shared branch keeps one until its commit, and a try needs one of its own`;
        throw errors.transient(this.database.name, cause);
      }

      const connection = await connecting;
      await this.#await(() => this.#loadFacts(connection));
      await this.#await(() => connection.execute(...this.beginStatements(), ...(isShared ? [SET_CALL_SAVEPOINT] : [])));
      return connection;
    } catch (error) {
      this.#failure ??= error instanceof VowError ? error : this.beginError(error);
      this.#discard();
      throw this.#failure;
    }
  }

  /** Checks the connection, unless the cluster has already accepted it. */
  async #loadFacts(connection: Connection): Promise<void> {
    const known = accepted.get(this.database)?.get(connection.native);
    this.facts = known ?? (await this.readFacts(connection));
    if (known) {
      return;
    }

    // Work without an xid may commit locally, which needs neither the coordinator nor an agent.
    const needsVerdict = this.owner.knownXid !== undefined || this.owner.hasBarrierRow;
    try {
      await this.#checkDatabase(connection, needsVerdict);
    } catch (error) {
      if (needsVerdict || !(error instanceof VowError) || WRONG_DATABASE_CODES.includes(error.code)) {
        throw error;
      }
      this.#checkFailure = error;
    }
  }

  /** Repeats the check of the begin. Only PostgreSQL prepares a branch that has begun without an xid. */
  async #checkInBranch(connection: Connection): Promise<void> {
    // The snapshot of a stricter level has an old position.
    const { rows } = await connection.execute("show transaction_isolation");
    if (rows[0]![0] !== "read committed") {
      throw this.#checkFailure;
    }
    await this.#checkDatabase(connection, true);
  }

  async #checkDatabase(connection: Connection, mayWait: boolean): Promise<void> {
    const { database, facts } = this;
    const { cluster, tableId, isFinal } = await checkDatabase(this.owner.client.coordinator, {
      resource: database.name,
      role: facts.role,
      isSuperuser: facts.isSuperuser,
      mayWait,
      readIdentity: (cluster) => this.readIdentity(connection, cluster),
    });

    facts.tableId = tableId;
    if (isFinal) {
      const markers = await this.readMarkers(connection, cluster);
      facts.markers = markers && { ...markers, cluster };

      const connections = accepted.get(database) ?? new WeakMap();
      connections.set(connection.native, facts);
      accepted.set(database, connections);
    }
  }

  async #connect(): Promise<Connection> {
    const connection = await this.database.connect();
    if (this.#state === "unused") {
      this.#connection = connection;
      this.#state = "active";
    } else {
      connection.release(); // The wait has been interrupted.
    }
    return connection;
  }

  /** Runs the statements that end the database's transaction. */
  async #end(statements: string[], translate: (error: unknown) => VowError): Promise<void> {
    try {
      await this.#await(() => this.#connection!.execute(...statements));
    } catch (error) {
      this.#discard(); // The state of the session is unknown.
      throw translate(error);
    }
    await this.#release();
  }

  async #release(): Promise<void> {
    if (this.closesAfter === "anything") {
      return this.#discard();
    }

    const restore = this.restoreStatement();
    if (restore) {
      await this.#await(() => this.#connection!.execute(restore)).catch(() => this.#discard());
    }

    const connection = this.#connection;
    this.#connection = undefined;
    this.#state = "finished";
    outside(() => connection?.release());
  }

  #discard(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#state = "finished";
    outside(() => connection?.destroy());
  }

  /** Waits for the driver, which may never respond after abort() has closed its socket. */
  #await<T>(action: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#state === "finished") {
        return reject(this.#failure ?? errors.transactionFinished(this.database.name));
      }
      this.#interrupt = reject;
      outside(action).then(resolve, reject);
    });
  }

  #require(state: State, action: string): void {
    if (this.#state !== state) {
      throw this.#failure ?? errors.transactionFinished(this.database.name);
    }
    if (this.owner.deadline.hasPassed) {
      throw errors.deadlinePassed(this.database.name, action);
    }
  }
}

/** Uses any connection of the pool, outside a branch. It waits for at most the lock timeout. */
export async function withConnectionAside<T>(
  database: Database,
  use: (connection: Connection) => Promise<T>,
): Promise<T> {
  const run = async () => {
    const connection = await database.connect();
    const result = use(connection);
    if (await settlesWithin(LOCK_TIMEOUT_MS, result)) {
      connection.release();
    } else {
      connection.destroy();
    }
    return result;
  };

  const result = outside(run);
  if (!(await settlesWithin(LOCK_TIMEOUT_MS, result))) {
    throw new Error(`the pool or the server of ${database.name} has not responded within ${LOCK_TIMEOUT_MS} ms`);
  }
  return result;
}

/** Runs a statement on any connection of the pool, and ignores its result. */
export async function executeAside(database: Database, sql: string): Promise<void> {
  await withConnectionAside(database, (connection) => connection.execute(sql)).catch(ignore);
}
