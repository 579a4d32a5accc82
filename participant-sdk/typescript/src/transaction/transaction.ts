import { AsyncResource } from "node:async_hooks";
import { setImmediate as nextIteration } from "node:timers/promises";

import { errors } from "../catalog.js";
import { client, warn } from "../client.js";
import { storage, within } from "../context.js";
import type { Branch, Database, Owner } from "../database/branch.js";
import { isStricter, type Isolation } from "../database/statements.js";
import { VowError } from "../errors.js";
import type { Deadline } from "../time.js";
import { traced } from "../tracing.js";
import { CALL_TIMEOUT_MS } from "../wire/coordinator.js";
import { formatLabels, isRegistered, type Labels, type Preparation } from "../wire/names.js";
import type { Response } from "../wire/response.js";
import { Request } from "../wire/transport.js";
import type { CallOptions, CallResult, Transaction } from "./api.js";
import { Calls } from "./calls.js";

/** The time for which a caller or a callback waits until it can read the committed writes. */
export const WAIT_FINISHED_MS = 5000;

/*
 *   active --the work returns--> ending --complete()--> finished
 *      \--------the work or complete() throws--------> finished, and then abandon()
 *
 * Only an active transaction takes work. Work that arrives while it is ending still prevents the commit, if it can.
 */
type State = "active" | "ending" | "finished";

/** A library's own transaction, which has begun and not yet ended. */
export interface OpenSession {
  readonly ended: Promise<void>;
  /** The number of effects since its begin that a return to its savepoint would not revert, or would hide. */
  effects: number;
}

/** The common part of an initiator's attempt, a served request and a saga step. */
export abstract class BaseTransaction implements Transaction, Owner {
  abstract readonly kind: "initiator" | "service" | "step";
  readonly client = client();
  readonly calls = new Calls(this);
  /** Each branch has at most one, because they share its savepoint. */
  readonly openSessions = new Map<Branch, OpenSession>();
  /** The ends of the running nested functions that have locked rows. */
  readonly lockHolders = new Set<Promise<void>>();
  /** True if another attempt would find its input consumed. */
  hasReadRequestBody = false;
  /** The xid, once it is known. */
  knownXid: string | undefined;

  protected labels: Labels = {};
  protected readonly callbacks: (() => Promise<unknown>)[] = [];

  #state: State = "active";
  #failure: VowError | undefined;
  #obstacle: VowError | undefined;
  #isolation: Isolation | undefined;
  #timeout: AbortController | undefined;
  readonly #branches = new Map<string, Branch>();
  readonly #running: string[] = [];

  constructor(
    readonly name: string,
    readonly path: string,
    readonly deadline: Deadline,
  ) {}

  get isActive(): boolean {
    return this.#state === "active";
  }

  get isRegistered(): boolean {
    return this.knownXid !== undefined && isRegistered(this.knownXid);
  }

  /** The first error of the SDK. It no longer changes once the transaction has finished. */
  get failure(): VowError | undefined {
    return this.#failure;
  }

  get signal(): AbortSignal {
    this.#timeout ??= new AbortController();
    if (this.deadline.hasPassed) {
      this.#timeout.abort(this.#expiry());
    }
    return this.#timeout.signal;
  }

  xid(): Promise<string> {
    return this.track("the xid", () => this.requireXid());
  }

  label(labels: Labels): void {
    const all = { ...this.labels, ...labels };
    this.guard("a label", () => formatLabels(all));
    this.labels = all;
  }

  call<R extends CallResult>(options: CallOptions, send: (headers: Record<string, string>) => Promise<R>): Promise<R> {
    return this.track(`the call to ${options.target}`, () => this.calls.send(options, send));
  }

  /** The callback keeps the other asynchronous contexts of its registration, such as the application's tenant. */
  afterCommit(callback: () => unknown): void {
    this.guard("afterCommit()", () => this.addEffect());
    this.callbacks.push(AsyncResource.bind(() => within(undefined, callback)));
  }

  /** Prevents the commit, and makes this error the result unless there is an earlier one. Returns the error. */
  fail(error: VowError): VowError {
    error.xid ??= this.knownXid;
    if (this.#state !== "finished") {
      this.#failure ??= error;
    }
    return error;
  }

  /** Prevents the commit. Unlike a failure, this is reported only if the application goes on to commit. */
  preventCommit(reason: string, remedy: string): void {
    this.#obstacle ??= errors.commitPrevented(this.name, reason, remedy);
  }

  /** Runs a part of the SDK in the active transaction. Its errors prevent the commit, even if they are caught. */
  guard<T>(subject: string, action: () => T): T {
    try {
      if (!this.isActive) {
        throw errors.transactionFinished(subject);
      }
      return action();
    } catch (error) {
      throw error instanceof VowError ? this.fail(error) : error;
    }
  }

  /** Like guard(), for work that must finish before the transaction does. */
  async track<T>(subject: string, work: () => Promise<T>): Promise<T> {
    this.#running.push(subject);
    try {
      return await this.guard(subject, work);
    } catch (error) {
      throw error instanceof VowError ? this.fail(error) : error;
    } finally {
      this.#running.splice(this.#running.indexOf(subject), 1);
    }
  }

  /** Notes a message, a saga or a callback. Each may or may not belong to a library's transaction that is open. */
  addEffect(): void {
    for (const session of this.openSessions.values()) {
      session.effects++;
    }
  }

  /** Returns the branch on the database, which takes a connection at its first statement. */
  branchOn(database: Database): Branch {
    let branch = this.#branches.get(database.name);
    if (!branch) {
      branch = database.newBranch(this);
      branch.requireIsolation(this.#isolation);
      this.#branches.set(database.name, branch);
    }

    if (branch.database !== database) {
      throw errors.badOptions(
        `two pools are enlisted as '${database.name}'`,
        "give each database one pool and one name",
      );
    }
    return branch;
  }

  requireIsolation(level: Isolation | undefined): void {
    this.#branches.forEach((branch) => branch.requireIsolation(level));
    if (level && isStricter(level, this.#isolation ?? "read uncommitted")) {
      this.#isolation = level;
    }
  }

  /** Adds a saga to the commit, and returns the ID that it will have. */
  async addSaga(_saga: object): Promise<string> {
    throw errors.badOptions(
      "a called service or a saga step cannot start a saga",
      "start it in the initiator, or publish a message that starts it",
    );
  }

  onAborted(branch: Branch, error: VowError): void {
    if (!this.openSessions.has(branch)) {
      this.fail(error);
    }
  }

  onTransientError(error: unknown, _isLockTimeout: boolean): void {
    this.fail(errors.transient(this.name, error));
  }

  /** Returns the xid, and rules out a commit in one phase. */
  abstract requireXid(): Promise<string>;
  abstract xidForBegin(): Promise<string | undefined>;

  /** Prepares or commits the work. */
  protected abstract complete(): Promise<void>;
  /** Rolls back the work, or reports the failure to the other parties. It never fails. */
  protected abstract abandon(): Promise<void>;

  /** The branches that have had a statement. */
  protected get branches(): Branch[] {
    return [...this.#branches.values()].filter((branch) => branch.isUsed);
  }

  /** The own branches and those of all responses, each once. */
  protected get preparations(): Preparation[] {
    return [...this.branches.map((branch) => branch.preparation), ...this.calls.preparations];
  }

  /** Runs the work in this transaction, and completes it. If either throws, it abandons the transaction and rethrows. */
  protected async execute<T>(work: () => T | PromiseLike<T>): Promise<T> {
    const timer = setTimeout(() => this.#expire(), this.deadline.remainingMs);
    try {
      const result = await within({ transaction: this }, work);
      await this.endWork();
      await within(undefined, () => this.#complete());
      this.#state = "finished";
      return result;
    } catch (error) {
      this.#state = "finished";
      await within(undefined, () => this.abandon());
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Rejects further work. Throws unless all work has finished, and nothing prevents the commit. */
  protected async endWork(): Promise<void> {
    await nextIteration(); // Work that was not awaited may need several microtasks to reach the pool.
    this.#state = "ending";

    const [running] = this.#running;
    const [branchWithOpenSession] = this.openSessions.keys();
    if (running) {
      this.fail(errors.notAwaited(this.name, running));
    } else if (branchWithOpenSession) {
      this.fail(errors.uncommittedWrites(branchWithOpenSession.database.name));
    } else if (this.#obstacle) {
      this.fail(this.#obstacle);
    }

    if (this.#failure) {
      throw this.#failure;
    }
  }

  /** Forgets the callbacks and the obstacle to the commit, because the work is about to be reverted. */
  protected forgetWork(): void {
    this.callbacks.length = 0;
    this.#obstacle = undefined;
  }

  /** Prepares all branches concurrently. */
  protected async prepareBranches(): Promise<void> {
    const xid = await this.requireXid();

    // A branch that was prepared during an outage could probably not vote, and would keep its locks.
    if (this.client.coordinator.isFailing && this.branches.length > 0) {
      await this.sendFirst(Request.about(xid, "outcome"));
    }

    const prepare = (branch: Branch) =>
      this.span("vow.prepare", "prepared", () => branch.prepare(xid), { "vow.resource": branch.database.name });
    await Promise.all(this.branches.map(prepare));

    // Work may have arrived during the prepare. This is the last moment at which it can prevent the commit.
    if (this.#failure) {
      throw this.#failure;
    }
  }

  /** Sends the votes one by one. Returns the first response that does not accept its vote. */
  protected async vote(): Promise<Response | undefined> {
    for (const branch of this.branches) {
      const request = Request.about(this.knownXid!, "votes", branch.takeVote());
      const response = await this.client.coordinator.send(request, this.deadline.plus(CALL_TIMEOUT_MS));
      if (response.verdict === "rolled_back") {
        branch.onRolledBack();
      }
      if (response.verdict !== "accepted") {
        return response;
      }
    }
    return undefined;
  }

  /** Rolls back each branch that the coordinator cannot commit, and leaves the others to the agent. */
  protected async rollBackBranches(): Promise<void> {
    await Promise.all([...this.#branches.values()].map((branch) => branch.rollBack()));
  }

  /** Sends a request that begins new work. Throws if the coordinator is unavailable. */
  protected async sendFirst(request: Request): Promise<Response> {
    const response = await this.client.coordinator.sendFirst(request);
    if (response.verdict === "no_response") {
      throw errors.noCoordinator(this.name, response.describe());
    }
    return response;
  }

  protected async runCallbacks(): Promise<void> {
    for (const callback of this.callbacks) {
      await callback().catch((error: unknown) =>
        warn(`a callback of '${this.name}' has failed after the commit`, error),
      );
    }
  }

  protected span<T>(name: string, outcome: string, work: () => Promise<T>, attributes = {}): Promise<T> {
    const describe = () => ({ "vow.name": this.name, "vow.xid": this.knownXid, "vow.outcome": outcome, ...attributes });
    return traced(name, describe, work);
  }

  async #complete(): Promise<void> {
    try {
      await this.complete();
    } catch (error) {
      // An unknown outcome must replace the report of a timer that has fired meanwhile.
      if (error instanceof VowError) {
        this.#failure = this.fail(error);
      }
      throw error;
    }
  }

  #expiry(): VowError {
    const running = this.#running.at(-1);
    return errors.transactionExpired(this.name, running ? `, and was waiting for ${running}` : "");
  }

  /** Ends the unprepared branches and the calls, so that stuck work holds no locks. */
  #expire(): void {
    const error = this.fail(this.#expiry());
    this.#branches.forEach((branch) => branch.abort(error));
    this.#timeout?.abort(error);
  }
}

/** Returns the transaction of this context, even if it has finished. */
export function contextTransaction(): BaseTransaction | undefined {
  return storage.getStore()?.transaction as BaseTransaction | undefined;
}
