import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";

import { errors } from "../catalog.js";
import { MAX_TIMEOUT_MS, warn } from "../client.js";
import { outside, singleton } from "../context.js";
import type { Branch, Database } from "../database/branch.js";
import { type Outcome, VowError } from "../errors.js";
import { Deadline, ignore } from "../time.js";
import { CALL_TIMEOUT_MS } from "../wire/coordinator.js";
import {
  BRANCHES_HEADER,
  type Context,
  deadlineOf,
  FAILED_HEADER,
  formatBranches,
  type Preparation,
  RESOURCES_HEADER,
  SHARED_PATH,
} from "../wire/names.js";
import type { Response } from "../wire/response.js";
import { Request } from "../wire/transport.js";
import { type CallMode, type Use, Uses } from "../wire/uses.js";
import type { RawRequest, ServeResult } from "./api.js";
import { isClientError, isSuccess } from "./calls.js";
import type { ExaminedResult } from "./failures.js";
import { ownHolder } from "./holders.js";
import { LateVotes } from "./late.js";
import { handlerResponse, problem } from "./problem.js";
import { resources } from "./resources.js";
import { SharedBranch } from "./shared.js";
import { BaseTransaction, WAIT_FINISHED_MS } from "./transaction.js";

const INITIAL_POLL_MS = 5;
const MAX_POLL_MS = 500;

/** The requests of registered transactions that this process has served, each until its deadline. */
const served = singleton("served", () => ({ deadlines: new Map<string, Deadline>(), sizeAfterSweep: 0 }));

/** Ends a request whose handler has responded with a failure. The status may be a 2xx. */
export class FailureResponse extends Error {
  override name = "FailureResponse";

  constructor(readonly status: number) {
    super(`the handler has failed with the status ${status}`);
  }
}

/** The position of a request in its transaction, and its treatment by the middleware. */
export interface Admission extends Context {
  mode: CallMode;
  /** The resources that the transaction has written. */
  uses: Uses;
  /** True if the request's own branches are shared. */
  shares: boolean;
  /** True if the service may respond before it prepares. */
  mayVoteLate: boolean;
  mayBeUnused: boolean;
  raw: RawRequest | undefined;
}

/** Returns the deadline of a transaction that has begun elsewhere. A forged xid can have any. */
export function deadlineFor(xid: string): Deadline {
  return Deadline.after(Math.min(deadlineOf(xid) - Date.now(), MAX_TIMEOUT_MS));
}

/** The work of one request in its caller's transaction. It ends with the votes or the enlistments of its branches. */
export class ServedRequest extends BaseTransaction {
  readonly kind = "service";
  readonly #xid: string;
  readonly #admission: Admission;

  /** The entries of the table of shared branches that this request is using. */
  readonly #entries = new Map<Branch, SharedBranch>();
  /** The holder for each resource that may get a shared branch. */
  readonly #holders = new Map<string, Promise<string | undefined>>();
  /** The shared branches and their receipts, once they are enlisted. */
  readonly #enlisted: Preparation[] = [];
  /** The uses of the own branches. */
  readonly #uses = new Uses();

  readonly #lateVotes: LateVotes | undefined;
  /** Ends `serve()` before the transaction has ended in this process. */
  #respond: () => void = ignore;
  #hasResponded = false;
  #isRolledBackByLeader = false;

  #isDuplicate = false;
  /** True if the request has failed with a 2xx. */
  #hasHiddenFailure = false;
  /** True if the caller could have continued after the handler's failure, had the SDK not failed to revert its work. */
  #hasFailedToRevert = false;

  constructor(name: string, admission: Admission) {
    super(name, admission.path, deadlineFor(admission.xid), admission.mode, admission.uses);

    this.#xid = this.knownXid = admission.xid;
    this.#admission = admission;

    // Only a server shows that the process outlives its response, and when it shuts down.
    const server = admission.raw?.server;
    if (server && admission.mayVoteLate && !admission.shares) {
      this.#lateVotes = new LateVotes(this.#xid, this.client, server);
    }
  }

  override get branchPath(): string {
    return this.#admission.shares ? SHARED_PATH : this.path;
  }

  /** Runs the handler. Throws its error if it has no response, and the SDK has no error either. */
  async serve(handle: () => Promise<ExaminedResult>): Promise<ServeResult> {
    const responding = new Promise<void>((resolve) => (this.#respond = resolve));
    const running = this.#run(handle);
    try {
      await Promise.race([responding, running]);
    } catch (error) {
      if (!(error instanceof FailureResponse) && !this.failure) {
        throw error;
      }
      return this.#resultOfFailure(error instanceof FailureResponse ? error.status : 500);
    }

    if (this.#hasResponded) {
      this.#lateVotes!.watch(running);
    }
    return this.#listingWork(BRANCHES_HEADER, [...this.#enlisted, ...this.preparations]);
  }

  override onFirstWrite(branch: Branch): void {
    this.#lateVotes?.enlist(branch);
  }

  override async openBranch(database: Database): Promise<Branch> {
    // A resource that a caller has written in its own branch is not worth a wait. The first statement will be rejected.
    const { name } = database;
    if (!this.#admission.shares || this.calls.knownWrite(name) === "w") {
      return this.branchOn(database);
    }

    // The key is read first, so that the request never needs two connections at the same time.
    if (!this.#holders.has(name)) {
      const { raw } = this.#admission;
      this.#holders.set(name, Promise.resolve(raw && ownHolder(raw, this.#xid, database)));
    }
    await this.#holders.get(name);

    const entry = SharedBranch.find(this.#xid, name);
    const take = () => this.guard(name, () => this.#takeShared(database));
    return entry ? entry.whenAvailable(this, take) : take();
  }

  async requireXid(): Promise<string> {
    return this.#xid;
  }

  async xidForBegin(): Promise<string> {
    return this.#xid;
  }

  override onTransientError(branch: Branch, error: unknown, isLockTimeout: boolean): void {
    const mayWaitForEarlierCall = isLockTimeout && this.calls.knownWrite(branch.database.name) && !branch.isContinued;
    this.fail((mayWaitForEarlierCall ? errors.callWaitedForLock : errors.transient)(this.name, error));
  }

  protected async complete(): Promise<void> {
    if (this.voters.length === 0 && this.calls.count === 0 && !this.#admission.mayBeUnused) {
      throw errors.handlerUnused(this.name);
    }

    await Promise.all(this.branches.map((branch) => this.#endIfOnlyRead(branch)));
    if (this.#admission.shares) {
      await Promise.all(this.branches.map((branch) => branch.keepCall()));
      this.#requireAccepted(await this.vote(this.tries));
      return this.#keepShared(this.branches);
    }

    if (this.tries.length === 0 && (await this.#lateVotes?.allowsResponse(this.branches))) {
      await this.#respondFirst();
    }

    await this.prepareBranches();
    const refusal = await this.vote();
    LateVotes.noteVotes(this.branches, !refusal);
    this.#requireAccepted(refusal);
  }

  protected async abandon(): Promise<void> {
    this.#entries.forEach((entry) => entry.remove());
    await this.rollBackBranches();
    this.#entries.forEach((entry) => entry.release());

    // The caller does not know the try, and must neither continue nor retry while its reservation is visible.
    if (this.hasFailedCancel) {
      this.#hasFailedToRevert = true;
      this.replaceFailure(errors.rollbackUnfinished(this.name, this.failure ?? "the handler's error"));
    }

    // A Seata caller could ignore the failure, and commit the part of the request that has voted. It cannot even see a
    // failure that has a 2xx.
    const mayHaveLeftWork = this.calls.count > 0 || this.voters.some((branch) => branch.hasVoted);
    if (this.isRegistered && (mayHaveLeftWork || this.#isDuplicate || this.#hasHiddenFailure)) {
      await this.#refuse();
    }
  }

  /** Polls until the commit is visible. The timers keep the process alive, so that it can shut down gracefully. */
  protected override async outcomeAfterCompletion(): Promise<Outcome> {
    // Late work may begin long after the deadline.
    let until = Deadline.after(this.deadline.remainingMs + this.client.outcomeTimeoutMs);
    let isCommitted = false;

    for (let delay = INITIAL_POLL_MS; !until.hasPassed; delay = Math.min(2 * delay, MAX_POLL_MS)) {
      await sleep(delay);
      const request = Request.about(this.#xid, "outcome");
      const { outcome, verdict, body } = await this.client.coordinator.send(request, until, () => true);
      if (outcome === "rolled_back") {
        return outcome;
      }

      if (outcome === "committed" && !isCommitted) {
        isCommitted = true;
        until = Deadline.after(WAIT_FINISHED_MS);
      }

      this.hasUnfinishedBranches = outcome !== "committed" || Boolean(body.unfinished);
      if (!this.hasUnfinishedBranches || verdict === "forgotten") {
        break;
      }
    }

    if (!isCommitted) {
      warn(`the work that follows '${this.name}' is dropped, because the outcome of ${this.#xid} is unknown`);
    }
    return isCommitted ? "committed" : "unknown";
  }

  /** Runs the request until it has ended in this process. Once it has responded, a failure goes to the coordinator. */
  async #run(handle: () => Promise<ExaminedResult>): Promise<void> {
    try {
      await this.span("vow.serve", "prepared", () => this.execute(() => this.#handle(handle)));
      if (this.callbacks.length > 0) {
        void outside(() => this.runCallbacks());
      }
    } catch (error) {
      await outside(() => this.#reportFailure(error));
    } finally {
      this.#lateVotes?.end();
    }
  }

  /** Rethrows the error, unless the service has already responded with a success. */
  async #reportFailure(error: unknown): Promise<void> {
    if (!this.#hasResponded) {
      if (!this.branches.some(({ hasVoted }) => hasVoted)) {
        await this.#lateVotes?.withdraw();
      }
      throw error;
    }

    // One refusal fails the commit. The branches vote in turn, unless one has waited long for another.
    if (!this.#isRolledBackByLeader) {
      const branch = this.branches.find(({ hasVoted }) => !hasVoted) ?? this.branches.at(-1)!;
      await this.#lateVotes!.refuse(this.name, branch, this.failure ?? error, this.deadline);
    }
  }

  #requireAccepted(refusal: Response | undefined): void {
    if (refusal) {
      this.#isRolledBackByLeader = refusal.verdict === "rolled_back";
      throw this.#isRolledBackByLeader ? refusal.toError(this.name) : errors.inDoubt(this.name, refusal.describe());
    }
  }

  async #respondFirst(): Promise<void> {
    if (this.failure) {
      throw this.failure;
    }

    // The caller waits for the response, so it precedes the work of the prepare.
    this.#hasResponded = true;
    this.#respond();
    await nextIteration();
  }

  async #handle(handle: () => Promise<ExaminedResult>): Promise<void> {
    this.#isDuplicate = this.isRegistered && !claim(this.#xid + this.path, this.deadline);
    if (this.#isDuplicate) {
      throw this.fail(errors.duplicatePath(this.name));
    }

    const { status, headers, hasFailed } = await handle();
    this.#hasHiddenFailure = hasFailed;
    await this.track(this.name, () => this.calls.addRelayed(this.name, headers));

    // A client that follows a redirect would take the next response for the success of this request.
    if (status >= 300 && status < 400 && status !== 304) {
      throw this.fail(
        errors.badOptions(
          `'${this.name}' has responded with a redirect, which rolls back its work`,
          "respond with 2xx in a transaction, or call the final address",
        ),
      );
    }
    if (hasFailed || !isSuccess(status)) {
      await this.#revertShared(status);
      throw new FailureResponse(status);
    }
  }

  /** Returns the branch that this request already has, or else continues or begins the shared one. */
  async #takeShared(database: Database): Promise<Branch> {
    const entry = SharedBranch.find(this.#xid, database.name);
    let continuation: Promise<void> | undefined;

    const branch = this.branchOn(database, () => {
      if (!entry && this.calls.knownWrite(database.name)) {
        throw errors.sharedBranchUnreachable(database.name, "it is in another process, or it has been lost");
      }
      if (!entry) {
        return database.newBranch(this);
      }

      entry.take(this);
      this.#entries.set(entry.branch, entry);
      continuation = entry.branch.continueFor(this);
      continuation.catch(ignore); // It is awaited below, unless branchOn() throws.
      return entry.branch;
    });

    await continuation;
    return branch;
  }

  /** Determines the use of a branch, and rolls it back if the commit does not need it. */
  async #endIfOnlyRead(branch: Branch): Promise<void> {
    const hasOnlyRead = await branch.hasOnlyRead();
    this.#uses.set(branch.database.name, { kind: hasOnlyRead ? "r" : "w" });

    // Work that waits for the commit needs a branch, because the initiator sends no commit without any.
    const awaitsCommit = this.callbacks.length > 0 || this.client.settings.deferLateWork;
    if (hasOnlyRead && !awaitsCommit) {
      await branch.rollBack();
      this.removeBranch(branch);
    }
  }

  /** After a failure that the caller may expect, keeps the work of the earlier calls in the shared branches. */
  async #revertShared(status: number): Promise<void> {
    if (this.#entries.size === 0 || !this.#mayBeExpected(status)) {
      return;
    }

    // A statement that is still running would follow the return to the savepoint, and commit.
    await this.stopWork();
    if (!this.#mayBeExpected(status)) {
      return;
    }

    try {
      const continued = [...this.#entries.keys()];
      await Promise.all(continued.map((branch) => branch.revertCall()));
      await this.#keepShared(continued);
    } catch (error) {
      this.#hasFailedToRevert = true;
      throw error instanceof VowError ? this.fail(error) : error;
    }
  }

  /** Enlists the branches, and leaves them in the table. */
  async #keepShared(branches: Branch[]): Promise<void> {
    for (const branch of branches.filter((each) => !this.#entries.has(each))) {
      this.#entries.set(branch, new SharedBranch(this.#xid, branch, this));
    }
    const enlisted = await Promise.all([...this.#entries.values()].map((entry) => entry.enlist(this)));

    for (const { database } of branches) {
      this.#uses.set(database.name, { kind: "s", holder: await this.#holders.get(database.name) });
    }

    // Work may have arrived meanwhile. This is the last moment at which it can prevent the commit.
    if (this.failure) {
      throw this.failure;
    }

    this.#enlisted.push(...enlisted.flat());
    branches.forEach((branch) => this.removeBranch(branch));
    this.#entries.forEach((entry) => entry.release());
    this.#entries.clear();
  }

  /** Returns whether the caller may commit after this failure of the handler, which has then had no effect. */
  #mayBeExpected(status: number): boolean {
    const isEligible = isSuccess(status) ? !this.isRegistered : isClientError(status) && status !== 429;
    return isEligible && !this.failure && this.calls.count === 0;
  }

  #resultOfFailure(status: number): ServeResult {
    const error = this.failure;
    const isOwnError = error && error.code !== errors.serviceFailed.code;
    if (isOwnError && !error.retryable) {
      warn(`'${this.name}' has failed`, error);
    }

    // A handler may have caught the SDK's error. Its own response stands only if a retry would not change it. An envelope
    // with a 2xx usually comes from a handler for all exceptions, which would hide the error's remedy.
    if (error && (error.retryable || status >= 500 || this.#hasFailedToRevert || (isSuccess(status) && isOwnError))) {
      return problem(error);
    }

    if (!this.#mayBeExpected(status)) {
      return handlerResponse({ [FAILED_HEADER]: isSuccess(status) ? "0" : undefined });
    }
    this.#uses.merge(this.branches.map(({ database }): [string, Use] => [database.name, { kind: "r" }]));
    return this.#listingWork(isSuccess(status) ? FAILED_HEADER : BRANCHES_HEADER, this.#enlisted);
  }

  #listingWork(header: string, preparations: Preparation[]): ServeResult {
    const uses = new Uses(this.calls.received).merge(this.#uses);
    return handlerResponse({ [header]: formatBranches(preparations), [RESOURCES_HEADER]: uses.format() });
  }

  async #refuse(): Promise<void> {
    const [resource = "relay"] = [...this.branches.map((branch) => branch.database.name), ...resources.keys()];
    const vote = Request.about(this.#xid, "votes", { branch: "refusal", nonce: 1, resource, vote_kind: "refused" });

    // An overloaded node still accepts the caller's commit.
    const isFinal = ({ verdict }: Response) => verdict !== "undecided" && verdict !== "overloaded";
    const response = await this.client.coordinator.send(vote, this.deadline.plus(CALL_TIMEOUT_MS), isFinal);
    if (response.verdict !== "rolled_back" || response.body.reason === "preparation_mismatch") {
      warn(`'${this.name}' has failed, but could not roll back ${this.#xid}: ${response.describe()}`);
    }
  }
}

/** Returns false if an earlier request has had this key. An idle SDK has no timer, so growth triggers the expiry. */
function claim(key: string, deadline: Deadline): boolean {
  const { deadlines } = served;
  if (deadlines.size > 2 * served.sizeAfterSweep) {
    deadlines.forEach((until, earlier) => until.hasPassed && deadlines.delete(earlier));
    served.sizeAfterSweep = deadlines.size;
  }

  const isNew = !deadlines.has(key);
  deadlines.set(key, deadline);
  return isNew;
}
